"""Puts the collapse and the saturation of a job into words, for the summary and the reports."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.events.events import JobFinished
from fuzzfarm.harness.events.records import Trend
from fuzzfarm.harness.output.outlook import duration
from fuzzfarm.harness.output.wording import counted

SATURATION_ADVICE: Final = (
    "Saturated jobs already get less time. To get further, list the conditions that block the "
    "search, and add seeds or dictionary entries that pass them."
)


def of_lanes(lanes: Sequence[JobFinished]) -> Trend | None:
    """Return the trend that the lanes of a job share, if they have one."""
    return next((lane.trend for lane in lanes if lane.trend), None)


def collapse(trend: Trend, edges: int) -> str:
    """Return the earlier and the present figures of a job that has collapsed, or ""."""
    parts = []
    if trend["lost_coverage"]:
        parts.append(f"branches fell from {trend['usual_edges']:,} to {edges:,}")
    if trend["lost_speed"]:
        before, now = _rate(trend["usual_speed"]), _rate(trend["speed"])
        parts.append(f"speed fell from {before} to {now} executions per CPU second")
    return ", and ".join(parts)


def collapse_advice(trend: Trend) -> str:
    """Return the first thing to do about a collapse."""
    if trend["lost_coverage"]:
        return "look for a new check that rejects most inputs early, or for a lost corpus"
    return "look for new work in each execution, such as set-up, logging or a slower algorithm"


def saturation(trend: Trend) -> str:
    """Return how long a saturated job has found nothing, or "" for another job."""
    if not trend["saturated"] or trend["lost_coverage"] or trend["lost_speed"]:
        return ""  # a collapsed job needs a repair, and no further seeds
    runs = f" over {counted(trend['quiet_runs'], 'run')}" if trend["quiet_runs"] > 1 else ""
    return f"no new branch or crash in {duration(trend['quiet_s'])} of fuzzing{runs}"


def _rate(per_s: float) -> str:
    return f"{per_s:,.0f}" if per_s >= 10 else f"{per_s:.2g}"
