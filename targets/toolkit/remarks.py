"""Outcomes that are neither a pass nor a crash, counted for the summary and the health check."""

from __future__ import annotations

import collections
from collections.abc import Sequence
from typing import Any, Final, NamedTuple


class Rejection(NamedTuple):
    """An error with which the subject rejects input on purpose, and the rule that says so."""

    exception: str
    location: str
    rule: str
    message: str
    """An example of the message, on one line and without tabs."""

    @classmethod
    def from_key(cls, key: str) -> Rejection:
        """Return the rejection for a key of `rejection_counts`."""
        return cls(*key.split("\t", 3))


_rejected: Final[collections.Counter[Rejection]] = collections.Counter()
_counts: Final[collections.Counter[str]] = collections.Counter()
_untested: Final[collections.Counter[str]] = collections.Counter()
_COUNTERS: Final[tuple[collections.Counter[Any], ...]] = (_counts, _untested, _rejected)
_LEFT_OUT: Final = "not tested, because the subject does not support: "
"""The start of the keys in `_counts` that name a feature, and whose counts are not shown."""
UNCHECKED: Final = "not checked, unless declared: "
"""The start of the keys in `_counts` that name a feature which the user can declare."""
QUESTION: Final = "\nnot checked: "
"""The start of the keys in `_counts` that are questions to the user, and have several lines."""
SKIPPED: Final = " is skipped: "
"""The words between a test and its message, wherever a skip is the reason for a missing verdict."""
ALL_REJECTED: Final = "assume() or filter() reject every test case; loosen the condition"
MOST_NAMED: Final = 40
"""The number of features that the summary names as left out. It counts the others."""


def remark(what: str) -> None:
    """Count a notable outcome for the run's summary.

    `what` is a plural phrase that follows the count, such as `histories undecided`.
    """
    _counts[what] += 1


def leave_out(feature: str) -> None:
    """Name a feature in the run's summary as untested, because the subject does not support it."""
    _counts[_LEFT_OUT + feature] = 1


def unchecked(what: str, declaration: str) -> None:
    """Name a property in the run's summary as unchecked, with the setting that switches it on."""
    _counts[f"{UNCHECKED}{what} ({declaration})"] = 1


def ask(question: str, details: Sequence[str]) -> None:
    """Add a question about a part that is not checked to the run's summary."""
    _counts["\n  ".join([QUESTION + question, *details])] = 1


def describe() -> str:
    """Return this process's remarks and their counts as one line, and then its questions."""
    uncounted = (_LEFT_OUT, UNCHECKED, QUESTION)
    counts = sorted(item for item in _counts.items() if not item[0].startswith(uncounted))
    counted = ", ".join(f"{count} {what}" for what, count in counts)
    features = [what.removeprefix(_LEFT_OUT) for what in _counts if what.startswith(_LEFT_OUT)]
    named, more = ", ".join(sorted(features[:MOST_NAMED])), len(features[MOST_NAMED:])
    left_out = named and _LEFT_OUT + named + f" and {more} more" * bool(more)
    undeclared = [what.removeprefix(UNCHECKED) for what in _counts if what.startswith(UNCHECKED)]
    not_checked = UNCHECKED + ", ".join(sorted(undeclared)) if undeclared else ""
    questions = "".join(what for what in _counts if what.startswith(QUESTION))
    return "; ".join(filter(None, (counted, left_out, not_checked))) + questions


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


def drain() -> list[collections.Counter[Any]]:
    """Remove and return all counts, so that a fork can pass them to its parent's `merge`."""
    copies = [counter.copy() for counter in _COUNTERS]
    for counter in _COUNTERS:
        counter.clear()
    return copies


def merge(drained: list[collections.Counter[Any]]) -> None:
    """Add the counts that `drain` has returned."""
    for counter, counts in zip(_COUNTERS, drained, strict=True):
        counter.update(counts)


def reject(rejection: Rejection) -> None:
    """Count an input that the subject has rejected on purpose."""
    _rejected[rejection] += 1


def rejection_counts() -> dict[str, int]:
    """Return the number of rejected inputs in this process, with keys that fit into JSON."""
    return {"\t".join(rejection): count for rejection, count in _rejected.items()}
