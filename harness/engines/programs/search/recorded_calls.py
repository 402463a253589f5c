"""Runs every call of the project's tests, and reports those that fail in or after changed code."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.engines.byte_mutation.nearness import Nearness
from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.targets.frontends.pyfunction.programs.program import dumps
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stored import Call

CALL_S: Final = 1.0
"""The CPU time after which a call is ended."""
MOST_STALLS: Final = 3
"""The number of such calls after which the others of the same callable are left out."""


def check(
    calls: Iterable[Call], search: Search, session: ProgramSession, nearness: Nearness
) -> None:
    """Run the calls in a session that `is_learning`. Only the base shows which failures are new."""

    def failure(call: Call) -> BaseException | None:
        if type(session.error).__name__ == call.error:  # the test expects this error
            return None
        return session.error

    for call in calls:
        if session.knowledge.of(call.program.steps[-1]).stalls >= MOST_STALLS:
            continue
        data, session.error = dumps(call.program), None
        with session.interruptions.hurried(CALL_S):
            search.subject.execute(data)
            if (error := failure(call)) is None:
                continue
            # Tracing runs the call again, which replaces the session's error.
            is_related = session.is_from_change(error) or nearness.trace(data).points
            if is_related and (error := failure(call)) is not None:
                session.report_recorded(error)
    search.resume()
