"""Evaluates `fuzz bench choices`: which tool is faster, by how much, and whether the goal is
met."""

from __future__ import annotations

import collections
import dataclasses
import statistics
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.reports.bench.choices.race import OURS, Result

SIGNIFICANT: Final = 0.05
PLAIN: Final = "hypothesis"
GOAL: Final = 5.0
"""The required speed-up over plain Hypothesis, as the median over all cases."""
DECIDED: Final = 10.0
"""A baseline is stopped at this multiple of fuzzfarm's median time, because it is clearly
slower."""
SHORTEST_S: Final = 5.0
"""Minimum CPU seconds for a baseline, if the limit allows, because some tools start slowly."""
_LEAST_S: Final = 0.001


@dataclasses.dataclass(frozen=True, slots=True)
class Row:
    """The results of one case, for each tool and seed. `limit_s` is the CPU time limit of a run."""

    case: str
    package: str
    limit_s: float
    sides: dict[str, tuple[Result, ...]]

    def times(self, side: str) -> list[float]:
        """Return the CPU seconds of each seed. A seed that missed the bug counts as the limit."""
        return [self.limit_s if one.seconds is None else one.seconds for one in self.sides[side]]

    def found(self, side: str) -> int:
        """Return the number of seeds with which a tool found the bug."""
        return sum(one.seconds is not None for one in self.sides[side])

    def median_s(self, side: str) -> float:
        """Return the median of a tool's `times`."""
        return statistics.median(self.times(side))

    def executions(self, side: str) -> int:
        """Return a tool's median number of executions over all seeds."""
        return int(statistics.median(one.executions for one in self.sides[side]))

    def rate(self, side: str) -> float:
        """Return a tool's executions per CPU second over all seeds."""
        return sum(one.executions for one in self.sides[side]) / max(
            sum(self.times(side)), _LEAST_S
        )

    def chance(self, rival: str) -> float:
        """Return the p-value of the difference between fuzzfarm's times and a baseline's."""
        return chance_of_u(self.times(OURS), self.times(rival))

    def verdict(self, rival: str) -> str:
        """Return whether fuzzfarm is `ahead` or `behind`, or `noise` if that is not significant."""
        if self.chance(rival) >= SIGNIFICANT:
            return "noise"
        mine, theirs = self.times(OURS), self.times(rival)
        return "ahead" if u_of(mine, theirs) * 2 < len(mine) * len(theirs) else "behind"

    def ratio(self, rival: str) -> float:
        """Return the baseline's median time over fuzzfarm's.

        This is a lower bound if it timed out.
        """
        return max(self.median_s(rival), _LEAST_S) / max(self.median_s(OURS), _LEAST_S)


def enough_s(ours: Sequence[Result], limit_s: float) -> float:
    """Return the CPU time limit for the baselines, which is at least fuzzfarm's slowest time.

    A baseline that finds nothing within the limit is therefore slower than every fuzzfarm run, and
    its recorded time is a lower bound.
    """
    times = [limit_s if one.seconds is None else one.seconds for one in ours]
    return min(limit_s, max(*times, DECIDED * statistics.median(times), SHORTEST_S))


def rivals_of(rows: Sequence[Row]) -> list[str]:
    """Return the names of the baselines, in order."""
    return [side for side in (rows[0].sides if rows else ()) if side != OURS]


def is_reached(rows: Sequence[Row]) -> bool:
    """Return whether the goal is met.

    fuzzfarm must never be behind, must be ahead of each baseline on most cases, and must be `GOAL`
    times as fast as plain Hypothesis.
    """
    for rival in rivals_of(rows):
        verdicts = [row.verdict(rival) for row in rows]
        if "behind" in verdicts or 2 * verdicts.count("ahead") <= len(verdicts):
            return False
    if PLAIN in rivals_of(rows):
        return statistics.median(row.ratio(PLAIN) for row in rows) >= GOAL
    return all(row.found(OURS) for row in rows)


def head(sides: Sequence[str], width: int) -> str:
    """Return the table's header line."""
    return f"{'case':{width}}" + "".join(f"  {side:>26}" for side in sides)


def line(row: Row, width: int) -> str:
    """Format one case: each tool's successful seeds, median CPU time, executions and verdict."""
    cells = [f"{row.case:{width}}"]
    for side, results in row.sides.items():
        cell = f"{row.found(side)}/{len(results)} {_seconds(row, side)} {_short(row, side)}"
        if side != OURS:
            cell += f" {row.verdict(side):6}"
        cells.append(f"{cell:>26}")
    return "  ".join(cells)


def _seconds(row: Row, side: str) -> str:
    median_s = row.median_s(side)
    return f">{row.limit_s:.0f} s" if median_s >= row.limit_s else f"{median_s:.2f} s"


def _short(row: Row, side: str) -> str:
    return f"{row.executions(side) / 1000:,.1f}k"


def summary(rows: Sequence[Row]) -> Iterator[str]:
    """Yield a line for each baseline with the verdicts and the median time ratio, then any
    notes."""
    for rival in rivals_of(rows):
        verdicts = {row.case: row.verdict(rival) for row in rows}
        behind = [case for case, verdict in verdicts.items() if verdict == "behind"]
        ratio = statistics.median(row.ratio(rival) for row in rows)
        yield (
            f"{rival}: fuzzfarm is ahead on {list(verdicts.values()).count('ahead')} "
            f"of {len(rows)} cases and "
            f"behind on {', '.join(behind) or 'none'}; "
            f"{rival} takes at least {ratio:.1f} times as long (median)"
        )
    notes = {
        f"{row.case}, {side}: {one.note}"
        for row in rows
        for side, results in row.sides.items()
        for one in results[:1]
        if one.note
    }
    yield from sorted(notes)


def speeds(rows: Sequence[Row]) -> Iterator[str]:
    """Yield a line for each baseline that compares test cases per CPU second with fuzzfarm's."""
    for rival in rivals_of(rows):
        ratios = [row.rate(OURS) / row.rate(rival) for row in rows if row.rate(rival)]
        if ratios:
            yield (
                f"{rival}: fuzzfarm runs {statistics.median(ratios):.2f} times as many test cases "
                f"per CPU second (median; {min(ratios):.2f} to {max(ratios):.2f})"
            )


def record(rows: Sequence[Row]) -> dict[str, object]:
    """Return the results as a dictionary for JSON."""
    return {
        "bench": "choices",
        "seconds": max((row.limit_s for row in rows), default=0.0),
        "reached": is_reached(rows),
        "rows": [
            {
                "case": row.case,
                "package": row.package,
                "limit_s": round(row.limit_s, 2),
                "sides": {
                    side: [dataclasses.asdict(one) for one in results]
                    for side, results in row.sides.items()
                },
                "against": {
                    rival: {
                        "verdict": row.verdict(rival),
                        "p": round(row.chance(rival), 4),
                        "ratio": round(row.ratio(rival), 2),
                    }
                    for rival in rivals_of([row])
                },
            }
            for row in rows
        ],
    }


# The p-value counts all ways to divide the observed values between the two samples. This is also
# correct with ties, which occur whenever several runs reach the time limit.
def u_of(one: Sequence[float], other: Sequence[float]) -> float:
    """Return U, the number of pairs in which the value from `one` is larger. A tie counts half."""
    return sum((a > b) + (a == b) / 2 for a in one for b in other)


def chance_of_u(one: Sequence[float], other: Sequence[float]) -> float:
    """Return the p-value: the chance of a U this far from its mean if the distributions are equal.

    Raise ValueError if a sample is empty.
    """
    if not one or not other:
        raise ValueError("both samples need values")
    ranks = _doubled_ranks([*one, *other])
    mean = len(one) * (len(ranks) + 1)  # the expected sum of the doubled ranks
    far = abs(sum(ranks[: len(one)]) - mean)
    ways: list[collections.Counter[int]] = [collections.Counter() for _ in range(len(one) + 1)]
    ways[0][0] = 1
    for rank in ranks:
        for count in range(len(one), 0, -1):
            for total, number in ways[count - 1].items():
                ways[count][total + rank] += number
    extreme = sum(number for total, number in ways[-1].items() if abs(total - mean) >= far)
    return extreme / ways[-1].total()


def _doubled_ranks(values: Sequence[float]) -> list[int]:
    """Return twice the rank of each value.

    Ties share their mean rank, so doubling gives integers.
    """
    ordered = sorted(values)
    first = {value: index for index, value in reversed(list(enumerate(ordered)))}
    count = collections.Counter(ordered)
    return [2 * first[value] + count[value] + 1 for value in values]
