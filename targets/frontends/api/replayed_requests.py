"""Finds out whether the requests of a passing replay have reached their handlers.

Many fixes answer with status 403 or 404, so the status alone does not show that. The response is
compared with the one for a path that no handler has.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.frontends.api import steps
from fuzzfarm.targets.frontends.api.transport import Reply, Request

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.api.subjects import Api

UNKNOWN_PATH: Final = "/fuzzfarm-unknown-path"
_LOGIN: Final = re.compile(r"(?i)log.?in|sign.?in|auth(?!ors?\b)|\bsso\b|credential|csrf|api.?key")
_INVALID: Final = (400, 409, 413, 422)

Probe = Callable[[str, str], Reply | None]
"""A function that sends a method to a path, and returns the response if there is one."""


def why_not_handled(data: bytes, api: Api) -> str:
    """Return why the input that has just passed did not test its operations, or "" if it did."""
    written = steps.read(data)
    for step in written:
        if step.operation not in api.operations.by_label:
            return f"{step.operation} is excluded or no longer in the document: restore it"
    if not api.history:
        return "none of its requests was sent"
    last = api.history[-1]
    if len(api.history) < len(written):
        if any(exchange.reply.status in _INVALID for exchange in api.history):
            return ""  # the fix rejects the object on which a later request used to fail
        unsent = written[len(api.history)].operation
        return (
            f"{unsent} was not sent, because it needs a second user or a value from an earlier "
            "response: check `login` and the earlier operations"
        )
    if last.step.user:  # a check of access control expects to be turned away
        return ""
    request: Request = api.transcript[-1][0]

    def probe(method: str, path: str) -> Reply | None:
        try:
            return api.send(dataclasses.replace(request, method=method, target=path, body=None))
        except Exception:  # an application may raise anything, and this is not the crash's input
            return None

    reason = why_turned_away(last.reply, request.target.partition("?")[0], api.base_path, probe)
    return f"{last.step.operation} {reason}" if reason else ""


def why_turned_away(reply: Reply, path: str, base_path: str, probe: Probe) -> str:
    """Return what shows that a response does not come from the path's handler, or else ""."""
    status = reply.status
    if status == 405:
        return "is answered with status 405: restore its route"
    if not (_location(reply) or status in (403, 404)):
        return ""
    unknown_path = base_path + UNKNOWN_PATH
    unknown = probe("GET", unknown_path)
    is_generic = unknown is not None and _shape(unknown, unknown_path) == _shape(reply, path)
    if status == 404:
        # A framework's own page may come from a handler, but its router then knows the path.
        other = probe("OPTIONS", path) if is_generic else None
        if other is None or other.status != 404:
            return ""
        return (
            "gets the same 404 as an unknown path: restore its route, or give the handler's 404 "
            "a body of its own"
        )
    text = _location(reply) or (reply.body or b"").decode(errors="replace")
    if is_generic or _LOGIN.search(text):
        return f"is turned away with status {status}: check `login`, `password` and `headers`"
    return ""


def _location(reply: Reply) -> str:
    """Return the destination of a redirect without its query, or "" for any other response."""
    if reply.status // 100 != 3:
        return ""
    values = (value for name, value in reply.headers if name.lower() == "location")
    return next(values, "").partition("?")[0]


def _shape(reply: Reply, path: str) -> tuple[int, str]:
    """Return a response without the request's path, which error pages and redirects repeat."""
    text = _location(reply) or (reply.body or b"").decode(errors="replace")
    return reply.status, text.replace(path.lstrip("/"), "")
