"""The state machine for a scheduler. It observes only the runs, so it cannot repair the subject."""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Callable
from typing import Any, ClassVar, Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Log
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import Timeline
from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.checks.due.crash_keys import Verdict, blamed, rejected
from fuzzfarm.targets.scheduler.checks.due.model import ModelJob
from fuzzfarm.targets.scheduler.inputs import portable_expressions
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.interface import Parts
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.results import RejectionError

When = tuple[str, float]
"""The time of a step: the seconds after `now`, or after the next due time of the named job."""

NAMES: Final = ("a", "b", "c")
_NAME: Final = st.sampled_from(NAMES)
_WHEN: Final = st.tuples(st.sampled_from(("now", *NAMES)), portable_expressions.DELAYS)
_MOSTLY_NOW: Final = st.just(("now", 0)) | _WHEN


class Runs(RuleBasedStateMachine):
    """A machine that changes jobs and ticks. Time may pass before each step."""

    parts: ClassVar[Parts]

    def __init__(self) -> None:
        super().__init__()
        self.log = Log()
        self.jobs: dict[str, ModelJob] = {}
        self.removed: dict[str, ModelJob] = {}
        self.cleanup = contextlib.ExitStack()
        self.timeline = Timeline()
        self.scheduler: Any = None

    def teardown(self) -> None:
        """Give the real clock back."""
        self.cleanup.close()

    @initialize(data=st.data())
    def start(self, data: st.DataObject) -> None:
        """Create a scheduler, and add the first jobs."""
        begin_s = portable_expressions.seconds_of(
            data.draw(portable_expressions.starts(self.parts.features))
        )
        self.create(begin_s)
        first = data.draw(
            st.lists(portable_expressions.jobs(self.parts.features), max_size=len(NAMES))
        )
        for name, job in zip(NAMES, first, strict=False):
            self.add_job(name, *job)

    @rule(when=_WHEN)
    def tick(self, when: When) -> None:
        """Run what is due."""
        self.wait(when)
        self.run_due()

    @rule(name=_NAME)
    def tick_on_time(self, name: str) -> None:
        """Run what is due at the next due time of a job."""
        self.wait((name, 0))
        self.run_due()

    @precondition(lambda self: len(self.jobs) < len(NAMES))
    @rule(when=_MOSTLY_NOW, name=_NAME, data=st.data())
    def add(self, when: When, name: str, data: st.DataObject) -> None:
        """Add a job, perhaps with the name of one that was removed."""
        self.wait(when)
        name = _among(name, [it for it in NAMES if it not in self.jobs])
        self.add_job(name, *data.draw(portable_expressions.jobs(self.parts.features)))

    @precondition(lambda self: self.jobs)
    @rule(when=_MOSTLY_NOW, name=_NAME)
    def remove(self, when: When, name: str) -> None:
        """Remove a job."""
        self.wait(when)
        self.remove_job(_among(name, list(self.jobs)))

    def create(self, begin_s: float) -> None:
        """Create the scheduler at this time."""
        assert self.parts.scheduler is not None
        timeline = Timeline(begin_s=begin_s, is_asynchronous=self.parts.is_asynchronous)
        self.timeline = self.cleanup.enter_context(timeline)
        self.log.add("create", begin_s)
        self.scheduler = self.parts.scheduler(timeline)

    def wait(self, when: When) -> None:
        """Advance the clock."""
        anchor, delay_s = when
        self.log.add("wait", anchor, delay_s)
        now_s = base_s = self.timeline.time()
        known = {**self.removed, **self.jobs}
        if anchor != "now" and known:
            job = known[_among(anchor, list(known))]
            job.until_s = now_s  # a removed job has not followed the clock
            base_s = next(job.upcoming()).at_s
        wanted_s = max(base_s + delay_s, now_s)
        if not now_s < wanted_s < portable_expressions.END_S:
            return
        for job in self.jobs.values():
            wanted_s = job.reachable(wanted_s)
        self.timeline.wait(wanted_s - now_s)
        for job in self.jobs.values():
            job.advance(wanted_s)

    def add_job(self, name: str, expression: str, zone: str) -> None:
        """Add a job to both the subject and the model."""
        features, now_s = self.parts.features, self.timeline.time()
        portable_expressions.note_features(expression, zone)
        now = moment_of(now_s)
        self.call(
            "add", lambda: self.scheduler.add(name, expression, now, zone), name, expression, zone
        )
        self.jobs[name] = ModelJob(expression, zone, features, now_s)

    def remove_job(self, name: str) -> None:
        """Remove a job from both the subject and the model."""
        self.call("remove", lambda: self.scheduler.remove(name), name)
        self.removed[name] = self.jobs.pop(name)

    def toggle_job(self, name: str) -> None:
        """Pause or resume a job. Runs that fall into a pause may be dropped or made up."""
        job, now = self.jobs[name], moment_of(self.timeline.time())
        if job.is_paused:
            self.call("resume", lambda: self.scheduler.resume(name, now), name)
        else:
            self.call("pause", lambda: self.scheduler.pause(name), name)
        job.is_paused = not job.is_paused
        job.excuse()

    def restart_now(self) -> None:
        """Restart the scheduler. Pending runs must survive if it declares that it makes them up."""
        now = moment_of(self.timeline.time())
        self.call("restart", lambda: self.scheduler.restart(now))
        if self.parts.features.missed not in ("once", "all"):
            for job in self.jobs.values():
                job.excuse()

    def call(self, method: str, action: Callable[[], Any], *arguments: str) -> Any:
        """Make a valid call, and add it to the story."""
        self.log.add(method, self.timeline.time(), *arguments)
        words = ", ".join(repr(argument) for argument in arguments if argument != "UTC")
        when, line = text_of(self.timeline.time()), f"{self.parts.names[method]}({words})"
        try:
            result = action()
            if method == "run_due":
                line += f" runs {shown(result) if result else 'nothing'}"
        except RejectionError as rejection:
            raise rejected(f"{method} rejects a valid call", line, rejection) from rejection
        finally:
            stories.add(when, line)
        return result

    def run_due(self) -> None:
        """Tick, and compare the number of each job's runs with the model."""
        now = moment_of(self.timeline.time())
        runs = collections.Counter(self.call("run_due", lambda: list(self.scheduler.run_due(now))))
        for name in runs:
            with rules.INACTIVE:
                if name not in self.jobs:
                    kind = "a removed" if name in self.removed else "an unknown"
                    raise Violation(f"due: {kind} job runs", repr(name), facts=Verdict(name))
                if self.jobs[name].is_paused:
                    raise Violation("due: a paused job runs", repr(name), facts=Verdict(name))
        for name, job in self.jobs.items():
            if job.is_paused:
                continue
            with rules.LATE_TICKS if job.is_late else rules.RUNS:
                if violation := _judged(name, job, runs[name]):
                    self.cleanup.close()  # the search for the cause needs timelines of its own
                    raise blamed(self.parts, job.expression, violation)
            job.settle(runs[name])


class Pauses(Runs):
    """The rule for a scheduler that is `Pausing`."""

    @precondition(lambda self: self.jobs)
    @rule(when=_MOSTLY_NOW, name=_NAME)
    def pause_or_resume(self, when: When, name: str) -> None:
        """Pause or resume a job."""
        self.wait(when)
        self.toggle_job(_among(name, list(self.jobs)))


class Restarts(Runs):
    """The rule for a scheduler that is `Restarting`."""

    @rule(when=_MOSTLY_NOW)
    def restart(self, when: When) -> None:
        """Restart the scheduler."""
        self.wait(when)
        self.restart_now()


def _among(name: str, names: list[str]) -> str:
    return name if name in names else names[0]


def _judged(name: str, job: ModelJob, runs: int) -> Violation | None:
    """Return the violation if a job must not run this often at the current time."""
    fewest, most = job.bounds()
    if fewest <= runs <= most:
        return None
    policy = f' (missed = "{job.features.missed}")' if job.features.missed else ""
    if runs < fewest:
        summary = "due: a job that is due does not run"
        required = [slot.at_s for slot in job.pending if slot.is_required]
        fact = f"was due at {text_of(required[0])}" if required else "has missed runs left"
        expected = "a run"
    else:
        summary = "due: a job runs although no run is due"
        fact = f"is next due at {text_of(next(job.upcoming()).at_s)}"
        expected = f"at most {_runs(most)}" if most else _runs(0)
    detail, verdict = f"{name!r} {fact}{policy}", Verdict(name, fewest, most)
    return Violation(summary, detail, expected=expected, actual=_runs(runs), facts=verdict)


def _runs(count: int) -> str:
    return {0: "no run", 1: "1 run"}.get(count, f"{count} runs")
