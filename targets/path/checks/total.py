"""The `total` check: every request gets a well-formed HTTP response that is not a server error."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.checks.untested_server import KilledError
from fuzzfarm.targets.path.checks.wording import reworded
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

REFUSALS: Final = frozenset({501, 505})
"""The 5xx statuses that reject the request, for an unknown method or HTTP version."""
_PROPER = re.compile(rb"/[\x21-\x7e]*")


def check(data: bytes, server: FileServer) -> None:
    """Raise Violation, or the exception with which the server failed."""
    with server.watch(), server.monitor.execution():
        request = server.parse(data)
        # The target of CONNECT is not a path.
        proper = _PROPER.fullmatch(request.target) is not None and request.method != b"CONNECT"
        note("sent", request.wire)
        try:
            answer = server.ask(request)
        except KilledError as killed:
            # Even a malformed request must not kill the server. The next execution ends the job.
            answer = killed.answer
            proper = True
        note("response", answer.outline)
        _judge(answer, proper=proper)


def _judge(answer: Answer, *, proper: bool) -> None:
    if answer.status >= 500 and answer.status not in REFUSALS:
        if answer.error is not None:
            raise answer.error
        raise Violation(f"total: fails with status {answer.status}")
    # A missing response may be a rejection, unless a built-in exception caused it.
    failed = proper or type(answer.error).__module__ == "builtins"
    if not answer.status and answer.error is not None and failed:
        raise answer.error
    if proper and not answer.status:
        raise reworded(f"total: {answer.problem or 'no answer'}")
    if proper and answer.problem:
        raise reworded(f"total: {answer.problem}, with status {answer.status}")
