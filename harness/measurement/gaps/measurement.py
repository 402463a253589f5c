"""Measures the coverage of jobs, and returns what they leave untested as records."""

from __future__ import annotations

import dataclasses
import math
import os
import pathlib
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.crashes import store as crash_store
from fuzzfarm.harness.engines import hit_counts
from fuzzfarm.harness.engines.hit_counts import FileHits
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.measurement import line_coverage
from fuzzfarm.harness.measurement.blockers import suite_trace
from fuzzfarm.harness.measurement.blockers.analysis import analyze
from fuzzfarm.harness.measurement.blockers.missed import InputReach
from fuzzfarm.harness.measurement.blockers.results import Measurement
from fuzzfarm.harness.measurement.gaps import known_calls
from fuzzfarm.harness.measurement.line_coverage import CoverageCounts, CoverageReport
from fuzzfarm.harness.measurement.native_coverage import measuring
from fuzzfarm.harness.measurement.native_coverage import pages as native_pages
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.spec import NO_DEADLINE
from fuzzfarm.harness.workers.timing.time_limit import HANG_S
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.frontends.pyfunction.suggesting.packages import sources_of
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import front_ends

RESERVED_SHARE: Final = 0.5
"""The part of an equal share that is kept for each later job. Most need less than their share."""
MOST_NAMED = 3


@dataclasses.dataclass(frozen=True, slots=True)
class WantedResults:
    """The optional results of a measurement."""

    pages: pathlib.Path | None = None
    lcov: pathlib.Path | None = None
    comparison: bool = False
    """Whether Hypothesis tests are compared with the ordinary tests and with package runs."""
    budget_s: float | None = None


@dataclasses.dataclass(slots=True)
class _Collected:
    """The results of the jobs that have been measured so far."""

    traces: list[pathlib.Path] = dataclasses.field(default_factory=list)
    """The folders with the data of coverage.py."""
    native: list[FileHits] = dataclasses.field(default_factory=list)
    suites: list[suite_trace.SuiteTrace] = dataclasses.field(default_factory=list)
    notes: list[str] = dataclasses.field(default_factory=list)
    crash_ids: set[str] = dataclasses.field(default_factory=set)
    inputs: int = 0
    lost: int = 0
    jobs: int = 0
    unmeasured: list[str] = dataclasses.field(default_factory=list)
    """The parts for which the budget had no time."""


def _collect(
    job: Job,
    store: Home,
    stored: Sequence[crash_store.Crash],
    scratch: pathlib.Path,
    found: _Collected,
) -> list[str]:
    """Run a job's inputs with its engine's tool or coverage.py, and return the lines about that."""
    paths, crashes = line_coverage.inputs_of(job, store), line_coverage.crashes_of(job, stored)
    folder, name, unit = scratch / str(found.jobs), short_form(job.name), "input"
    if job.engine.capabilities.tests_project:
        found.traces.append(folder)
        failed = line_coverage.write_failing(job, store, crashes, folder)
        suite = suite_trace.trace(job, [*paths, *failed[0]], failed[HANG_S], folder)
        found.suites.append(suite)
        inputs, failing = len(suite.inputs), len(suite.failing.difference(paths))
        notes, late, unit = suite.notes, suite.late, "test"
    elif measuring.tool_of(job) is None:
        found.traces.append(folder)
        of_corpus = line_coverage.trace(job, paths, folder, always_loads=True)
        of_crashes = line_coverage.trace_crashes(job, store, crashes, folder)
        inputs, failing, notes = of_corpus.done + of_crashes.done, of_crashes.failing, ()
        late = of_corpus.late + of_crashes.late
        found.lost += of_corpus.lost + of_crashes.lost
    else:
        kept = (data for _, data in regressions.of(job.selected))
        data = (*measuring.contents(paths), *kept, *(it.data for it in crashes))
        hits = measuring.measure(job, data, store.root, scratch)
        inputs, failing, notes, late = hits.inputs, hits.failing, hits.notes, hits.late
        found.native += hits.files
    # A failing input of this job may belong to a crash whose example another job found.
    subject = job.selected.found.name, job.package
    related = (it for it in stored if (it.target, it.package) == subject)
    found.crash_ids.update(crash.id for crash in (*crashes, *related))
    found.inputs += inputs
    if late:
        found.unmeasured.append(f"{counted(late, unit)} of {name}")
    remarks = [f"{name}: {note}" for note in notes]
    found.notes += remarks
    failures = f", {failing:,} of them failing" if failing else ""
    return [f"{name}: {counted(inputs, 'input')}{failures}", *remarks]


def _collect_all(
    jobs: list[Job],
    store: Home,
    scratch: pathlib.Path,
    budget: TimeBudget,
    warn: Callable[[str], None],
) -> _Collected:
    stored = [it for it in crash_store.crashes(store) if isinstance(it, crash_store.Crash)]
    found = _Collected()
    with progress.phase(
        "measuring coverage", budget.seconds, "jobs", lambda: (found.jobs, len(jobs))
    ):
        for job in jobs:
            if found.jobs and budget.is_spent:
                found.unmeasured.append(short_form(job.name))
                continue
            deadline_s = budget.deadline_before(len(jobs) - found.jobs - 1)
            limited = dataclasses.replace(job, deadline_s=deadline_s)
            for line in _collect(limited, store, stored, scratch, found):
                warn(line)
            found.jobs += 1
    return found


def _other_inputs(
    found: _Collected, store: Home, budget: TimeBudget, warn: Callable[[str], None]
) -> list[InputReach]:
    """Run the ordinary tests and the corpora of the packages that the suites reach."""
    reaches: list[InputReach] = []
    packages = sorted({package for suite in found.suites for package in suite.reached})
    for package in packages:
        if budget.is_spent:
            found.unmeasured.append(f"the ordinary tests of {package}")
            continue
        try:
            known = known_calls.observe(sources_of(package)[0], store, deadline_s=budget.deadline_s)
        except FarmError as error:
            notes: Sequence[str] = [f"it was not compared with its ordinary tests: {error}"]
        else:
            reaches += known.reaches
            notes = known.notes
        for note in notes:
            found.notes.append(f"{package}: {note}")
            warn(found.notes[-1])
    return reaches


def shortfall(unmeasured: Sequence[str]) -> str:
    """Return the line about the parts for which the budget had no time."""
    more = f" and {len(unmeasured) - MOST_NAMED} more" if len(unmeasured) > MOST_NAMED else ""
    return (
        f"the time budget did not suffice for {', '.join(unmeasured[:MOST_NAMED])}{more}, so code "
        "that is listed as missed may be covered; raise --minutes"
    )


@progress.phase("writing the reports")
def _report(
    found: _Collected, scratch: pathlib.Path, pages: pathlib.Path | None, lcov: pathlib.Path | None
) -> CoverageReport:
    """Write the HTML view and the LCOV file. Python code alone gets the pages of coverage.py."""
    if not found.native:
        return line_coverage.report(found.traces, pages, lcov)
    traced = scratch / "python.lcov"
    python = line_coverage.report(found.traces, None, traced)
    text = traced.read_text(encoding="utf-8") if python.files else ""
    files = hit_counts.merged([*hit_counts.from_lcov(text), *found.native])
    if pages is not None:
        native_pages.write(files, found.notes, pages)
    if lcov is not None:
        lcov.write_bytes(os.fsencode(hit_counts.to_lcov(files)))
    parts = tuple(_part(it.path, [it]) for it in files)
    return CoverageReport(parts, _part("total", files), python.details)


def _part(name: str, files: Sequence[FileHits]) -> CoverageCounts:
    lines = [count > 0 for it in files for count in it.lines.values()]
    branches = [count > 0 for it in files for count in it.branches.values()]
    return CoverageCounts(name, sum(lines), len(lines), sum(branches), len(branches))


def measure(
    selections: tuple[str, ...],
    jobs: list[Job],
    store: Home,
    warn: Callable[[str], None],
    wanted: WantedResults,
) -> tuple[CoverageReport, Measurement]:
    """Run the inputs of all jobs, and write the wanted reports.

    `warn` receives lines on the progress and the limits. Raise FarmError if no code is measured.
    """
    budget = TimeBudget(wanted.budget_s, len(jobs))
    with temporary_folder("fuzzfarm-coverage-") as scratch:
        found = _collect_all(jobs, store, scratch, budget, warn)
        report = _report(found, scratch, wanted.pages, wanted.lcov)
    _require_code(selections, found, report, warn)
    packages = [name for job in jobs for name in job.selected.subject.instrument]
    packages += sorted({name for suite in found.suites for name in suite.files.values()})
    reaches = _other_inputs(found, store, budget, warn) if wanted.comparison else []
    if found.unmeasured:
        found.notes.append(shortfall(found.unmeasured))
    with progress.phase("looking for blockers"):
        blockers, uncalled, gaps = analyze(
            report.details, packages, set(_harnesses(jobs)), found.suites, reaches
        )
    if found.native:
        uncalled += measuring.uncalled(hit_counts.merged(found.native))
        uncalled.sort(key=lambda it: -it.reachable)
    return report, Measurement(
        selections=tuple(published(short_form(text)) for text in selections),
        time_s=int(time.time()),
        inputs=found.inputs,
        lines=report.total.lines,
        all_lines=report.total.all_lines,
        crashes=tuple(sorted(found.crash_ids)),
        blockers=tuple(blockers),
        all_blockers=len(blockers),
        uncalled=tuple(uncalled),
        all_uncalled=len(uncalled),
        has_python=bool(report.details),
        notes=tuple(map(published, found.notes)),
        suite=gaps,
        unmeasured=tuple(map(published, found.unmeasured)),
    )


def _require_code(
    selections: tuple[str, ...],
    found: _Collected,
    report: CoverageReport,
    warn: Callable[[str], None],
) -> None:
    """Raise FarmError if no code was measured, and warn of missing inputs."""
    if found.unmeasured and not report.files:
        raise FarmError("no code was measured within the time budget: raise --minutes")
    if found.suites and not report.files:
        raise FarmError(
            f"{', '.join(map(short_form, selections))}: no test reaches Python code of a library, "
            "and test files are not measured; move the code under test to a module of its own"
        )
    if not (found.inputs or found.unmeasured):
        warn("no stored inputs were run: `fuzz run` collects them")
    if found.lost:
        warn(
            f"{found.lost} batches of inputs crashed or timed out, so their coverage is missing "
            "and their paths may be listed as blocked"
        )
    if not report.files:
        raise FarmError(
            f"{found.inputs} inputs covered no line of {', '.join(selections)}: the code under "
            "test must run in the process of the check"
        )


def _harnesses(jobs: list[Job]) -> Iterator[str]:
    """Yield the paths of the harness files, whose functions are not part of the subject's API."""
    for job in jobs:
        if described := job.selected.subject.described:
            files = front_ends.named(job.selected.found.name).harness_files(described)
            yield from (str(file.resolve()) for file in files)


class TimeBudget:
    """A budget that begins now. Its deadlines are monotonic times."""

    def __init__(self, seconds: float | None, jobs: int) -> None:
        self.seconds = math.inf if seconds is None else seconds
        self.deadline_s = NO_DEADLINE if seconds is None else time.monotonic() + seconds
        self._reserved_s = RESERVED_SHARE * (seconds or 0.0) / max(jobs, 1)

    @property
    def is_spent(self) -> bool:
        """Whether the deadline has passed."""
        return time.monotonic() >= self.deadline_s

    def deadline_before(self, later_jobs: int) -> float:
        """Return the deadline of a job that this many others follow."""
        return self.deadline_s - later_jobs * self._reserved_s
