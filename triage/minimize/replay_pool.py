"""Tries candidates by replaying each of them, for engines without a faster way."""

from __future__ import annotations

import itertools
import pathlib
import select
from collections.abc import Callable, Iterator

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.harness.workers.protocol.batches import WantedFailure
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.minimize.pool import MAX_OTHERS, ExecutionMode
from fuzzfarm.triage.minimize.search import TimeIsUp, shortlex

POLL_S = 0.02


class ReplayPool:
    """A judge that replays `parallel` candidates at a time. Close it at the end."""

    def __init__(
        self, job: Job, folder: pathlib.Path, parallel: int, clock: Callable[[], float]
    ) -> None:
        self._replayers = [replayer_for(job, folder / str(number)) for number in range(parallel)]
        self._own = job.selected.subject.instrument
        self._clock = clock
        self.way = ExecutionMode(WantedFailure(), apart=True)
        self.until_s = float("inf")
        """The time on the clock at which `find` gives up."""
        self.executions = 0
        self.others: dict[str, bytes] = {}
        """The smallest input of each other crash that a candidate has shown."""

    def start(self) -> None:
        """Prepare a process for the first candidate."""
        self._replayers[0].prepare()

    def find(self, cases: Iterator[bytes], wanted: bool) -> int | None:
        """Return the index of the first case whose verdict is `wanted`; None if there is none."""
        first = 0
        while group := list(itertools.islice(cases, len(self._replayers))):
            pairs = list(zip(self._replayers, group, strict=False))
            for replayer, case in pairs:
                replayer.submit(case)
            verdicts = [self._shows_crash(self._wait(replayer), case) for replayer, case in pairs]
            if wanted in verdicts:
                return first + verdicts.index(wanted)
            first += len(group)
        return None

    def close(self) -> None:
        """Stop all processes."""
        for replayer in self._replayers:
            replayer.close()

    def _wait(self, replayer: Replayer) -> ReplayOutcome:
        while self._clock() < self.until_s:
            if (outcome := replayer.poll()) is not None:
                return outcome
            select.select(replayer.fds, [], [], POLL_S)
        self.close()
        raise TimeIsUp

    def _shows_crash(self, outcome: ReplayOutcome, case: bytes) -> bool:
        """Return whether a candidate failed as wanted, and remember it if it failed otherwise."""
        if outcome.refused is not None:
            raise FarmError(outcome.refused)
        self.executions += 1
        want = self.way.want
        name = "" if outcome.failure is None else want.name_of(outcome.failure, self._own)
        has_room = name in self.others or len(self.others) < MAX_OTHERS
        if name and name != want.fingerprint and has_room:
            self.others[name] = min(case, self.others.get(name, case), key=shortlex)
        return name == want.fingerprint
