"""Sums up and shows the errors that a job treated as deliberate rejections of its input."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.events.records import RejectionCount
from fuzzfarm.targets.toolkit.remarks import Rejection

SHOWN: Final = 8
"""The number of rejections that the summary lists. The event has all of them."""
_RULES: Final = {
    "own": "the package's own exception",
    "raised": "a raise statement",
    "documented": "{} is documented",
    "allowed": "{} is allowed",
    "dependency": "{} of a dependency",
    "native": "{} from compiled code",
}


def records(counts: Mapping[str, int]) -> tuple[RejectionCount, ...]:
    """Return the value of `JobFinished.rejections`, with the most frequent rejection first."""
    return merged(_record(Rejection.from_key(key), count) for key, count in counts.items())


def _record(rejection: Rejection, count: int) -> RejectionCount:
    exception, location, rule, message = rejection
    return RejectionCount(
        exception=exception, location=location, rule=rule, message=message, count=count
    )


def merged(rejections: Iterable[RejectionCount]) -> tuple[RejectionCount, ...]:
    """Add up the counts of equal rejections, and put the most frequent one first."""
    totals: dict[tuple[str, ...], RejectionCount] = {}
    for record in rejections:
        # Each worker has its own example of the message.
        key = (record["exception"], record["location"], record["rule"])
        totals.setdefault(key, {**record, "count": 0})["count"] += record["count"]
    return tuple(sorted(totals.values(), key=lambda record: -record["count"]))


def lines(rejections: Sequence[RejectionCount], executions: int) -> Iterator[str]:
    """Yield the lines of the summary for a job's rejections."""
    rejections = merged(rejections)
    if not rejections:
        return
    total = sum(record["count"] for record in rejections)
    share = min(total / max(executions, 1), 1.0)
    yield (
        f"  {total:,} inputs ({share:.0%}) were rejected on purpose, which is no crash "
        "(adjust with --allow or --only-allow):"
    )
    width = len(f"{rejections[0]['count']:,}")
    for record in rejections[:SHOWN]:
        rule = _RULES.get(record["rule"], "{}").format(record["exception"])
        what = " ".join(
            filter(None, (record["location"], record["message"] or record["exception"]))
        )
        yield f"    {record['count']:>{width},}  {what}  [{rule}]"
    if rest := rejections[SHOWN:]:
        count = sum(record["count"] for record in rest)
        yield f"    {count:>{width},}  at {len(rest)} more; --json lists all, with their classes"
