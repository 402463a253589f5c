"""Compares the runs of a scheduler's jobs with their models."""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.checks.due.model import EARLY_S, CronJob, InvalidJob, Job
from fuzzfarm.targets.scheduler.inputs.portable_expressions import text_of
from fuzzfarm.targets.scheduler.interface import Behavior, Run
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Owed
from fuzzfarm.targets.toolkit.rules import Rule, depends_on

_MARGIN_S: Final = 0.5
"""A script counts the runs this much later, because it would race with a timer of the same time."""


@dataclasses.dataclass(frozen=True)
class OwedRuns(Owed):
    """The number of a job's runs at the last tick, or else from `since_s` until `look_s`."""

    job: str
    fewest: int
    most: int | None
    look_s: float | None = None
    since_s: float | None = None
    """The time before which a correct scheduler may have other runs than this one, if any."""

    def answer(self) -> str:
        """Return the bounds in words."""
        if self.most is None or 0 < self.fewest < self.most:
            words = "a run" if self.fewest == 1 else f"at least {self.fewest} runs"
        else:
            words = {0: "no run", 1: "one run"}.get(self.most, f"{self.most} runs")
            if self.fewest < self.most:
                words = f"at most {words}"
        if self.since_s is not None:
            return f"{words} of {self.job!r} since {text_of(self.since_s)}"
        return f"{words} of {self.job!r}{'' if self.look_s is None else ' by then'}"


class WrongRunsError(Exception):
    """A job has run too often or too rarely. The violation has `OwedRuns`."""

    def __init__(self, rule: Rule, violation: Violation, job: Job | None) -> None:
        super().__init__(violation)
        self.rule = rule
        self.violation = violation
        self.job = job


class Judge:
    """The jobs of one scheduler. Its methods raise WrongRunsError."""

    def __init__(self, has_timers: bool) -> None:
        self._has_timers = has_timers
        self.jobs: dict[str, Job] = {}
        self.removed: dict[str, Job] = {}
        self.ignored = ""
        """The job whose next batch of runs gets no verdict."""
        self._totals: collections.Counter[str] = collections.Counter()
        self._last_run_s: dict[str, float] = {}
        self._now_s = math.inf
        """The time up to which all runs are judged."""

    def remove(self, name: str) -> None:
        """Record that a job is removed."""
        self.removed[name] = self.jobs.pop(name)

    def advance(self, now_s: float) -> None:
        """Move all jobs to a later time."""
        self._now_s = now_s
        for job in self.jobs.values():
            job.advance(now_s)

    def tick(self, named: Mapping[str, int], called: Sequence[Run], *, is_complete: bool) -> None:
        """Judge the runs of a tick, which has returned their names or called their callbacks."""
        runs = collections.Counter(run.name for run in called) or collections.Counter(named)
        for name in runs:
            self._require_active(OwedRuns(name, 0, 0))
        for run in called:
            if run.behavior is Behavior.FAILS:
                self.jobs[run.name].fail()
        for name, job in self.jobs.items():
            if job.is_paused or not job.is_judged:
                continue
            if not is_complete:
                _hold_up(job)
            rule = _rule_of(job, is_late=job.is_late)
            rule.count()
            fewest, most = job.bounds()
            if not fewest <= runs[name] <= most:
                violation = _wrong_count(job, runs[name], OwedRuns(name, fewest, most))
                raise WrongRunsError(rule, violation, job)
            if is_complete or runs[name]:  # otherwise the scheduler may not have looked at the job
                job.settle(runs[name])
        self._totals.update(runs)
        for run in called:
            if run.behavior is Behavior.REMOVES_ITSELF:
                self.remove(run.name)

    def between_ticks(self, runs: Sequence[Run], now_s: float) -> None:
        """Judge the runs that timers have made up to a time, or that a call has made at once."""
        ignored = self.ignored
        self.ignored = ""
        for run in runs:
            if run.name != ignored:
                self._judge(run)
            self._totals[run.name] += 1
            self._last_run_s[run.name] = run.at_s
        if self._has_timers:
            for name in self.jobs:
                self._require_punctual(name, now_s)
        self.advance(now_s)

    def _judge(self, run: Run) -> None:
        name = run.name
        at_s = run.at_s
        # A late run may be one that a fix makes before the job is removed or paused.
        if self._last_run_s.get(name, -math.inf) <= self._now_s < at_s:
            self._require_active(OwedRuns(name, 0, 0, at_s + _MARGIN_S, self._now_s))
        else:
            self._require_active(OwedRuns(name, 0, self._totals[name], at_s + _MARGIN_S))
        job = self.jobs[name]
        if self._has_timers:
            self._require_punctual(name, at_s)
        job.advance(at_s)
        if job.is_judged and not self._takes(job, at_s):
            raise self._unexpected(name, job, at_s)
        if run.behavior is Behavior.FAILS:
            job.fail()
        elif run.behavior is Behavior.REMOVES_ITSELF:
            self.remove(name)

    def _unexpected(self, name: str, job: Job, at_s: float) -> WrongRunsError:
        """Return the error for a run that no due time allows, or no longer does."""
        next_s = job.next_due(at_s) or math.inf
        look_s = min(at_s + _MARGIN_S, (at_s + next_s) / 2)
        owed = OwedRuns(name, 0, self._totals[name], look_s)
        dropped = job.dropped
        if dropped is not None:  # a fix may make that run in time, which adds to the total
            times_s = job.last_runs(at_s)
            owed = OwedRuns(name, 0, len(times_s), look_s, min(times_s, default=at_s) - EARLY_S)
        actual = f"a run at {text_of(at_s)}"
        extra = _extra(job, owed, "no run", actual)
        if dropped is None or dropped.used_s < at_s or at_s - dropped.deadline_s >= next_s - at_s:
            return WrongRunsError(_rule_of(job), extra, job)
        late = Violation(
            f"{job.kind} runs too late",
            f"{name!r} could run from {text_of(dropped.due_s)}",
            check="due",
            key=extra.oracle,
            expected=f"a run within {job.features.grace:g} s, or none",
            actual=actual,
            owed=owed,
        )
        return WrongRunsError(rules.TIMERS, late, job)

    def _takes(self, job: Job, at_s: float) -> bool:
        if self._has_timers:
            return job.take_run(at_s)
        _, most = job.bounds()
        if most == 0:
            return False
        job.settle(1)
        return True

    def _require_active(self, owed: OwedRuns) -> None:
        name = owed.job
        rules.INACTIVE.count()
        if name in self.jobs and not self.jobs[name].is_paused:
            return
        if name in self.jobs:
            kind = "a paused"
        elif name in self.removed:
            kind = "a removed"
        else:
            kind = "an unknown"
        violation = Violation(f"{kind} job runs", repr(name), check="due", owed=owed)
        raise WrongRunsError(rules.INACTIVE, violation, None)

    def _require_punctual(self, name: str, now_s: float) -> None:
        job = self.jobs[name]
        if job.is_paused or not job.is_judged:
            return
        rules.TIMERS.count()
        job.advance(now_s)
        due_s = job.overdue(now_s)
        if due_s is None:
            return
        grace_s = job.features.grace
        look_s = max(due_s, job.excused_s) + grace_s + _MARGIN_S
        owed = OwedRuns(name, self._totals[name] + 1, None, look_s)
        if isinstance(job, CronJob) and self._totals[name]:  # a fix may drop the optional runs
            owed = OwedRuns(name, 1, None, look_s, due_s - EARLY_S)
        violation = Violation(
            f"{job.kind} that is due does not run",
            f"{name!r} was due at {text_of(due_s)}",
            expected=f"a run within {grace_s:g} s",
            actual="no run",
            check="due",
            owed=owed,
        )
        raise WrongRunsError(rules.TIMERS, violation, job)


def _hold_up(job: Job) -> None:
    """Record that an exception ends every tick, as it does if a job that fails stays due."""
    if job.features.isolates:
        depends_on("isolates")
    else:
        job.excuse()


def _rule_of(job: Job, *, is_late: bool = False) -> Rule:
    if isinstance(job, InvalidJob):
        return rules.IMPOSSIBLE
    return rules.LATE_TICKS if is_late else rules.RUNS


def _wrong_count(job: Job, runs: int, owed: OwedRuns) -> Violation:
    if runs >= owed.fewest:
        expected = f"at most {_runs(owed.most)}" if owed.most else _runs(0)
        return _extra(job, owed, expected, _runs(runs))
    due_s = job.missed_due()
    fact = "has missed runs left"
    if due_s is not None:
        fact = f"was due at {text_of(due_s)}"
    return Violation(
        f"{job.kind} that is due does not run",
        f"{owed.job!r} {fact}{_policy(job)}",
        expected="a run",
        actual=_runs(runs),
        check="due",
        owed=owed,
    )


def _extra(job: Job, owed: OwedRuns, expected: str, actual: str) -> Violation:
    next_s = job.next_due(job.until_s)
    fact = "has no due time left"
    if next_s is not None:
        fact = f"is next due at {text_of(next_s)}"
    return Violation(
        f"{job.kind} runs although no run is due",
        f"{owed.job!r} {fact}{_policy(job)}",
        expected=expected,
        actual=actual,
        check="due",
        owed=owed,
    )


def _policy(job: Job) -> str:
    missed = job.features.missed
    return f' (missed = "{missed}")' if missed else ""


def _runs(count: int) -> str:
    return {0: "no run", 1: "1 run"}.get(count, f"{count} runs")
