"""The check `requests`, which sends the requests of an input and judges the responses."""

from __future__ import annotations

import dataclasses
import functools
import http.client
import re
import urllib.parse
from typing import Final

from fuzzfarm.targets.frontends.api import access, slots, steps, transcripts, transport
from fuzzfarm.targets.frontends.api.applications import Application
from fuzzfarm.targets.frontends.api.handlers import REJECTIONS
from fuzzfarm.targets.frontends.api.responses import Exchange
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.frontends.api.subjects import Api
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.web_applications import attribute
from fuzzfarm.targets.toolkit import blocked_calls, custom_coverage, notes, remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

NEARLY_ALL: Final = 0.9
ENOUGH: Final = 10
"""The number of rejections before which their share means nothing."""


def check(data: bytes, api: Api) -> None:
    """Send the requests of an input. Raise an exception if the server fails on one of them.

    Only the last response is compared with the schema, so that a known violation of one operation
    does not hide the operations that follow it.
    """
    history = api.history = []
    api.requests = 0
    named: dict[str, Exchange] = {}
    writers: dict[str, str] = {}
    send = functools.partial(_exchange, api)
    try:
        for written in steps.read(data):
            step = _linked(written, history[-1] if history else None, named)
            if step is None or not (exchange := access.send_guarded(api, step, named, send)):
                break
            history.append(exchange)
            named[step.name] = exchange
            _note_order(exchange, writers)
        last = history[-1] if history else None
        api.untested = _reason(api, last)
        if api.untested:
            remarks.untested(api.untested)
        # With a wrong login or base path, every operation would get a crash for its error page.
        is_judged = last and not (api.untested and last.reply.status >= 400)
        if last and 300 <= last.reply.status < 400:
            is_judged = last.step.operation in api.handlers.entered or notes.is_recording()
        if last and is_judged and (violations := last.violations()):
            raise violations[history.pop().step.report % len(violations)]
    except (FarmError, Undecided):
        raise
    except BaseException as error:  # a hang and a call that a detector has stopped are such
        api.untested = ""
        if cause := blocked_calls.observer.blocked_at_start():
            # No failure of this application can be judged, so the job must not pass.
            failure = f"{api.settings.app} fails with {type(error).__name__}"
            raise MissingError(f"{failure}, perhaps because at its start {cause}") from None
        # Only a replay knows that the inputs before this one are needed for the failure.
        shown = len(api.transcript) if notes.is_recording() else api.requests
        error.add_note(transcripts.text_of(api, [*api.transcript][len(api.transcript) - shown :]))
        raise


def _linked(step: Step, previous: Exchange | None, named: dict[str, Exchange]) -> Step | None:
    """Return the step with the values that its links take from earlier exchanges.

    Return None if a named step has not given its value. The step's own value could refer to an
    object from another input, which a fresh server lacks.
    """
    for slot, link in step.links.items():
        name, expression = steps.source_of(link)
        source = named.get(name) if name else previous
        if source is not None and (value := source.value(expression)) is not None:
            is_text = type(slots.values_of(step).get(slot)) is str if "/" in slot else False
            step = slots.with_value(step, slot, str(value) if is_text else value)
        elif name:
            return None
    return step


def _note_order(exchange: Exchange, writers: dict[str, str]) -> None:
    """Count each new order of two writes that concern one object as coverage.

    A bug may need a certain order, although each of the writes takes only known branches.
    """
    step = exchange.step
    if exchange.is_success and not step.is_read:
        for name in {steps.source_of(it)[0] for it in step.links.values()}:
            custom_coverage.reach(writers.get(name, ""), step.operation)
            writers[name] = step.operation


def _exchange(api: Api, step: Step) -> Exchange | None:
    """Send a step, and return the exchange, or None if the step must not be sent."""
    request, label = _request(api, step), step.operation
    if request is None:
        return None
    try:
        with api.server.watch():
            reply = _as_user(api, step, request)
            error = _server_error(api, label, reply) if reply.status >= 500 else None
            if error is None or not _is_blocked(api, label, error):
                api.handlers.observe(label, request, reply)
            api.statuses[reply.status] += step.user != steps.NOBODY
            custom_coverage.reach(label, reply.status)
            remarks.remark(f"responses {reply.status // 100}xx")
            if error is not None:
                raise error
    except ServerFailure as failure:
        attribute(failure, api.attribution)
        raise
    finally:
        if label in api.stalled:
            api.server.stop()  # it may still be busy, and the next request would get the blame
    return Exchange(api.operations.by_label[label], step, request, reply)


def _server_error(api: Api, label: str, reply: Reply) -> BaseException:
    """Return the exception that an application has logged for a 5xx status, or a violation."""
    if isinstance(api.server, Application) and api.server.logged:
        return api.server.named(api.server.logged[-1], label)
    return Violation(f"{label}: server error", f"status {reply.status}", key=f"{label}: 5xx")


def _is_blocked(api: Api, label: str, error: BaseException) -> bool:
    """Return whether the sandbox may have caused a failure, which the worker then holds back."""
    cause = blocked_calls.observer.cause_of(error)
    if cause:
        api.handlers.hold_back(label, cause)
        remarks.remark("failures not judged after a blocked call")
    return bool(cause)


def _request(api: Api, step: Step) -> Request | None:
    """Return the request for a step, or None if it must not be sent.

    A value in the path must not lead to another operation, which may be excluded.
    """
    if step.operation not in api.operations.by_label or step.operation in api.stalled:
        return None
    if step.user == steps.SECOND and not (api.sessions and api.sessions.login.users[1:]):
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
    is_anonymous = step.user == steps.NOBODY
    return Request(method, transport.encoded(target), step.headers, step.content, {}, is_anonymous)


def _as_user(api: Api, step: Step, request: Request) -> Reply:
    """Send a request with its user's headers, and log in again if they no longer count."""
    sessions, label = api.sessions, step.operation
    if api.address != api.server.address:  # a new server knows no earlier session
        api.address = api.server.address
        if sessions:
            sessions.current.clear()
    if sessions is None or request.is_anonymous:
        return _send(api, label, request)
    for is_second_try in (False, True):
        reply = _send(api, label, dataclasses.replace(request, login=_login(api, step.user)))
        if reply.status != 401 or label in api.unauthorized:
            break
        if is_second_try:
            api.unauthorized.add(label)
        else:
            del sessions.current[step.user]
            api.transcript.pop()
            api.requests -= 1
    return api.retry_if_user_is_gone(step, request, reply, functools.partial(_send, api, label))


def _login(api: Api, user: str) -> dict[str, str]:
    assert api.sessions is not None, "only an API with a login has users"
    try:
        return api.sessions.of(user).headers
    except (OSError, http.client.HTTPException) as error:
        raise Undecided("logins without a response", f"the login fails with {error!r}") from None


def _send(api: Api, label: str, request: Request) -> Reply:
    """Return the response. A report of the server replaces the violation that is raised here."""
    entry: list[object] = [request]
    api.transcript.append(entry)
    api.requests = min(api.requests + 1, len(api.transcript))
    try:
        reply = api.send(request)
    except transport.LateError:
        api.stalled.add(label)
        api.handlers.fail(label, "no response", "a request timed out")
        remarks.remark(f"operation left out after a timeout ({label})")
        raise Violation(
            f"{label}: no complete response within {transport.WAIT_S:g} s", key=f"{label}: timeout"
        ) from None
    except FarmError:
        raise
    except Exception as error:  # an application in this process may raise anything
        has_arrived = not isinstance(error, ConnectionRefusedError) or api.settings.app
        if has_arrived and not _is_blocked(api, label, error):
            api.handlers.fail(label, "an exception" if api.settings.app else "no response")
        if isinstance(api.server, Application):
            named = api.server.named(error, label)
            raise named  # noqa: B904 - the application's own chain must stay
        if not isinstance(error, OSError | http.client.HTTPException):
            raise
        raise Violation(
            f"{label}: no valid HTTP response", repr(error), key=f"{label}: no response"
        ) from None
    except BaseException:  # a hang, or a call that a detector has stopped
        api.handlers.fail(label, "no response")
        raise
    entry.append(reply)
    return reply


def _reason(api: Api, last: Exchange | None) -> str:
    """Return why an execution that ended with this exchange has no verdict, or an empty string.

    403, 404 and 405 are usual answers to generated values, so they count only if nearly all
    responses are rejections.
    """
    if last is None:
        return (
            "their operations have timed out, are excluded or are not in the document: "
            "check `schema` and `exclude`"
        )
    status = last.reply.status
    rejected = sum(api.statuses[it] for it in REJECTIONS)
    # A server may reject a malformed request before it looks at the path or the login.
    judged = api.statuses.total() - api.statuses[400] - api.statuses[422]
    is_usual = rejected >= max(NEARLY_ALL * judged, ENOUGH)
    is_locked_out = status == 401 and last.step.user != steps.NOBODY
    if is_locked_out or status == 429 or (status >= 400 and is_usual):
        usual = max(REJECTIONS, key=api.statuses.__getitem__)
        return f"the server answers with status {usual}: {REJECTIONS[usual]}"
    return ""
