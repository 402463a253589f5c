"""Prepares runs for the HTML report: each target's latest progress, suite results and history."""

from __future__ import annotations

import collections
import dataclasses
import operator
from collections.abc import Iterator, Sequence
from typing import Final

from markupsafe import Markup

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import SuiteTestFinished
from fuzzfarm.harness.output import outlook
from fuzzfarm.harness.output.crash_description import failing_cases, has_choices
from fuzzfarm.harness.output.job_names import target_name
from fuzzfarm.harness.output.suite_counts import with_xfail_notes
from fuzzfarm.reports.fold import Job, Run
from fuzzfarm.reports.pages import charts
from fuzzfarm.reports.pages.facts import Curve, Facts
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.triage.text import moment

COLOURS: Final = 8
"""Maximum number of lines in a target's charts. The jobs that ran longest are drawn."""
MOST_DAYS: Final = 60
_AXES: Final = {
    "Branches covered, by seconds of fuzzing": ("active_s", "edges"),
    "Coverage features, by executions": ("executions", "features"),
    "Inputs in the corpus, by seconds of fuzzing": ("active_s", "corpus"),
}


@dataclasses.dataclass(frozen=True, slots=True)
class Latest:
    """A job and the latest run that included it."""

    run: Run
    job: Job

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
        return outlook.chance(self.job.finished) if self.job.finished else "not finished"

    @property
    def plateau(self) -> str:
        """The reason why `--until-plateau` stopped the job, or "" if it did not."""
        end = self.job.finished
        return outlook.plateau(end.plateau_s, end.edges > 0) if end and end.plateau_s else ""


def latest(runs: Sequence[Run]) -> list[Latest]:
    """Return the latest result of each job. A run that never started a job does not replace it."""
    found: dict[str, Latest] = {}
    for run in runs:
        for name, job in run.jobs.items():
            if job.totals or job.refused or name not in found:
                found[name] = Latest(run, job)
    return [found[name] for name in sorted(found)]


def targets(jobs: Sequence[Latest]) -> dict[str, list[Latest]]:
    """Group the jobs by target, longest running first. Suites without coverage are left out."""
    found = collections.defaultdict(list)
    for one in jobs:
        if one.job.refused or not one.job.tests or (one.job.totals and one.job.totals.edges):
            found[target_name(one.job.name)].append(one)
    return {name: sorted(own, key=lambda one: -one.active_s) for name, own in found.items()}


def figures(jobs: Sequence[Latest], facts: Facts) -> Iterator[tuple[str, Markup]]:
    """Yield the caption and SVG of each chart for one target's jobs."""
    curves = [facts.curves(one.run).get(one.job.name, Curve()) for one in jobs[:COLOURS]]
    for caption, fields in _AXES.items():
        lines = [[*map(operator.attrgetter(*fields), curve.points)] for curve in curves]
        pairs = zip(lines, curves, strict=True)
        marks = [line[at] for line, curve in pairs for at in sorted(curve.finds) if at < len(line)]
        if any(height for line in lines for _, height in line):
            alt_text = f"{caption}; the table shows the final values"
            yield caption, charts.curves(lines, marks, alt_text, by_powers="executions" in fields)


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


@dataclasses.dataclass(slots=True)
class Day:
    """The run totals of one UTC day, and the IDs of the crashes whose state changed on that day."""

    runs: int = 0
    executions: int = 0
    new: set[str] = dataclasses.field(default_factory=set)
    back: set[str] = dataclasses.field(default_factory=set)
    fixed: set[str] = dataclasses.field(default_factory=set)


def days(runs: Sequence[Run], crashes: Sequence[Crash]) -> dict[str, Day]:
    """Return the latest `MOST_DAYS` days with activity, by date, oldest first."""
    found = collections.defaultdict[str, Day](Day)
    ids = {name: crash.id for crash in crashes for name in (*crash.aliases, crash.id)}
    for run in runs:
        if run.first_s is not None:
            day = found[moment(run.first_s)[:10]]
            day.runs += 1
            day.executions += sum(job.totals.executions for job in run.jobs.values() if job.totals)
            if end := run.finished:
                day.back.update(ids[it] for it in end.regressed_crashes if it in ids)
                day.fixed.update(ids[it] for it in end.fixed_crashes if it in ids)
    in_runs = {("fixed", it) for day in found.values() for it in day.fixed}
    in_runs |= {("regressed", it) for day in found.values() for it in day.back}
    for crash in crashes:
        found[moment(crash.first_s)[:10]].new.add(crash.id)
        if (state := crash.state) in ("fixed", "regressed") and (state, crash.id) not in in_runs:
            # The state was changed by `triage verify` rather than by a run.
            day = found[moment(max(it.time_s for it in crash.trials.values()))[:10]]
            (day.fixed if state == "fixed" else day.back).add(crash.id)
    return dict(sorted(found.items())[-MOST_DAYS:])


def history(found: dict[str, Day]) -> Iterator[tuple[str, Markup]]:
    """Yield the caption and SVG of each chart of daily totals."""
    labels, each = [date[5:] for date in found], found.values()
    changes = {it: [len(getattr(day, it)) for day in each] for it in ("new", "back", "fixed")}
    work = {"executions": [day.executions for day in each]}
    for caption, parts in (("Bugs, by day", changes), ("Executions, by day", work)):
        if any(map(any, parts.values())):
            yield caption, charts.columns(labels, parts, f"{caption}; the table shows the values")
