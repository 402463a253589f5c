"""Outcomes that are neither a pass nor a crash, counted for the summary and the health check."""

from __future__ import annotations

import collections
from typing import Final

_counts: Final[collections.Counter[str]] = collections.Counter()
_untested: Final[collections.Counter[str]] = collections.Counter()


def remark(what: str) -> None:
    """Count a notable outcome for the run's summary.

    `what` is a plural phrase that follows the count, such as `histories undecided`.
    """
    _counts[what] += 1


def told() -> str:
    """Return this process's remarks and their counts as one line, which is empty if it has none."""
    return ", ".join(f"{count} {what}" for what, count in sorted(_counts.items()))


def untested(reason: str) -> None:
    """Count an execution that ended without a verdict on the subject. Call it once per execution.

    `reason` is a fixed phrase with the cause and the fix. It completes the sentence "most
    executions gave no verdict, because ...". A job fails its health check when one reason covers
    more than half of its executions, so use `remark` for what is common in a healthy run.
    """
    _untested[reason] += 1


def untested_counts() -> dict[str, int]:
    """Return the number of executions without a verdict in this process, by reason."""
    return dict(_untested)
