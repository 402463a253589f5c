"""Establishes whether instrumentation causes one failure, and which code must run without it."""

from __future__ import annotations

import dataclasses
import pathlib
import shutil
from collections.abc import Generator
from typing import Final

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.fork_replay import ForkReplayer
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.confirmation.culprit_search import CodeTree, CulpritSearch, Names
from fuzzfarm.harness.workers.instrumentation.exclusions import EVERYTHING, LISTING

REPEATS: Final = 5
"""The number of executions that must all fail with instrumentation, and all pass without it."""
FEW_REPEATS: Final = 2
"""The smaller number of executions that is used when each one is slow, as a hang is."""
LOAD: Final = "load"
"""The kind of failure of a job that cannot be loaded."""
SETUP: Final = "setup"
"""The kind of failure of a test that cannot be set up."""


@dataclasses.dataclass(frozen=True, slots=True)
class Experiment:
    """One new process that leaves the code in `excluded` uninstrumented and executes `times` times.

    All executions are expected to pass if `passes` is true, and otherwise to fail.
    """

    excluded: Names
    passes: bool = True
    times: int = 1


@dataclasses.dataclass(frozen=True, slots=True)
class Symptom:
    """A failure that instrumentation may have caused, with the job as it was at the time."""

    job: Job
    failure: Failure
    data: bytes | None
    """The failing input, or None if the job failed to load."""
    genuine: str | None = None
    """The fingerprint of another failure that the input has without instrumentation."""

    @property
    def is_tried(self) -> bool:
        """Whether the failure is known not to occur without instrumentation."""
        return self.failure.kind not in (LOAD, SETUP)


class Diagnosis:
    """The experiments for one symptom. `job` has the exclusions that currently apply."""

    def __init__(
        self, symptom: Symptom, job: Job, folder: pathlib.Path, *, deterministic: bool
    ) -> None:
        """Start the first experiment.

        With `deterministic`, only hang detection depends on a clock.
        """
        self._symptom = symptom
        self._job = job
        self._data = symptom.data
        self._folder = folder
        self._deterministic = deterministic
        self._search: CulpritSearch | None = None
        self._replayer: ForkReplayer | None = None
        self._steps = self._experiments()
        self._experiment = next(self._steps)
        self._done = 0
        self.is_cause = False
        """Whether the experiments so far show that instrumentation is the cause."""
        self._begin()

    @property
    def names(self) -> Names:
        """The additional exclusions that remove the failure; empty if the job already has them."""
        return self._search.names if self._search is not None else ()

    @property
    def fds(self) -> tuple[int, ...]:
        """Descriptors to wait on."""
        return self._replayer.fds if self._replayer is not None else ()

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
        failure, is_tried = self._symptom.failure, self._symptom.is_tried
        before, current = self._symptom.job.uninstrumented, self._job.uninstrumented
        times = FEW_REPEATS if failure.kind == "hang" or not is_tried else REPEATS
        # Start with the experiment that is most likely to rule out instrumentation as the cause.
        fails = Experiment(before, passes=False, times=times)
        if is_tried and not (yield fails):
            return
        if current != before and (yield Experiment(current, times=times)):
            self.is_cause = True
            return
        if not (yield Experiment((EVERYTHING,), times=times)):
            return
        listing = self._folder / LISTING
        text = listing.read_text(encoding="utf-8", errors="replace") if listing.exists() else ""
        search = CulpritSearch(CodeTree.read(text, failure.text or failure.message), current)
        if not search.names or not (is_tried or (yield fails)):
            return
        self._search, self.is_cause = search, True
        steps = search.steps()
        try:
            names = next(steps)
            while True:
                names = steps.send((yield Experiment((*current, *names))))
        except StopIteration:
            pass
        # Forks share any random state from the import, so only new processes rule out chance.
        self.is_cause = (yield Experiment(current, passes=False)) and (
            yield Experiment((*current, *search.names), times=FEW_REPEATS)
        )

    def _begin(self) -> None:
        shutil.rmtree(self._folder, ignore_errors=True)
        job = dataclasses.replace(self._job, uninstrumented=self._experiment.excluded)
        self._replayer = ForkReplayer(
            job, self._folder, deterministic=self._deterministic, instrumented=True
        )
        self._done = 0
        if self._data is None:
            self._replayer.prepare()
        else:
            self._replayer.submit(self._data)

    def _result(self) -> bool | None:
        """Return whether the experiment went as expected, or None while it is running."""
        replayer, experiment = self._replayer, self._experiment
        assert replayer is not None, "a finished diagnosis must not be polled"
        if self._data is None:
            loaded = replayer.poll_loaded()
            return None if loaded is None else loaded == experiment.passes
        outcome = replayer.poll()
        if outcome is None:
            return None
        passed = outcome.fingerprint in (None, self._symptom.genuine)
        if outcome.refused is not None or passed != experiment.passes:
            return False
        self._done += 1
        if self._done == experiment.times:
            return True
        replayer.submit(self._data)
        return None
