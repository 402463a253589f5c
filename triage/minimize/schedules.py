"""Minimizes the fault schedule of a cluster by repeated trials, several at a time."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import select
from typing import Final

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.harness.workers.protocol.batches import WantedFailure
from fuzzfarm.targets.frontends.cluster.describing import entry_of
from fuzzfarm.targets.frontends.cluster.replaying import trials_at_once
from fuzzfarm.targets.frontends.cluster.schedules import Schedule, read
from fuzzfarm.targets.frontends.cluster.shrinking import MEASURED, Shrinker
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.triage.minimize.jobs import (
    MinimizeOptions,
    MinimizeProgress,
    MinimizeResult,
    OtherCrash,
    Reporter,
)

POLL_S: Final = 0.1


def minimize_schedule(
    job: Job,
    data: bytes,
    folder: pathlib.Path,
    fingerprint: str,
    options: MinimizeOptions,
    report: Reporter,
) -> MinimizeResult:
    """Find the smallest schedule that fails with `fingerprint`, as `minimize_job` does for bytes.

    The time limit applies once the failure has occurred, so that bad luck cannot look like a fix.
    """
    settings = entry_of(job.selected.subject)
    assert settings is not None, "only a cluster has schedules"
    with contextlib.ExitStack() as stack:
        replayers = [
            stack.enter_context(contextlib.closing(replayer_for(job, folder / str(number))))
            for number in range(min(trials_at_once(settings), options.parallel))
        ]
        return _Work(data, fingerprint, options, replayers).run(report)


class _Work:
    """One minimization, with the schedule that each busy replayer is trying."""

    def __init__(
        self, data: bytes, fingerprint: str, options: MinimizeOptions, replayers: list[Replayer]
    ) -> None:
        self._data, self._fingerprint, self._options = data, fingerprint, options
        self._replayers = replayers
        self._shrinker = Shrinker[Failure](read(data))
        self._running: dict[Replayer, Schedule] = {}
        self._others: dict[str, OtherCrash] = {}
        self._began_s = options.clock()
        self._trials = 0
        self._refusal = ""

    def run(self, report: Reporter) -> MinimizeResult:
        complete = interrupted = False
        try:
            complete = self._shrink(report)
        except KeyboardInterrupt:
            if not self._shrinker.best()[1].failed:
                raise
            interrupted = True
        best, tally = self._shrinker.best()
        if not tally.failed and tally.tries < MEASURED:
            raise MissingError(self._refusal)
        return MinimizeResult(
            data=str(best).encode() if tally.failed else self._data,
            original_bytes=len(self._data),
            fingerprint=self._fingerprint,
            failure=tally.failure,
            failed=tally.failed,
            tries=tally.tries,
            complete=complete and tally.failed > 0,
            executions=self._trials,
            seconds=self._passed_s(),
            others=tuple(self._others.values()),
            interrupted=interrupted,
        )

    def _passed_s(self) -> float:
        return self._options.clock() - self._began_s

    def _shrink(self, report: Reporter) -> bool:
        """Run trials until none is left, or return False at the time limit."""
        while self._passed_s() < self._options.seconds or not self._shrinker.best()[1].failed:
            for replayer in (it for it in self._replayers if it not in self._running):
                if schedule := self._shrinker.next([*self._running.values()]):
                    replayer.submit(str(schedule).encode())
                    self._running[replayer] = schedule
            if not self._running:
                return True
            select.select([fd for it in self._running for fd in it.fds], [], [], POLL_S)
            for replayer in list(self._running):
                if (outcome := replayer.poll()) is not None:
                    self._take(self._running.pop(replayer), outcome)
                    best = str(self._shrinker.best()[0]).encode()
                    report(MinimizeProgress(best, self._trials, self._passed_s()))
        return False

    def _take(self, schedule: Schedule, outcome: ReplayOutcome) -> None:
        if outcome.refused is not None and outcome.exit_code != MissingError.exit_code:
            raise FarmError(outcome.refused)
        self._trials += 1
        self._refusal = outcome.refused or self._refusal
        failure = outcome.failure
        fingerprint = failure and WantedFailure(splits=self._options.splits).name_of(failure, ())
        if failure and fingerprint and fingerprint != self._fingerprint:
            data = str(dataclasses.replace(schedule, expected="")).encode()
            self._others.setdefault(fingerprint, OtherCrash(data, fingerprint, failure))
            failure = None
        self._shrinker.record(schedule, failure, is_decided=outcome.refused is None)
