"""Explains the failures of `serve` as a request to fakeredis's TCP server."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.library_helpers import with_helpers
from fuzzfarm.targets.resp.checks.serve import MAX_SENT, Request, Situation, Wanted
from fuzzfarm.targets.resp.explaining import classes
from fuzzfarm.targets.resp.subjects import offline
from fuzzfarm.targets.resp.subjects.fakeredis import tcp_module
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Owed
from fuzzfarm.targets.toolkit.scripts import Setting

_NEEDS: Final = {
    Situation.UNKNOWN_COMMAND: ("a line end in the name of a command",),
    Situation.AFTER_ERROR: ("a command after an error reply",),
}


def assess(failed: FailedCase) -> Assessment:
    """Classify the input, unless the failure is in the commands that were made from it."""
    if isinstance(failed.facts, Situation) and failed.facts is not Situation.ANY_INPUT:
        return Assessment()
    return Assessment(classes.class_of(failed.subject, failed.data[:MAX_SENT]))


def explain(failed: FailedCase) -> Explanation | None:
    """Return the request and its replies. The reference has no such calls."""
    request = failed.attempt
    if not isinstance(request, Request) or failed.subject.name != "fakeredis":
        return None
    setting = with_helpers(Setting(()), offline.replies_to)
    call = f"replies_to({literal(request.data)})"
    expected = "well-formed replies"
    owed: Owed = Answers(failed.error)
    if failed.violation is not None:
        # Arbitrary bytes cause error replies, whose text must stay on its line.
        pattern = rb"(?:[^\r\n]+\r\n)*"
        if request.commands is not None:
            expected = ", ".join(_named(wanted) for _, wanted in request.commands)
            pattern = b"".join(_pattern(wanted) for _, wanted in request.commands)
        owed = Holds(f"re.fullmatch({literal(pattern)}, replies)")
    needs: tuple[str, ...] = ()
    if isinstance(failed.facts, Situation):
        needs = _NEEDS.get(failed.facts, ())
    return Explanation(
        function=f"{tcp_module().__name__}.TCPFakeRequestHandler",
        expected=expected,
        needs=needs,
        script=writing.script(setting, {"replies": call}, owed),
    )


def _named(wanted: Wanted) -> str:
    if isinstance(wanted, bytes):
        return literal(wanted)
    return "a null" if wanted is None else "one error reply"


def _pattern(wanted: Wanted) -> bytes:
    """Return the regular expression for a reply. A simple string may replace a bulk string."""
    if isinstance(wanted, bytes):
        return b"(?:[+]|[$]%d\r\n)%b\r\n" % (len(wanted), re.escape(wanted))
    return b"[$]-1\r\n" if wanted is None else b"-[^\r\n]*\r\n"
