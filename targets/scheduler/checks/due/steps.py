"""The steps of a test case for a scheduler. They observe only the runs, and so repair nothing."""

from __future__ import annotations

import collections
import contextlib
import sys
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.due.crash_keys import blamed, rejected
from fuzzfarm.targets.scheduler.checks.due.intervals import IntervalJob
from fuzzfarm.targets.scheduler.checks.due.judging import Judge, OwedRuns, WrongRunsError
from fuzzfarm.targets.scheduler.checks.due.model import (
    MOST_MISSED,
    CronJob,
    InvalidJob,
    Job,
    OneOffJob,
)
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE
from fuzzfarm.targets.scheduler.inputs import invalid_expressions, portable_expressions
from fuzzfarm.targets.scheduler.inputs.portable_expressions import text_of
from fuzzfarm.targets.scheduler.interface import ADDING, Behavior, Parts, is_job_error
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.rules import depends_on

When = tuple[str, float]
"""The time of a step: the seconds after `now`, or after the next due time of the named job."""

NAMES: Final = ("a", "b", "c", "d", "e")
_ORDINARY_S: Final = range(60, 3601, 60)
"""The intervals and delays that every scheduler must take. It may limit the others."""
_MOST_SHOWN: Final = 3
"""The number of runs in one wait that a story shows."""


def among(name: str, names: list[str]) -> str:
    """Return a name if the list has it, and otherwise the first of the list."""
    return name if name in names else names[0]


class Steps:
    """The steps of a machine or of a probe. Each acts on both the subject and the model.

    A stored test case has a digest of the names that its rules use, so keep those of the methods.
    """

    parts: Parts

    def __init__(self, parts: Parts | None = None, log: StepLog[Action] | None = None) -> None:
        super().__init__()
        self.parts = parts or self.parts
        self.log = log or StepLog()
        self.judge = Judge(self.parts.has_timers)
        self.jobs = self.judge.jobs
        self.cleanup = contextlib.ExitStack()
        self.timeline = Timeline()
        self.scheduler: Any = None
        self._rejections: tuple[type[Exception], ...] = ()
        """The errors with which the scheduler may still reject an invalid job that it has taken."""
        self._backlog = 0
        """The most runs that a scheduler may have left for the ticks that a failing job ends."""

    def teardown(self) -> None:
        """Close the scheduler, and give the real clock back."""
        with self.cleanup:
            if self.scheduler is not None and sys.exception() is None:
                self.make(Action("close"))

    @property
    def present(self) -> list[str]:
        """The jobs that the scheduler surely has, so that it is valid to remove or pause them."""
        return [name for name, job in self.jobs.items() if job.is_present]

    def create(self, begin_s: float) -> None:
        """Create the scheduler at this time."""
        assert self.parts.scheduler is not None
        self.timeline = self.cleanup.enter_context(self.parts.timeline(begin_s, has_failures=True))
        self.log.append(Action("create", begin_s))
        self.scheduler = self.parts.scheduler(self.timeline)

    def wait(self, when: When) -> None:
        """Advance the clock."""
        anchor, delay_s = when
        self.make(Action("wait", anchor=anchor, seconds=delay_s))

    def add_job(self, name: str, expression: str, zone: str) -> None:
        """Add a cron job."""
        self.make(Action("add", job=name, expression=expression, zone=zone))

    def add_interval(self, name: str, interval_s: int) -> None:
        """Add a job with an interval."""
        self.make(Action("add_interval", job=name, seconds=interval_s))

    def add_once(self, name: str, delay_s: int, zone: str) -> None:
        """Add a job that is due some whole seconds from now."""
        self.make(Action("add_once", job=name, seconds=delay_s, zone=zone))

    def add_invalid(self, name: str, expression: str) -> None:
        """Add a job whose expression the scheduler may reject, now or later."""
        self.make(Action("add", job=name, expression=expression, is_valid=False))

    def remove_job(self, name: str) -> None:
        """Remove a job."""
        self.make(Action("remove", job=name))

    def toggle_job(self, name: str) -> None:
        """Pause or resume a job."""
        self.make(Action("resume" if self.jobs[name].is_paused else "pause", job=name))

    def set_behavior(self, name: str, behavior: Behavior) -> None:
        """Let the callback of a job fail from now on, or remove its job at the next run."""
        self.make(Action("behave", job=name, behavior=behavior))

    def restart_now(self) -> None:
        """Call `restart`."""
        self.make(Action("restart"))

    def reopen_now(self, is_closed: bool) -> None:
        """Replace the scheduler with a new one on its files, with or without closing it."""
        self.make(Action("reopen", is_closed=is_closed))

    def run_due(self) -> None:
        """Tick, if the scheduler has a method for that."""
        if "run_due" in self.parts.names:
            self.make(Action("run_due"))

    def allows(self, step: Action) -> bool:
        """Return whether a step of another story is valid now."""
        if step.name in ADDING:
            return step.job not in self.jobs
        if step.job and step.job not in self.present:
            return False
        if step.name in ("pause", "resume"):
            return self.jobs[step.job].is_paused == (step.name == "resume")
        return step.name not in ("look", "create")

    def make(self, step: Action, job: Job | None = None) -> None:
        """Make a step at the current time. `job` replaces the usual model of a new cron job."""
        step = step._replace(at_s=self.timeline.time(), ticks=1)
        self.log.append(step)
        match step.name:
            case "wait":
                self._wait(step)
            case "run_due":
                self._tick(step)
            case "reopen":
                self._reopen(step)
            case "close":
                self.scheduler.make(step)
            case "behave":
                event = f"from now on, {step.job!r} {step.behavior} when it runs"
                stories.add(text_of(step.at_s), event)
                self.scheduler.make(step)
            case name if name in ADDING:
                self._add_job(step, job)
            case _:
                self._change(step)

    def _wait(self, step: Action) -> None:
        now_s = step.at_s
        wanted_s = max(self._time_of(step.anchor, now_s) + step.seconds, now_s)
        if not now_s < wanted_s < portable_expressions.END_S:
            return
        for job in self.jobs.values():
            wanted_s = job.reachable(wanted_s)
        if self.parts.features.isolates:
            self._backlog += MOST_MISSED
        self._observe(wanted_s - now_s)

    def _time_of(self, anchor: str, now_s: float) -> float:
        known = {**self.judge.removed, **self.jobs}
        names = [name for name, job in known.items() if job.has_future]
        if anchor == "now" or not names:
            return now_s
        return known[among(anchor, names)].next_due(now_s) or now_s

    def _add_job(self, step: Action, job: Job | None) -> None:
        rejections: tuple[type[Exception], ...] = ()
        if not step.is_valid:
            rejections = (RejectionError, *(self.parts.rejections or ()))
            if self.parts.features.validates:
                depends_on("validates")
        elif step.name == "add":
            portable_expressions.note_features(step.expression, step.zone)
        else:
            if step.seconds not in _ORDINARY_S:
                rejections = (RejectionError,)
            if step.zone != "UTC":
                depends_on("zones")
        try:
            self._call(step, may_reject=bool(rejections))
        except rejections:
            stories.add(text_of(step.at_s), "that is rejected")
        else:
            self.jobs[step.job] = job or self._model_of(step)
            if not step.is_valid:
                self._rejections = rejections
        self._observe()

    def _model_of(self, step: Action) -> Job:
        features = self.parts.features
        if step.name == "add_interval":
            waits = self.parts.waits_one_interval
            return IntervalJob(int(step.seconds), features, step.at_s, waits=waits)
        if step.name == "add_once":
            return OneOffJob(step.due_s, features, step.at_s)
        if step.is_valid:
            return CronJob(step.expression, step.zone, features, step.at_s)
        is_impossible = invalid_expressions.is_impossible(step.expression)
        return InvalidJob(features, step.at_s, is_impossible=is_impossible)

    def _change(self, step: Action) -> None:
        """Make a call that adds no job, and apply its effect to the model."""
        self._call(step)
        if self.timeline.time() > step.at_s:  # the call has waited for a thread, which may have run
            self.judge.ignored = step.job
        match step.name:
            case "remove":
                self.judge.remove(step.job)
            case "pause" | "resume":  # runs that fall into a pause may be dropped or made up
                job = self.jobs[step.job]
                job.advance(self.timeline.time())
                job.is_paused = step.name == "pause"
                job.excuse()
                if self.parts.has_timers and isinstance(job, CronJob) and not job.is_paused:
                    job.rearm()
            case "restart":
                for job in self.jobs.values():
                    if self.parts.has_timers:  # new timers may go by the current minute
                        job.reopen(is_closed=True)
                    else:
                        job.restart()
        self._observe()

    def _reopen(self, step: Action) -> None:
        depends_on("persistent")
        stories.add(text_of(step.at_s), "reopen" if step.is_closed else "reopen without closing")
        self.scheduler.make(step)
        if self.timeline.time() > step.at_s:  # closing has waited for a thread
            self.judge.advance(self.timeline.time())
            for job in self.jobs.values():
                job.excuse()
            self._observe()
        for job in self.jobs.values():
            job.reopen(is_closed=step.is_closed)
        self._observe()

    def _tick(self, step: Action) -> None:
        """Tick, and compare the runs with the model. A tick that a job has ended is repeated."""
        now_s = step.at_s
        runs: collections.Counter[str] = collections.Counter()
        is_complete = False
        repeats = 0
        while not is_complete and repeats <= self._backlog + len(NAMES):
            try:
                runs.update(self._call(step, may_reject=bool(self._rejections)))
                is_complete = True
            except Exception as error:  # all that the model does not expect are raised again
                if not (is_job_error(error) or isinstance(error, self._rejections)):
                    raise
                repeats += 1
        if repeats and self.log.is_kept:
            ticks = repeats + 1 if is_complete else len(NAMES)
            self.log.operations[-1] = step._replace(ticks=ticks)
        if self.parts.has_timers:
            self._observe()
            return
        called = self.scheduler.take_runs()
        if self.timeline.time() > now_s and any(run.behavior is Behavior.FAILS for run in called):
            # The scheduler has waited before a retry, so the tick has no single time to judge by.
            for job in self.jobs.values():
                job.fail()
        if is_complete and not (runs or called):
            self._backlog = 0
        if called:
            stories.add(text_of(now_s), f"{shown([run.name for run in called])} have run")
        with self._judging():
            self.judge.tick(runs, called, is_complete=is_complete)

    def _call(self, step: Action, *, may_reject: bool = False) -> list[str]:
        """Call the scheduler, and add the call to the story."""
        when = text_of(self.timeline.time())
        line = f"{self.parts.names[step.name]}({', '.join(map(repr, _words_of(step)))})"
        try:
            result: list[str] = self.scheduler.make(step)
            if step.name == "run_due" and not self.scheduler.has_called:
                line += f" runs {shown(result) if result else 'nothing'}"
        except RejectionError as rejection:
            if may_reject:
                raise
            raise rejected(f"{step.name} rejects a valid call", line, rejection) from rejection
        finally:
            stories.add(when, line)
        return result

    def _observe(self, seconds: float = 0) -> None:
        """Let time pass, and judge the runs that have happened outside a tick."""
        end_s = self.timeline.time() + seconds
        try:
            self._pass(seconds)
        except BaseException:  # even a hang needs the time at which a script can show it
            self.log.append(Action("look", end_s))
            raise
        runs = self.scheduler.take_runs()
        for run in runs[-_MOST_SHOWN:]:
            stories.add(text_of(run.at_s), f"{run.name!r} runs")
        with self._judging():
            self.judge.between_ticks(runs, self.timeline.time())

    def _pass(self, seconds: float) -> None:
        while True:
            try:
                self.scheduler.wait(seconds)
            except self._rejections:
                seconds = 0
            except RejectionError as rejection:
                raise rejected("a valid job fails", "while waiting", rejection) from rejection
            else:
                return

    @contextlib.contextmanager
    def _judging(self) -> Iterator[None]:
        try:
            yield
        except WrongRunsError as wrong:
            violation = wrong.violation
            if isinstance(violation.owed, OwedRuns) and violation.owed.look_s is not None:
                self.log.append(Action("look", violation.owed.look_s))
            self.cleanup.close()  # the search for the cause needs timelines of its own
            if isinstance(wrong.job, CronJob):
                violation = blamed(self.parts, wrong.job.expression, violation)
            raise wrong.rule.broken(violation) from None


def _words_of(step: Action) -> list[object]:
    """Return the arguments of a call as its story shows them."""
    match TABLE[step.name].timing:
        case "expression" if step.zone != "UTC":
            return [step.job, step.expression, step.zone]
        case "expression":
            return [step.job, step.expression]
        case "interval":
            return [step.job, step.seconds]
        case "due":
            return [step.job, text_of(step.due_s, step.zone)]
    return [step.job] if step.job else []
