"""Establishes whether instrumentation causes one failure, and which code must run without it."""

from __future__ import annotations

import dataclasses
import pathlib
import shutil
from collections.abc import Generator
from typing import Final

from fuzzfarm.harness.children.exclusions import EVERYTHING, LISTING
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer
from fuzzfarm.harness.runs.culprits import Candidates, Names, Search

REPEATS: Final = 5
"""Executions that must all fail with instrumentation, and as many that must all pass without."""
SLOW_REPEATS: Final = 2
"""The same for a hang, each of which takes the whole time limit."""


@dataclasses.dataclass(frozen=True, slots=True)
class Experiment:
    """One new process with these exclusions, in which each of `times` executions is to pass, or
    each to fail."""

    excluded: Names
    passes: bool = True
    times: int = 1


class Diagnosis:
    """The experiments for one failure, which did not occur without instrumentation.

    `failed` is the job as it was when it failed, and `job` the same with its exclusions of now.
    Without `data`, the failure is that the job cannot be loaded.
    """

    def __init__(
        self, failed: Job, job: Job, failure: Failure, data: bytes | None, folder: pathlib.Path
    ) -> None:
        self._before = failed.uninstrumented
        self._job = job
        self._failure = failure
        self._data = data
        self._folder = folder
        self._steady = False
        self._search: Search | None = None
        self._replayer: Replayer | None = None
        self._steps = self._experiments()
        self._experiment = next(self._steps)
        self._done = 0
        self.is_cause = False
        """Whether instrumentation is the cause, as far as is known by now."""

    @property
    def names(self) -> Names:
        """The further exclusions that make the failure disappear; none if the job has them."""
        return self._search.names if self._search is not None else ()

    @property
    def fds(self) -> tuple[int, ...]:
        """Descriptors to wait on."""
        return self._replayer.fds if self._replayer is not None else ()

    def start(self, *, steady: bool) -> None:
        """Begin the first experiment. With `steady`, only hangs are judged by a clock."""
        self._steady = steady
        self._begin()

    def poll(self) -> bool:
        """Continue without blocking, and return whether the diagnosis is complete."""
        result = self._result()
        if result is None:
            return False
        self.close()
        try:
            self._experiment = self._steps.send(result)
        except StopIteration:
            return True
        self._begin()
        return False

    def close(self) -> None:
        """End the current experiment."""
        if self._replayer is not None:
            self._replayer.close()
            self._replayer = None

    def _experiments(self) -> Generator[Experiment, bool, None]:
        current = self._job.uninstrumented
        times = SLOW_REPEATS if self._failure.kind == "hang" else REPEATS
        fails = Experiment(self._before, passes=False, times=times)
        if self._data is not None and not (yield fails):
            return
        if current != self._before and (yield Experiment(current, times=times)):
            self.is_cause = True
            return
        if not (yield Experiment((EVERYTHING,), times=times)):
            return
        listing = self._folder / LISTING
        text = listing.read_text(encoding="utf-8", errors="replace") if listing.exists() else ""
        search = Search(Candidates.read(text, self._failure.text or self._failure.message), current)
        if not search.names or (self._data is None and not (yield fails)):
            return
        self._search, self.is_cause = search, True
        steps = search.steps()
        try:
            names = next(steps)
            while True:
                names = steps.send((yield Experiment((*current, *names))))
        except StopIteration:
            pass
        # Forks share whatever was decided at the import, so only new processes rule out luck.
        self.is_cause = (yield Experiment(current, passes=False)) and (
            yield Experiment((*current, *search.names), times=times)
        )

    def _begin(self) -> None:
        shutil.rmtree(self._folder, ignore_errors=True)
        job = dataclasses.replace(self._job, uninstrumented=self._experiment.excluded)
        self._replayer = Replayer(job, self._folder, steady=self._steady, instrumented=True)
        self._done = 0
        if self._data is None:
            self._replayer.prepare()
        else:
            self._replayer.submit(self._data)

    def _result(self) -> bool | None:
        """Return whether the experiment went as expected; None while it is running."""
        replayer, experiment = self._replayer, self._experiment
        assert replayer is not None, "a diagnosis is started before it is polled"
        if self._data is None:
            loaded = replayer.poll_loaded()
            return None if loaded is None else loaded == experiment.passes
        outcome = replayer.poll()
        if outcome is None:
            return None
        if outcome.refused is not None or (outcome.failure is None) != experiment.passes:
            return False
        self._done += 1
        if self._done == experiment.times:
            return True
        replayer.submit(self._data)
        return None
