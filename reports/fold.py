"""Reduces the lines of an event log to a `LoggedRun`, which holds the data for a report.

The result depends only on the lines. Nothing is dropped silently: invalid lines, jobs that never
started and runs that never finished are all recorded in it.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Iterable

from fuzzfarm.harness.events.events import (
    Accounted,
    AttemptBlocked,
    Compared,
    ContractChecked,
    CrashesGrouped,
    CrashFound,
    CrashTold,
    DifferenceFound,
    DiffFinished,
    Envelope,
    Event,
    Evidence,
    InputKept,
    JobFinished,
    JobNotTested,
    JobRefused,
    JobStarted,
    LeftOut,
    NodeJoined,
    NodeLeftOut,
    NodeLost,
    Noticed,
    Progress,
    RunFinished,
    RunStarted,
    SuiteTestFinished,
    TargetChosen,
    WorkerDied,
    from_json,
)
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.output import contract_lines, node_counts
from fuzzfarm.harness.output.omissions import line_of
from fuzzfarm.harness.sandbox.attempts import BLOCKED, remedy


@dataclasses.dataclass(slots=True)
class LoggedJob:
    """The state of one job.

    `progress` is its latest progress event and `finished` its final event.
    """

    name: str
    versions: list[str] = dataclasses.field(default_factory=list)
    starts: int = 0
    kept: int = 0
    deaths: dict[str, int] = dataclasses.field(default_factory=dict)
    progress: Progress | None = None
    finished: JobFinished | None = None
    refused: str | None = None
    not_tested: str | None = None
    """The cause and the fix, if the job failed the health check."""
    tests: dict[str, SuiteTestFinished] = dataclasses.field(default_factory=dict)
    """The latest result of each test or scenario, by name."""

    @property
    def totals(self) -> JobFinished | Progress | None:
        """The job's latest counters, or None if it reported none."""
        return self.finished or self.progress


@dataclasses.dataclass(slots=True)
class LoggedRun:
    """The contents of a run's event log. `problems` has one line for each defect in the log."""

    name: str
    started: RunStarted | None = None
    finished: RunFinished | None = None
    first_s: float | None = None
    last_s: float | None = None
    jobs: dict[str, LoggedJob] = dataclasses.field(default_factory=dict)
    crashes: dict[str, CrashFound] = dataclasses.field(default_factory=dict)
    """The latest event for each crash, by crash ID."""
    crash_jobs: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    notices: dict[str, int] = dataclasses.field(default_factory=dict)
    """The number of times that each notice was reported."""
    comparisons: list[str] = dataclasses.field(default_factory=list)
    """The lines about a gate's comparison of the user's subjects with the base."""
    promises: dict[str, ContractChecked] = dataclasses.field(default_factory=dict)
    """The promises that each of the user's subjects keeps, by the subject's name."""
    differences: list[DifferenceFound] = dataclasses.field(default_factory=list)
    compared: DiffFinished | None = None
    """The results of `fuzz diff`."""
    items: tuple[Item, ...] = ()
    """The account of the run, which the logs of earlier versions lack."""
    problems: list[str] = dataclasses.field(default_factory=list)
    renamed: dict[str, str] = dataclasses.field(default_factory=dict)
    """The current ID of each crash that the event log calls by another ID; see `aliases`."""

    @property
    def wall_s(self) -> float:
        """The run's duration in seconds, or the time up to its last event if it has not
        finished."""
        if self.finished is not None:
            return self.finished.wall_s
        return (self.last_s or 0.0) - (self.first_s or 0.0)


def fold(
    name: str, lines: Iterable[bytes], on_event: Callable[[Envelope], object] = id
) -> LoggedRun:
    """Build the `LoggedRun` called `name` from the lines of its event log, and pass each event to
    `on_event`.

    Lines include their newline. An empty item stands for a line that the caller skipped.
    """
    run = LoggedRun(name)
    number = 0
    for number, line in enumerate(lines, 1):
        if not line:
            continue
        try:
            entry = from_json(line.decode("utf-8"))  # UnicodeDecodeError is a ValueError
        except (ValueError, RecursionError) as error:
            cut = "" if line.endswith(b"\n") else " (truncated)"
            run.problems.append(f"line {number} is not a valid event{cut}: {error}")
        else:
            _apply(run, entry, number)
            on_event(entry)
    if number == 0:
        run.problems.append("the event log is empty")
    elif run.started is None:
        run.problems.append("the start of the event log is missing: no RunStarted event")
    if run.finished is None:
        run.problems.append("no RunFinished event: the run is still active or was killed")
    return run


def _apply(run: LoggedRun, entry: Envelope, number: int) -> None:
    run.first_s = entry.time_s if run.first_s is None else run.first_s
    run.last_s = entry.time_s
    event: Event = entry.event
    match event:
        case RunStarted():
            if number != 1:
                run.problems.append(f"line {number} is a RunStarted event, which must come first")
            run.started = event
            for name in event.jobs:
                run.jobs.setdefault(name, LoggedJob(name))
        case RunFinished():
            if run.finished is not None:
                run.problems.append(f"line {number} is a second RunFinished event")
            run.finished = event
        case Noticed() | NodeLeftOut() | NodeLost():
            text = event.message if isinstance(event, Noticed) else node_counts.line_of(event)
            _notice(run, entry.job, text)
        case AttemptBlocked(action=action, resource=resource, setting=setting):
            _notice(run, entry.job, f"{BLOCKED} {action} {resource}; {remedy(setting)}")
        case LeftOut(kind=kind, names=names, reason=reason):
            _notice(run, entry.job, line_of(kind, names, reason))
        case CrashFound() | CrashTold():
            _note_crash(run, entry.job, event)
        case Compared() | TargetChosen() | NodeJoined() | CrashesGrouped() | Evidence():
            # The command itself prints why it selected each target, and which nodes it used.
            # Reports group the stored crashes, whose evidence may have grown since the run.
            pass
        case _:
            _apply_to_part(run, entry)


def _apply_to_part(run: LoggedRun, entry: Envelope) -> None:
    match event := entry.event:
        case DifferenceFound():
            run.differences.append(event)
        case ContractChecked():
            run.comparisons += contract_lines.comparison(event)
            run.promises[event.subject] = event
        case Accounted():
            run.items = event.items
        case DiffFinished():
            run.compared = event
        case _:
            name = entry.job or "(no job)"
            _apply_to_job(run.jobs.setdefault(name, LoggedJob(name)), event)


def _note_crash(run: LoggedRun, job: str | None, event: CrashFound | CrashTold) -> None:
    if isinstance(event, CrashFound):
        run.crashes[event.crash] = event
        jobs = run.crash_jobs.setdefault(event.crash, [])
        for crash in event.former:
            run.crashes.pop(crash, None)
            jobs += [name for name in run.crash_jobs.pop(crash, ()) if name not in jobs]
        if job and job not in jobs:
            jobs.append(job)
    elif event.crash in run.crashes:
        run.crashes[event.crash] = run.crashes[event.crash].updated(event)


def _notice(run: LoggedRun, job: str | None, message: str) -> None:
    text = f"{job}: {message}" if job else message
    run.notices[text] = run.notices.get(text, 0) + 1


def _apply_to_job(job: LoggedJob, event: Event) -> None:
    match event:
        case JobStarted(subject_version=version):
            job.starts += 1
            if version is not None and version not in job.versions:
                job.versions.append(version)
        case Progress():
            job.progress = event
        case InputKept():
            job.kept += 1
        case WorkerDied(cause=cause):
            job.deaths = dict(collections.Counter(job.deaths) + collections.Counter([cause]))
        case JobRefused(message=message):
            job.refused = message
        case JobNotTested():
            job.not_tested = event.text
        case SuiteTestFinished():
            job.tests[event.test] = event
        case JobFinished():
            job.finished = event
        case _:
            pass
