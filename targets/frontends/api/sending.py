"""The check `requests`, which sends the requests of an input and judges the responses."""

from __future__ import annotations

import dataclasses
import http.client
import re
import urllib.parse
from typing import Final

from fuzzfarm.targets.frontends.api import steps, transport
from fuzzfarm.targets.frontends.api.responses import Exchange
from fuzzfarm.targets.frontends.api.subjects import Api
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.toolkit import custom_coverage, remarks
from fuzzfarm.targets.toolkit.oracles import Violation

_LOGIN: Final = "check `password` and `headers`"
_PATHS: Final = "check `base_path`, and that the document belongs to this server"
REJECTIONS: Final = {401: _LOGIN, 403: _LOGIN, 404: _PATHS, 405: _PATHS, 429: "lift its rate limit"}
"""The statuses with which a server turns a request away before it looks at it, and the fix."""
NEARLY_ALL: Final = 0.9
ENOUGH: Final = 10
"""The number of rejections before which their share means nothing."""


def check(data: bytes, api: Api) -> None:
    """Send the requests of an input. Raise Violation if the server fails on one of them.

    Only the last response is compared with the schema, so that a known violation of one operation
    does not hide the operations that follow it.
    """
    transcript: list[str] = []
    last: Exchange | None = None
    status = report = 0
    try:
        for written in steps.read(data):
            step = _linked(written, last)
            request = _request(api, step)
            if request is None:
                break
            reply = _send(api, step.operation, request, transcript)
            last = Exchange(api.operations.by_label[step.operation], step, request, reply)
            status, report = reply.status, step.report
            if status >= 400:
                break
        api.untested = _reason(api, status)
        if api.untested:
            remarks.untested(api.untested)
        # With a wrong login or base path, every operation would get a crash for its error page.
        if last and not (api.untested and status >= 400) and (violations := last.violations()):
            raise violations[report % len(violations)]
    except Violation as violation:
        api.untested = ""
        violation.add_note("\n".join(transcript))
        raise


def _linked(step: steps.Step, previous: Exchange | None) -> steps.Step:
    """Return the step with the values that its links take from the previous exchange."""
    path, pairs = dict(step.path), [pair for pair in step.query.split("&") if pair]
    for key, expression in step.links.items():
        if previous is None or (value := previous.value(expression)) is None:
            continue
        location, _, name = key.partition(".")
        quoted = urllib.parse.quote(value, safe="", errors="replace")
        if location == "path":
            path[name] = quoted
        else:
            start = f"{urllib.parse.quote_plus(name, errors='replace')}="
            pairs = [*(pair for pair in pairs if not pair.startswith(start)), start + quoted]
    return dataclasses.replace(step, path=path, query="&".join(pairs))


def _request(api: Api, step: steps.Step) -> Request | None:
    """Return the request for a step, or None if it must not be sent.

    A value in the path must not lead to another operation, which may be excluded.
    """
    if step.operation not in api.operations.by_label or step.operation in api.stalled:
        return None
    method, _, template = step.operation.partition(" ")
    values = {name: step.path.get(name, "") for name in re.findall(r"\{([^}]+)\}", template)}
    for value in map(urllib.parse.unquote, values.values()):
        if value in ("", ".", "..") or "/" in value:
            return None
    path = re.sub(
        r"\{([^}]+)\}", lambda it: urllib.parse.quote(values[it[1]], safe="%,;="), template
    )
    if values and f"{method} {urllib.parse.unquote(path)}" in api.operations.labels:
        return None
    target = f"{api.base_path}/{path.partition('#')[0].removeprefix('/')}"
    if step.query:
        target += ("&" if "?" in target else "?") + step.query
    return Request(method, transport.encoded(target), step.headers, step.content)


def _send(api: Api, label: str, request: Request, transcript: list[str]) -> Reply:
    """Return the response. A report of the server replaces the violation that is raised here."""
    try:
        with api.server.watch():
            address = api.server.address
            transcript.append(f"Request:  {api.client.curl(address, request)}")
            try:
                reply = api.client.send(address, request)
            except TimeoutError:
                api.stalled.add(label)
                remarks.remark(f"operation left out after a timeout ({label})")
                raise Violation(
                    f"{label}: no complete response within {transport.WAIT_S:g} s",
                    key=f"{label}: timeout",
                ) from None
            except (OSError, http.client.HTTPException) as error:
                raise Violation(
                    f"{label}: no valid HTTP response", repr(error), key=f"{label}: no response"
                ) from None
            transcript.append(f"Response: {reply}")
            api.statuses[reply.status] += 1
            custom_coverage.reach(label, reply.status)
            remarks.remark(f"responses {reply.status // 100}xx")
            if reply.status >= 500:
                raise Violation(
                    f"{label}: server error", f"status {reply.status}", key=f"{label}: 5xx"
                )
    finally:
        if label in api.stalled:
            api.server.stop()  # it may still be busy, and the next request would get the blame
    return reply


def _reason(api: Api, status: int) -> str:
    """Return why an execution that ended with this status has no verdict, or an empty string.

    403, 404 and 405 are usual answers to generated values, so they count only if nearly all
    responses are rejections.
    """
    if not status:
        return (
            "their operations have timed out, are excluded or are not in the document: "
            "check `schema` and `exclude`"
        )
    rejected = sum(api.statuses[it] for it in REJECTIONS)
    # A server may reject a malformed request before it looks at the path or the login.
    judged = api.statuses.total() - api.statuses[400] - api.statuses[422]
    is_usual = rejected >= max(NEARLY_ALL * judged, ENOUGH)
    if status in (401, 429) or (status >= 400 and is_usual):
        usual = max(REJECTIONS, key=api.statuses.__getitem__)
        return f"the server answers with status {usual}: {REJECTIONS[usual]}"
    return ""
