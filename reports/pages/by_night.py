"""Prepares the charts of the HTML report that have one value for each night."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from markupsafe import Markup

from fuzzfarm.harness.corpora.history import History
from fuzzfarm.harness.output import trends
from fuzzfarm.reports.changes.nights import Night, divided, finished_lanes
from fuzzfarm.reports.changes.records import ChangeKind, NightChanges
from fuzzfarm.reports.fold import LoggedJob, LoggedRun
from fuzzfarm.reports.pages import charts
from fuzzfarm.triage.text import moment

MOST_NIGHTS: Final = 90
CARRIED_NIGHTS: Final = 7
"""The number of nights for which the total keeps the branches of a job that no longer runs."""
COUNTED: Final = (ChangeKind.NEW, ChangeKind.RETURNED, ChangeKind.FIXED)
"""The kinds of changes that the history counts."""


class NightPoint(NamedTuple):
    """The branches of a job in one run, and its executions per CPU second, if they are known."""

    edges: int | None
    speed: float | None


@dataclasses.dataclass(frozen=True, slots=True)
class Series:
    """The label of each night, and its point for each job that ran."""

    labels: list[str]
    nights: list[dict[str, NightPoint]]

    def edges(self, job: str) -> list[int | None]:
        """Return the branches of a job in each night."""
        return [night[job].edges if job in night else None for night in self.nights]

    def total_edges(self) -> list[int | None]:
        """Return the branches of all jobs in each night. A missing job keeps its last value."""
        last_night = {job: at for at, night in enumerate(self.nights) for job in night}
        known: dict[str, int] = {}
        totals = []
        for at, night in enumerate(self.nights):
            # A job that ends as another begins was probably renamed, and must not count twice.
            is_renamed = bool(night.keys() - known.keys()) and len(night) >= len(known)
            oldest = at if is_renamed else at - CARRIED_NIGHTS
            known = {job: edges for job, edges in known.items() if last_night[job] >= oldest}
            known |= {job: point.edges or 0 for job, point in night.items()}
            totals.append(sum(known.values()) or None)
        return totals

    def speeds(self, job: str) -> list[float | None]:
        """Return the speed of a job in each night."""
        return [night[job].speed if job in night else None for night in self.nights]


def series(logged: Sequence[Night], histories: Mapping[str, History], until_s: float) -> Series:
    """Return the latest nights, from the jobs' histories and from the logs of other runs."""
    runs = {run.name: run for night in logged for run in night.runs}
    points = collections.defaultdict[str, dict[str, NightPoint]](dict)
    for run in runs.values():
        for job, lanes in finished_lanes(run).items():
            if any(lane.executions for lane in lanes) and lanes[0].unit == "execution":
                trend = trends.of_lanes(lanes)
                edges = max(lane.edges for lane in lanes)
                speed = trend["speed"] if trend else None
                points[run.name][job] = NightPoint(edges, speed or None)
    unlogged: dict[str, LoggedRun] = {}
    for job, history in histories.items():
        corpus_edges = 0
        for entry in history.runs:
            # A run that ends in the middle of its corpus has not lost the remaining branches.
            if entry.loaded_edges is not None:
                corpus_edges = entry.edges
            speed = entry.executions / entry.cpu_s if entry.cpu_s else None
            point = NightPoint(max(entry.edges, corpus_edges), speed)
            if entry.counts_once != history.counts_once:  # the line would seem to collapse
                point = NightPoint(None, speed)
                corpus_edges = 0
            points[entry.run][job] = point
            if entry.run not in runs and entry.time_s <= until_s:
                outline = LoggedRun(entry.run, first_s=entry.time_s, last_s=entry.time_s)
                unlogged.setdefault(entry.run, outline).jobs[job] = LoggedJob(job)
    tonight = {run.name for night in logged[-1:] for run in night.runs}
    nights = divided((runs | unlogged).values(), tonight)
    # The headline is about the latest night, so the charts have it even if it is partial.
    nights = [it for it in nights if not it.is_partial or it is nights[-1]][-MOST_NIGHTS:]
    merged = [
        {job: point for run in night.runs for job, point in points[run.name].items()}
        for night in nights
    ]
    return Series(_labels(nights), merged)


def overview(nights: Sequence[NightChanges], jobs: Series) -> Iterator[tuple[str, Markup]]:
    """Yield the caption and SVG of each chart about the whole project."""
    labels = _labels([changes.night for changes in nights])
    groups = [changes.open_in_night for changes in nights]
    if charts.has_course(groups):
        # The line must end at the headline's number, which includes the fixes since the last run.
        now = {"now": nights[-1].open_bugs} if nights[-1].fixed_since else {}
        yield from _chart("Open groups of crashes", [*labels, *now], [[*groups, *now.values()]])
    yield from _chart("Branches, summed over the recent jobs", jobs.labels, [jobs.total_edges()])
    new = [changes.new_edges for changes in nights]
    if charts.has_course(new):
        caption = "New branches"
        yield caption, charts.columns(labels, {"new": [count or 0 for count in new]}, caption)


def of_jobs(names: Sequence[str], jobs: Series) -> Iterator[tuple[str, Markup]]:
    """Yield the caption and SVG of each chart that has a line for each of these jobs."""
    yield from _chart("Branches, from run to run", jobs.labels, [*map(jobs.edges, names)])
    yield from _chart(
        "Executions per CPU second, from run to run", jobs.labels, [*map(jobs.speeds, names)]
    )


def history(nights: Sequence[NightChanges]) -> Iterator[tuple[str, Markup]]:
    """Yield the caption and SVG of each chart above the table of nights."""
    labels = _labels([changes.night for changes in nights])
    bugs = {str(kind): [len(changes.of_kind(kind)) for changes in nights] for kind in COUNTED}
    work = {"executions": [changes.night.executions for changes in nights]}
    for caption, parts in (("New, regressed and fixed groups", bugs), ("Executions", work)):
        if len(nights) >= charts.LEAST_POINTS and any(map(any, parts.values())):
            yield caption, charts.columns(labels, parts, f"{caption}; the table shows the values")


def _chart(
    caption: str, labels: Sequence[str], lines: Sequence[charts.Values]
) -> Iterator[tuple[str, Markup]]:
    if any(map(charts.has_course, lines)):
        yield caption, charts.lines(labels, lines, caption)


def _labels(nights: Sequence[Night]) -> list[str]:
    """Return the day on which each night began, or the time if all began on one day."""
    starts = [moment(night.start_s) for night in nights]
    is_one_day = len({start[:10] for start in starts}) == 1
    return [start[11:16] if is_one_day else start[5:10] for start in starts]
