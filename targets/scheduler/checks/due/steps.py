"""The steps of a test case for a scheduler. They observe only the runs, and so repair nothing."""

from __future__ import annotations

import collections
import contextlib
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.kit.operations import Log, Operation
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.due.crash_keys import blamed, rejected
from fuzzfarm.targets.scheduler.checks.due.failing_jobs import is_job_error
from fuzzfarm.targets.scheduler.checks.due.intervals import IntervalJob
from fuzzfarm.targets.scheduler.checks.due.judging import Judge, WrongRunsError
from fuzzfarm.targets.scheduler.checks.due.model import (
    MOST_MISSED,
    CronJob,
    InvalidJob,
    Job,
    OneOffJob,
)
from fuzzfarm.targets.scheduler.checks.due.timelines import timeline_of
from fuzzfarm.targets.scheduler.inputs import invalid_expressions, portable_expressions
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.interface import Behavior, Parts
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.rules import depends_on

When = tuple[str, float]
"""The time of a step: the seconds after `now`, or after the next due time of the named job."""

NAMES: Final = ("a", "b", "c", "d", "e")
_MOST_SHOWN: Final = 3
"""The number of runs in one wait that a story shows."""


def among(name: str, names: list[str]) -> str:
    """Return a name if the list has it, and otherwise the first of the list."""
    return name if name in names else names[0]


class Steps:
    """The steps of a machine or of a probe. Each acts on both the subject and the model."""

    parts: Parts

    def __init__(self, parts: Parts | None = None, log: Log | None = None) -> None:
        super().__init__()
        self.parts = parts or self.parts
        self.log = log or Log()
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
                self.close()

    def close(self) -> None:
        """Close the scheduler, unless it is closed."""
        self.log.add("close", self.timeline.time())
        self.scheduler.close()

    @property
    def present(self) -> list[str]:
        """The jobs that the scheduler surely has, so that it is valid to remove or pause them."""
        return [name for name, job in self.jobs.items() if job.is_present]

    def create(self, begin_s: float) -> None:
        """Create the scheduler at this time."""
        assert self.parts.scheduler is not None
        timeline = timeline_of(self.parts, begin_s, has_failures=True)
        self.timeline = self.cleanup.enter_context(timeline)
        self.log.add("create", begin_s)
        self.scheduler = self.parts.scheduler(self.timeline)

    def wait(self, when: When) -> None:
        """Advance the clock."""
        anchor, delay_s = when
        self.log.add("wait", anchor, delay_s)
        now_s = self.timeline.time()
        wanted_s = max(self._time_of(anchor, now_s) + delay_s, now_s)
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

    def add_job(self, name: str, expression: str, zone: str, job: Job | None = None) -> None:
        """Add a cron job. `job` replaces the usual model."""
        now_s = self.timeline.time()
        portable_expressions.note_features(expression, zone)
        self.log.add("add", now_s, name, expression, zone)
        words: tuple[str, ...] = (name, expression)
        if zone != "UTC":
            words += (zone,)
        self._call("add", words, name, expression, moment_of(now_s), zone)
        self.jobs[name] = job or CronJob(expression, zone, self.parts.features, now_s)
        self._observe()

    def add_interval(self, name: str, interval_s: int) -> None:
        """Add a job with an interval."""
        now_s = self.timeline.time()
        self.log.add("add_interval", now_s, name, interval_s)
        try:
            words = (name, interval_s)
            self._call("add_interval", words, *words, is_valid=is_ordinary(interval_s))
        except RejectionError:
            stories.add(text_of(now_s), "that is rejected")
        else:
            waits = self.parts.waits_one_interval
            self.jobs[name] = IntervalJob(interval_s, self.parts.features, now_s, waits=waits)
        self._observe()

    def add_once(self, name: str, delay_s: int, zone: str) -> None:
        """Add a job that is due some whole seconds from now."""
        now_s = self.timeline.time()
        due_s = due_time(now_s, delay_s)
        if zone != "UTC":
            depends_on("zones")
        self.log.add("add_once", now_s, name, delay_s, zone)
        try:
            words = (name, text_of(due_s, zone))
            self._call(
                "add_once", words, name, moment_of(due_s, zone), is_valid=is_ordinary(delay_s)
            )
        except RejectionError:
            stories.add(text_of(now_s), "that is rejected")
        else:
            self.jobs[name] = OneOffJob(due_s, self.parts.features, now_s)
        self._observe()

    def add_invalid(
        self, name: str, expression: str, zone: str = "UTC", job: Job | None = None
    ) -> None:
        """Add a job whose expression the scheduler may reject, now or later."""
        now_s = self.timeline.time()
        rejections: tuple[type[Exception], ...] = (RejectionError, *(self.parts.rejections or ()))
        if self.parts.features.validates:
            depends_on("validates")
        self.log.add("add_invalid", now_s, name, expression, zone)
        try:
            now = moment_of(now_s)
            self._call("add", (name, expression), name, expression, now, zone, is_valid=False)
        except rejections:
            stories.add(text_of(now_s), "that is rejected")
        else:
            is_impossible = invalid_expressions.is_impossible(expression)
            self.jobs[name] = job or InvalidJob(
                self.parts.features, now_s, is_impossible=is_impossible
            )
            self._rejections = rejections
        self._observe()

    def remove_job(self, name: str) -> None:
        """Remove a job."""
        self._change("remove", name)
        self.judge.remove(name)
        self._observe()

    def toggle_job(self, name: str) -> None:
        """Pause or resume a job. Runs that fall into a pause may be dropped or made up."""
        job = self.jobs[name]
        if job.is_paused:
            self._change("resume", name, moment_of(self.timeline.time()))
        else:
            self._change("pause", name)
        job.advance(self.timeline.time())
        job.is_paused = not job.is_paused
        job.excuse()
        if self.parts.has_timers and isinstance(job, CronJob) and not job.is_paused:
            job.rearm()
        self._observe()

    def _change(self, operation: str, name: str, *more: object) -> None:
        began_s = self.timeline.time()
        self.log.add(operation, began_s, name)
        self._call(operation, (name,), name, *more)
        if self.timeline.time() > began_s:  # the call has waited for a thread, which may have run
            self.judge.ignored = name

    def set_behavior(self, name: str, behavior: Behavior) -> None:
        """Let the callback of a job fail from now on, or remove its job at the next run."""
        self.log.add("behave", self.timeline.time(), name, behavior)
        stories.add(text_of(self.timeline.time()), f"from now on, {name!r} {behavior} when it runs")
        self.scheduler.set_behavior(name, behavior)

    def restart_now(self) -> None:
        """Call `restart`. Pending runs must survive if the scheduler makes up for missed ones."""
        now_s = self.timeline.time()
        self.log.add("restart", now_s)
        self._call("restart", (), moment_of(now_s))
        for job in self.jobs.values():
            if self.parts.has_timers:  # new timers may go by the current minute
                job.reopen(is_closed=True)
            else:
                job.restart()
        self._observe()

    def reopen_now(self, is_closed: bool) -> None:
        """Replace the scheduler with a new one on its files, with or without closing it."""
        began_s = self.timeline.time()
        depends_on("persistent")
        self.log.add("reopen", began_s, is_closed)
        stories.add(text_of(began_s), "reopen" if is_closed else "reopen without closing")
        self.scheduler.reopen(is_closed=is_closed)
        if self.timeline.time() > began_s:  # closing has waited for a thread
            self.judge.advance(self.timeline.time())
            for job in self.jobs.values():
                job.excuse()
            self._observe()
        for job in self.jobs.values():
            job.reopen(is_closed=is_closed)
        self._observe()

    def run_due(self) -> None:
        """Tick, and compare the runs with the model. A tick that a job has ended is repeated."""
        if "run_due" not in self.parts.names:
            return
        now_s = self.timeline.time()
        self.log.add("run_due", now_s)
        runs: collections.Counter[str] = collections.Counter()
        is_complete = False
        repeats = 0
        while not is_complete and repeats <= self._backlog + len(NAMES):
            try:
                runs.update(self._call("run_due", (), moment_of(now_s)))
                is_complete = True
            except Exception as error:  # all that the model does not expect are raised again
                if not self._is_expected(error):
                    raise
                repeats += 1
        if repeats and self.log.is_kept:
            ticks = repeats + 1 if is_complete else len(NAMES)
            self.log.operations[-1] = Operation("run_due", (now_s, ticks))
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

    def _is_expected(self, error: Exception) -> bool:
        return is_job_error(error) or isinstance(error, self._rejections)

    def _call(
        self, operation: str, words: tuple[object, ...], *arguments: object, is_valid: bool = True
    ) -> Any:
        """Call the scheduler, and add the call to the story."""
        when = text_of(self.timeline.time())
        line = f"{self.parts.names[operation]}({', '.join(map(repr, words))})"
        method: Callable[..., Any] = getattr(self.scheduler, operation)
        try:
            result = method(*arguments)
            if operation == "run_due" and not self.scheduler.has_called:
                line += f" runs {shown(result) if result else 'nothing'}"
        except RejectionError as rejection:
            if not is_valid or (operation == "run_due" and self._is_expected(rejection)):
                raise
            raise rejected(f"{operation} rejects a valid call", line, rejection) from rejection
        finally:
            stories.add(when, line)
        return result

    def _observe(self, seconds: float = 0) -> None:
        """Let time pass, and judge the runs that have happened outside a tick."""
        end_s = self.timeline.time() + seconds
        try:
            self._pass(seconds)
        except BaseException:  # even a hang needs the time at which a script can show it
            self.log.add("look", end_s)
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
            if wrong.look_s is not None:
                self.log.add("look", wrong.look_s)
            self.cleanup.close()  # the search for the cause needs timelines of its own
            violation = wrong.violation
            if isinstance(wrong.job, CronJob):
                violation = blamed(self.parts, wrong.job.expression, violation)
            raise wrong.rule.broken(violation) from None


def is_ordinary(length_s: int) -> bool:
    """Return whether every scheduler must take an interval or a delay. It may limit others."""
    return length_s in range(60, 3601, 60)


def due_time(now_s: float, delay_s: int) -> float:
    """Return the due time of a one-off job. It is a whole second, which any scheduler can keep."""
    return float(int(now_s) + delay_s)
