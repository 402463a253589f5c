"""Writes the requests that have led to a failure as `curl` commands, without any secret."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from fuzzfarm.targets.frontends.api.subjects import Api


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
    for request, *replies in entries:
        yield f"Request:  {api.client.curl(address, request, secrets)}"
        for text in map(str, replies):
            yield f"Response: {_without(text, secrets)}"


def _without(text: str, secrets: dict[str, str]) -> str:
    for variable, secret in secrets.items():
        text = text.replace(secret, f"${variable}")
    return text
