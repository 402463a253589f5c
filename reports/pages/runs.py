"""Prepares runs for the HTML report: each target's latest progress, and the results of suites."""

from __future__ import annotations

import collections
import dataclasses
import operator
from collections.abc import Iterator, Sequence
from typing import Final

from markupsafe import Markup

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import SuiteTestFinished
from fuzzfarm.harness.events.records import Trend
from fuzzfarm.harness.output import outlook, trends
from fuzzfarm.harness.output.crash_description import failing_cases, has_choices
from fuzzfarm.harness.output.job_names import target_name
from fuzzfarm.harness.output.suite_counts import with_xfail_notes
from fuzzfarm.reports.changes.nights import finished_lanes, without_lane
from fuzzfarm.reports.changes.records import JobTrend
from fuzzfarm.reports.fold import LoggedJob, LoggedRun
from fuzzfarm.reports.pages import by_night, charts
from fuzzfarm.reports.pages.facts import Curve, PageFacts
from fuzzfarm.targets.discovery.registry import Registry

COLOURS: Final = 8
"""Maximum number of lines in a target's charts. The jobs that ran longest are drawn."""
LEAST_EXECUTIONS: Final = 200
"""The fewest executions of a job whose progress gets a line in a chart."""
_AXES: Final = {
    "Branches covered, by seconds of fuzzing": ("active_s", "edges"),
    "Coverage features, by executions": ("executions", "features"),
    "Inputs in the corpus, by seconds of fuzzing": ("active_s", "corpus"),
}
_LATER_AXES: Final = {"New branches in the latest run, by seconds": ("active_s", "edges")}


@dataclasses.dataclass(frozen=True, slots=True)
class Latest:
    """A job and the latest run that included it."""

    run: LoggedRun
    job: LoggedJob
    earlier_edges: int = 0
    """The branches of the job's previous run, according to the event logs."""

    @property
    def check(self) -> str:
        """The name of the job without its lane."""
        return without_lane(self.job.name)

    @property
    def trend(self) -> Trend | None:
        """The comparison with earlier runs. Only the first lane shows it."""
        end = self.job.finished
        return end.trend if end and self.job.name == self.check else None

    @property
    def edges(self) -> int:
        """The final branches of the job's best lane."""
        return max((end.edges for end in finished_lanes(self.run).get(self.check, ())), default=0)

    @property
    def known_edges(self) -> int:
        """The branches that earlier runs had reached, and that this run only had to regain."""
        trend = self.job.finished and self.job.finished.trend
        if trend and trend["earlier_runs"]:
            return self.edges - trend["new_edges"]
        return self.earlier_edges

    @property
    def new_edges(self) -> int | None:
        """The new branches as the headline counts them, or None if it does not count this job."""
        return JobTrend(self.check, self.edges, self.trend).new_edges if self.trend else None

    @property
    def collapse(self) -> str:
        """The loss of coverage or speed as text, or ""."""
        return trends.collapse(self.trend, self.edges) if self.trend else ""

    @property
    def saturation(self) -> str:
        """The time for which a saturated job has found nothing as text, or ""."""
        return trends.saturation(self.trend) if self.trend else ""

    @property
    def active_s(self) -> float:
        """The time that the job ran, in seconds."""
        return self.job.totals.active_s if self.job.totals else 0.0

    @property
    def last_branch(self) -> str:
        """The fuzzing time since the last new branch, as text."""
        return (self.job.finished and outlook.last_branch(self.job.finished)) or "–"

    @property
    def chance(self) -> str:
        """The chance that more fuzzing reaches a new branch, as text."""
        if self.job.finished is None:
            return "not finished"
        return "unknown" if self.no_estimate else outlook.chance(self.job.finished)

    @property
    def no_estimate(self) -> str:
        """The reason why that chance is unknown, or ""."""
        end = self.job.finished
        return end.no_estimate if end and end.chance_new_branch is None else ""

    @property
    def plateau(self) -> str:
        """The reason why `--until-plateau` stopped the job, or "" if it did not."""
        end = self.job.finished
        return outlook.plateau(end.plateau_s, end.edges > 0) if end and end.plateau_s else ""


def latest(runs: Sequence[LoggedRun]) -> list[Latest]:
    """Return the latest result of each job. A run that never started a job does not replace it."""
    found: dict[str, Latest] = {}
    edges: dict[str, int] = {}
    for run in runs:
        for name, job in run.jobs.items():
            if job.totals or job.refused or name not in found:
                found[name] = Latest(run, job, edges.get(without_lane(name), 0))
        for name, lanes in finished_lanes(run).items():
            edges[name] = max(lane.edges for lane in lanes) or edges.get(name, 0)
    # A further lane of an earlier run would show outdated figures.
    return [one for _, one in sorted(found.items()) if found.get(one.check, one).run is one.run]


def targets(jobs: Sequence[Latest]) -> dict[str, list[Latest]]:
    """Group the jobs by target, with collapsed and then long-running ones first.

    Suites without coverage are left out.
    """
    found = collections.defaultdict(list)
    for one in sorted(jobs, key=lambda one: not one.collapse):
        if one.job.refused or not one.job.tests or (one.job.totals and one.job.totals.edges):
            found[target_name(one.job.name)].append(one)
    return {
        name: sorted(own, key=lambda one: (not one.collapse, -one.active_s))
        for name, own in found.items()
    }


def figures(
    jobs: Sequence[Latest], facts: PageFacts, series: by_night.Series
) -> Iterator[tuple[str, Markup]]:
    """Yield the caption and SVG of each chart for one target's jobs."""
    jobs = jobs[:COLOURS]
    yield from by_night.of_jobs([one.job.name for one in jobs], series)
    curves = [facts.curves(one.run).get(one.job.name, Curve()) for one in jobs]
    # An empty curve keeps its place, which decides the colours.
    curves = [curve if _is_long(curve) else Curve() for curve in curves]
    known = [one.known_edges if it.points else 0 for one, it in zip(jobs, curves, strict=True)]
    if any(known):  # a first run has no new branches
        curves = [it if start else Curve() for it, start in zip(curves, known, strict=True)]
    # A later run starts by reloading its corpus, which would look like growth.
    for caption, fields in (_LATER_AXES if any(known) else _AXES).items():
        lines = [
            [(x, max(y - start, 0)) for x, y in map(operator.attrgetter(*fields), curve.points)]
            for curve, start in zip(curves, known, strict=True)
        ]
        pairs = zip(lines, curves, strict=True)
        marks = [line[at] for line, curve in pairs for at in sorted(curve.finds) if at < len(line)]
        if any(height for line in lines for _, height in line):
            alt_text = f"{caption}; the table shows the final values"
            yield caption, charts.curves(lines, marks, alt_text, by_powers="executions" in fields)


def _is_long(curve: Curve) -> bool:
    """Return whether a job has run long enough for a line to show more than its row does."""
    counts = {point.executions for point in curve.points if point.executions}
    return len(counts) >= charts.LEAST_POINTS and max(counts) >= LEAST_EXECUTIONS


def suites(
    jobs: Sequence[Latest], registry: Registry, crashes: Sequence[Crash]
) -> Iterator[tuple[Latest, SuiteTestFinished, str]]:
    """Yield each scenario or test with its job and its threshold.

    A test gets its open `crashes`, which may have been imported or merged since its latest run.
    """
    of_tests = collections.defaultdict[str, set[str]](set)
    for crash in crashes:
        for case in failing_cases(crash) if crash.is_open and has_choices(crash) else ():
            of_tests[case["test"]].add(crash.id)
    for one in jobs:
        target, _, check = one.job.name.partition("@")[0].partition(":")
        found = registry.found.get(target)
        goals = getattr(found and found.target.checks.get(check), "thresholds", {})
        tests = [
            test._replace(open_crashes=tuple(sorted(of_tests[name])) or test.open_crashes)
            for name, test in one.job.tests.items()
        ]
        for test in with_xfail_notes(tests):
            yield one, test, goals.get(test.test, "no failures")
