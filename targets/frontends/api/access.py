"""The oracles for access control: operations that need a login, and objects that are private."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Mapping
from typing import Any

from fuzzfarm.targets.frontends.api import slots, steps
from fuzzfarm.targets.frontends.api.responses import Exchange
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.frontends.api.subjects import Api
from fuzzfarm.targets.toolkit.oracles import Violation

Send = Callable[[Step], Exchange | None]


def send_guarded(
    api: Api, step: Step, earlier: Mapping[str, Exchange], send: Send
) -> Exchange | None:
    """Send a request whose links are filled in. Raise Violation if it had no right to succeed.

    A success alone proves nothing about a private object, because the server may have answered
    with an empty result, or ignored the request. The owner therefore reads the object, too.
    """
    label = step.operation
    owner = _owner(step, earlier) if label in api.operations.private else None
    reading = None if owner is None else _reading(api, step, owner)
    is_read = label.startswith("GET ")
    before = [send(reading), send(reading)] if reading and not is_read else []
    exchange = send(step)
    if exchange is None or not exchange.is_success:
        return exchange
    if step.user == steps.NOBODY and label in api.operations.protected:
        fix = "if that is intended, correct its `security` in the document, or list it in `public`"
        raise _violation(label, "a protected operation succeeds without credentials", fix)
    after = send(reading) if reading else None
    if before and _view(before[0]) and _view(before[0]) == _view(before[1]) != _view(after):
        raise _violation(label, "a user can change a private object of another user")
    is_same = is_read and _view(exchange) and _view(exchange) == _view(after)
    if is_same or (label in api.operations.private and _shows_foreign(exchange, earlier)):
        raise _violation(label, "a user can read a private object of another user")
    return exchange


def _violation(label: str, what: str, detail: str = "") -> Violation:
    return Violation(f"{label}: {what}", detail, key=f"{label}: unauthorized: {what}")


def _owner(step: Step, earlier: Mapping[str, Exchange]) -> str | None:
    """Return the other user if that one has created an object in the request's path."""
    names = (steps.source_of(it)[0] for slot, it in step.links.items() if slot.startswith("path."))
    sources = [earlier[name] for name in names if name in earlier]
    owners = {it.step.user for it in sources if it.is_creation}
    is_foreign = len(owners) == 1 and not owners & {step.user, steps.NOBODY}
    return owners.pop() if is_foreign else None


def _reading(api: Api, step: Step, owner: str) -> Step | None:
    """Return the request with which the owner reads the object in the path, if there is one."""
    if step.operation.startswith("GET "):
        return dataclasses.replace(step, user=owner)
    template = step.operation.partition(" ")[2]
    ends = [it.end() for it in re.finditer(r"\}/?|\}|$", template)]
    paths = (it for end in reversed(ends) for it in (template[:end], template[:end].rstrip("/")))
    label = next((f"GET {it}" for it in paths if f"GET {it}" in api.operations.by_label), None)
    return None if label is None else Step(label, step.path, user=owner)


def _view(exchange: Exchange | None) -> Any:
    """Return what a successful response shows, or None if that is nothing."""
    if exchange is None or not exchange.is_success:
        return None
    if exchange.json is slots.ABSENT:
        return exchange.reply.body or None
    has_content = any(
        type(it) not in (dict, list) and it for _, it in slots.parts_of(exchange.json)
    )
    return exchange.json if has_content else None


def _shows_foreign(exchange: Exchange, earlier: Mapping[str, Exchange]) -> bool:
    """Return whether a read lists an object that the other user has created in the same place."""
    user, template = exchange.step.user, exchange.step.operation.removeprefix("GET ")
    created = [
        it.json
        for it in earlier.values()
        if it.is_success and it.step.operation == f"POST {template}"
        if it.step.user not in (user, steps.NOBODY) and type(it.json) is dict and "id" in it.json
    ]
    return any(it in created for _, it in slots.parts_of(exchange.json, most_items=1000))
