"""Clean processes for one job: the only thing that makes a reduction's result count."""

from __future__ import annotations

import pathlib
from collections.abc import Callable, Sequence

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Outcome, Replayer
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.harness.protocol.outlines import Outline


class Clean:
    """Replays inputs of one job, several at once. Close it at the end."""

    def __init__(self, job: Job, folder: pathlib.Path) -> None:
        self._job = job
        self._folder = folder
        self._replayers: list[Replayer] = []

    def run(self, data: bytes) -> Outcome:
        """How one execution of `data` ends; FarmError when it cannot take place."""
        return self._replayer(0).run(data)

    def outline(self, data: bytes, spare: bool) -> Outline:
        """The steps or lists of a test case, as one execution shows them; spare steps if asked."""
        return self._replayer(0).outline(data, spare=spare)

    def repeat(
        self, data: bytes, times: int, at_once: int, stop: Callable[[], bool]
    ) -> Sequence[Outcome]:
        """The outcomes of so many executions, fewer when it is time to stop, one at least."""
        outcomes: list[Outcome] = []
        while len(outcomes) < times and not (outcomes and stop()):
            group = [self._replayer(place) for place in range(min(at_once, times - len(outcomes)))]
            for replayer in group:
                replayer.submit(data)
            outcomes += [replayer.wait() for replayer in group]
        return outcomes

    def close(self) -> None:
        """End all processes."""
        for replayer in self._replayers:
            replayer.close()
        self._replayers.clear()

    def _replayer(self, place: int) -> Replayer:
        while len(self._replayers) <= place:
            folder = self._folder / f"replayer-{len(self._replayers)}"
            self._replayers.append(replayer_for(self._job, folder))
        return self._replayers[place]
