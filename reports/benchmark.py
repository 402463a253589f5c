"""Formats benchmark results as Markdown: which bugs each fuzzer found, and how fast."""

from __future__ import annotations

import json
import pathlib
import statistics
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.reports.bench.historic_bugs import LABEL
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.markup import code, inline

OURS = "fuzzfarm"
WITHOUT_SYMPTOMS = (
    "These results did not check symptoms, so another bug that the same release fixed may have "
    "counted. Run `fuzz bench bugs` again."
)
"""The note for a results file that has no field `rule`."""


def read(path: pathlib.Path) -> dict[str, Any]:
    """Read a benchmark's JSON results file.

    Raise FarmError if it is unreadable or not such a file.
    """
    try:
        record: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
        if record["bench"] in _PAGES and all("sides" in row for row in record["rows"]):
            return record
    except OSError as error:
        raise FarmError(f"{path} cannot be read: {error.strerror}") from error
    except (ValueError, KeyError, TypeError):
        pass  # reported below
    raise FarmError(
        f"{path} holds no results: pass a file from `fuzz bench bugs` or `fuzz bench choices`"
    )


def markdown(record: dict[str, Any]) -> str:
    """Return the results as a Markdown page. Times are medians over the random seeds."""
    return "\n".join(_PAGES[record["bench"]](record)) + "\n"


def _bugs(record: dict[str, Any]) -> Iterator[str]:
    rows = record["rows"]
    sides = list(dict.fromkeys([OURS, *(side for row in rows for side in row["sides"])]))
    yield "# Rediscovering a regression set of bugs"
    yield ""
    yield LABEL
    yield inline(record.get("rule", WITHOUT_SYMPTOMS))
    yield f"Each tool had one worker and at most {record['seconds']:g} s for each bug."
    yield ""
    for side in sides:
        times = [time_s for row in rows if (time_s := _seconds(row, side)) is not None]
        median = f", median {statistics.median(times):.1f} s" if times else ""
        yield f"- {inline(side)}: {len(times)} of {len(rows)} found{median}"
    yield ""
    yield f"| bug | selection | {' | '.join(map(inline, sides))} | found by | minimized |"
    yield "|---|---|" + "--:|" * len(sides) + "---|--:|"
    for row in rows:
        yield "| " + " | ".join(_cells(row, sides)) + " |"


def _cells(row: dict[str, Any], sides: list[str]) -> Iterator[str]:
    yield code(row["bug"], cell=True)
    yield code(row["selection"], cell=True)
    for side in sides:
        time_s = _seconds(row, side)
        yield "–" if time_s is None else f"{time_s:.1f} s"
    found = [item for item in row["sides"].get(OURS, []) if item["seconds"] is not None]
    yield code(found[0]["check"], cell=True) if found else "–"
    yield f"{len(found[0]['data']) // 2} bytes" if found else "–"


def _seconds(row: dict[str, Any], side: str) -> float | None:
    """Return the median time of the seeds that found the bug, or None if fewer than half did."""
    results = row["sides"].get(side, [])
    times = [item["seconds"] for item in results if item["seconds"] is not None]
    return statistics.median(times) if times and 2 * len(times) >= len(results) else None


def _race(record: dict[str, Any]) -> Iterator[str]:
    """Yield the page for `fuzz bench choices`.

    A run that missed the bug counts as the time limit.
    """
    rows = record["rows"]
    rivals = list(dict.fromkeys(side for row in rows for side in row["against"]))
    yield "# Time to find deep bugs"
    yield ""
    yield "Each cell shows the median CPU time and how many of the runs found the bug."
    yield f"A run had at most {record['seconds']:g} CPU seconds."
    yield "fuzzfarm is ahead or behind if a two-sided Mann–Whitney test gives p < 0.05."
    yield ""
    for rival in rivals:
        verdicts = [row["against"][rival]["verdict"] for row in rows]
        ratio = statistics.median(row["against"][rival]["ratio"] for row in rows)
        yield (
            f"- {inline(rival)}: fuzzfarm is ahead on {verdicts.count('ahead')} of {len(rows)} "
            f"cases and behind on {verdicts.count('behind')}; "
            f"{inline(rival)} takes at least {ratio:.1f} times as long (median)"
        )
    yield ""
    yield f"| case | package | fuzzfarm | {' | '.join(map(inline, rivals))} |"
    yield "|---|---|--:|" + "--:|" * len(rivals)
    for row in rows:
        limit_s = row["limit_s"]
        cells = [code(row["case"], cell=True), inline(row["package"] or "–")]
        cells.append(_timed(row["sides"]["ours"], limit_s))
        for rival in rivals:
            comparison = row["against"][rival]
            time = _timed(row["sides"][rival], limit_s)
            cells.append(f"{time}, {inline(comparison['verdict'])} (p = {comparison['p']:.3f})")
        yield "| " + " | ".join(cells) + " |"


def _timed(results: list[dict[str, Any]], limit_s: float) -> str:
    """Format the median time and how many of the runs found the bug."""
    times = [limit_s if item["seconds"] is None else item["seconds"] for item in results]
    found = sum(item["seconds"] is not None for item in results)
    median_s = statistics.median(times)
    median = f"> {limit_s:.0f} s" if median_s >= limit_s else f"{median_s:.2f} s"
    return f"{median} ({found}/{len(results)})"


_PAGES: Final[dict[str, Callable[[dict[str, Any]], Iterator[str]]]] = {
    "bugs": _bugs,
    "choices": _race,
}
