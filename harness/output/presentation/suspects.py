"""Words the lines of a library that a failing test case needs, with the evidence for each."""

from __future__ import annotations

import itertools
from typing import Final

from fuzzfarm.harness.failures.case_report import Cause
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.output.wording import counted, short_path

MOST_SUSPECTS: Final = 3


def suspects(failure: Failure) -> list[str]:
    """Return the suspected lines of the library, below headings that give their evidence."""
    if failure.case is None or failure.case.cause is None:
        return []
    cause, listed = failure.case.cause, []
    for passing, group in itertools.groupby(cause.lines[:MOST_SUSPECTS], lambda line: line.passing):
        listed.append(_evidence(passing, cause))
        listed += (f"  {short_path(line.file)}:{line.line}: {line.code}" for line in group)
    return listed


def _evidence(passing: int, cause: Cause) -> str:
    if not cause.passing:
        return "executed (no passing test case to compare with):"
    label = "executed"
    if not passing and cause.is_tested:
        label = "suspected"
    elif 2 * passing <= cause.passing:
        label = "possibly involved"
    compared = counted(cause.passing, "passing test case")
    return f"{label} (reached this way by {passing:,} of {compared}):"
