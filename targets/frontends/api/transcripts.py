"""Writes the requests that have led to a failure as `curl` commands, without any secret."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.api.subjects import Api
from fuzzfarm.targets.frontends.api.transport import SHOWN_BYTES, Reply
from fuzzfarm.targets.support.secrets import credential_fields, secret_spellings

SEARCHED_BYTES: Final = 1 << 18


def text_of(api: Api, entries: Sequence[Sequence[Any]]) -> str:
    """Return the lines for entries of `Api.transcript`, after the logins that they rely on."""
    return "\n".join(_lines(api, entries))


def _lines(api: Api, entries: Sequence[Sequence[Any]]) -> Iterator[str]:
    address = api.address or ("localhost", 0)
    sessions = [*api.sessions.current.values()] if api.sessions else []
    secrets = {it.variable: it.token for it in sessions}
    secrets |= api.sessions.passwords if api.sessions else {}
    for session in sessions:
        if any(request.login == session.headers for request, *_ in entries):
            for request in session.requests:
                yield f"Login:    {api.client.curl(address, request, secrets)}"
            yield f"          Set {session.variable} to the token that this user gets."
    commands = [api.client.curl(address, request, secrets) for request, *_ in entries]
    for index, (_, *replies) in enumerate(entries):
        yield f"Request:  {commands[index]}"
        for reply in replies:
            text = " ".join([str(reply), *_reused_credentials(reply, commands[index + 1 :])])
            yield f"Response: {_without(text, secrets)}"


def _reused_credentials(reply: Reply, later: Sequence[str]) -> list[str]:
    """Return the fields that later requests repeat, from the parts of a response that are cut.

    Masking recognizes a credential in a path or in an error only if its field is shown too.
    """
    if not later:
        return []
    parts = [f"{name}: {value}" for name, value in reply.headers]
    if reply.body and len(reply.body) > SHOWN_BYTES:
        parts.append(reply.body[:SEARCHED_BYTES].decode(errors="replace"))
    if not (fields := credential_fields.find("\n".join(parts))):
        return []
    sent, shown = "\n".join(secret_spellings.readings("\n".join(later))), str(reply)
    values = dict.fromkeys(field.value for field in fields if field.value not in shown)
    return [f'(credential="{value}")' for value in values if value in sent]


def _without(text: str, secrets: dict[str, str]) -> str:
    for variable, secret in secrets.items():
        text = text.replace(secret, f"${variable}")
    return text
