"""Replays inputs in fresh processes. A minimized input counts only if it fails in one."""

from __future__ import annotations

import pathlib
from collections.abc import Callable, Sequence

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.harness.workers.protocol.outlines import Outline


class CleanReplayers:
    """The fresh-process replayers of one job, which can run in parallel. Close it after use."""

    def __init__(self, job: Job, folder: pathlib.Path) -> None:
        self._job = job
        self._folder = folder
        self._replayers: list[Replayer] = []

    def run(self, data: bytes) -> ReplayOutcome:
        """Run `data` once and return the outcome; raise FarmError if it cannot be run."""
        return self._replayer(0).run(data)

    def outline(self, data: bytes, spare: bool) -> Outline:
        """Run a test case once and return its steps or lists; with `spare`, alternative steps
        too."""
        return self._replayer(0).outline(data, spare=spare)

    def repeat(
        self, data: bytes, times: int, at_once: int, stop: Callable[[], bool]
    ) -> Sequence[ReplayOutcome]:
        """Run `data` `times` times and return the outcomes.

        After the first group of `at_once` replays, `stop` can end the series early.
        """
        outcomes: list[ReplayOutcome] = []
        while len(outcomes) < times and not (outcomes and stop()):
            group = [self._replayer(slot) for slot in range(min(at_once, times - len(outcomes)))]
            for replayer in group:
                replayer.submit(data)
            outcomes += [replayer.wait() for replayer in group]
        return outcomes

    def close(self) -> None:
        """Stop all processes."""
        for replayer in self._replayers:
            replayer.close()
        self._replayers.clear()

    def _replayer(self, slot: int) -> Replayer:
        while len(self._replayers) <= slot:
            folder = self._folder / f"replayer-{len(self._replayers)}"
            self._replayers.append(replayer_for(self._job, folder))
        return self._replayers[slot]
