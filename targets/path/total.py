"""Check: every request gets a proper HTTP answer: no failure, no silence, no broken framing."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.path.answer import Answer
from fuzzfarm.targets.path.server import Server
from fuzzfarm.targets.path.vitals import KilledError
from fuzzfarm.targets.toolkit.oracles import Violation

REFUSALS: Final = frozenset({501, 505})
"""Server errors that say what the client did: a method or a version that nobody knows."""
_PROPER = re.compile(rb"/[\x21-\x7e]*")


def check(data: bytes, server: Server) -> None:
    """Violation, or the exception that the server failed with."""
    request = server.parse(data)
    # What CONNECT asks for is no path.
    proper = _PROPER.fullmatch(request.target) is not None and request.method != b"CONNECT"
    with server.vitals.execution():
        try:
            answer = server.ask(request)
        except KilledError as killed:
            # Even a malformed request must not do that. The next execution ends the job.
            answer, proper = killed.answer, True
        _judge(answer, proper=proper)


def _judge(answer: Answer, *, proper: bool) -> None:
    if answer.status >= 500 and answer.status not in REFUSALS:
        if answer.error is not None:
            raise answer.error
        raise Violation(f"total: fails with status {answer.status}")
    # Silence may be a refusal, but not when an error of the language is behind it.
    failed = proper or type(answer.error).__module__ == "builtins"
    if not answer.status and answer.error is not None and failed:
        raise answer.error
    if proper and not answer.status:
        raise Violation(f"total: {answer.problem or 'no answer'}")
    if proper and answer.problem:
        raise Violation(f"total: {answer.problem}, with status {answer.status}")
