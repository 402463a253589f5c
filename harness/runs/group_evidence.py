"""Spends a small share of a run on the executions that help to group its crashes."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Container, Mapping
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.crashes import pending
from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.timing.activities import Activity

if TYPE_CHECKING:
    from fuzzfarm.harness.runs.spectrum_collection import CrashToMeasure, SpectrumProcess

SHARE: Final = 0.12
"""The share of a run's wall-clock time that one process may spend on a round."""
LEAST_S: Final = 2.0
"""The shortest time in which a process can trace some inputs, apart from importing the subject."""
LONG_S: Final = 7.0
"""The shortest round that also traces the known crashes which earlier runs have not reached."""
MOST_S: Final = 30.0
"""The longest round."""
FIRST_S: Final = 120.0
"""The time of the first round of a long run, which may be interrupted before its last round.

Each further round is due after four times as long.
"""


class Collector:
    """The rounds of a run in which spectra are measured. The last one ends with the budget."""

    def __init__(
        self,
        home: Home,
        folder: pathlib.Path,
        slots: Slots,
        found: Mapping[str, Job],
        established: Container[str] = (),
    ) -> None:
        """Prepare the rounds. `found` has the job of each crash so far, and keeps growing.

        `established` has the crashes that earlier runs have confirmed on the present code.
        """
        self._home = home
        self._folder = folder
        self._slots = slots
        self._found = found
        self._established = established
        self._last_s = min(SHARE * slots.budget_s, MOST_S)
        """The length of the last round, or 0 once that has begun."""
        self._due_s = FIRST_S
        self._end_s = 0.0
        self._waiting: list[list[CrashToMeasure]] = []
        self._collection: SpectrumProcess | None = None
        self._started = 0

    @property
    def running(self) -> int:
        """The number of processes that are measuring."""
        return int(self._collection is not None)

    def poll(self) -> None:
        """Store finished work and start the work that is due, without blocking."""
        if self._collection is not None and not self._collection.is_over():
            return
        self.close()
        passed_s = self._slots.passed_s()
        left_s = self._slots.left_s()
        if not self._waiting and len(self._found) > 1:
            if LEAST_S <= left_s <= self._last_s:
                self._last_s = 0.0
                self._begin_round(passed_s + left_s)
            elif passed_s >= self._due_s and left_s > passed_s:
                self._due_s = 4 * passed_s
                self._begin_round(passed_s + min(SHARE * passed_s, MOST_S))
        if self._waiting:
            self._start_next(self._end_s - passed_s)

    def close(self) -> None:
        """End the process, if there is one, and store its results so far."""
        collection = self._collection
        self._collection = None
        if collection is not None:
            with contextlib.suppress(OSError):  # groups also form without this evidence
                collection.finish()
            for running in self._slots.jobs:
                if running.job.name == collection.job.name:
                    running.totals.elsewhere_s[Activity.TRACING] += collection.elapsed_s

    def _begin_round(self, end_s: float) -> None:
        from fuzzfarm.harness.runs.spectrum_collection import (  # few runs get this far
            CrashToMeasure,
            batches,
        )

        stored = ((pending.known(self._home, (name,)), job) for name, job in self._found.items())
        round_s = end_s - self._slots.passed_s()
        cases = [
            CrashToMeasure(crash, self._job_of(crash, job))
            for crash, job in stored
            if isinstance(crash, Crash) and self._is_worth_tracing(crash, job, round_s)
        ]
        self._waiting = batches(self._home, cases)
        self._end_s = end_s

    def _is_worth_tracing(self, crash: Crash, job: Job, round_s: float) -> bool:
        """Return whether a round can be expected to add to the evidence about a crash."""
        lanes = (running for running in self._slots.jobs if running.job.name == job.name)
        import_s = max((running.start_s or 0.0 for running in lanes), default=0.0)
        if round_s < LEAST_S + import_s:
            return False
        if crash.id not in self._established:
            return True
        # A round that was too short for it once would be too short in every night.
        return round_s >= LONG_S and traces.load(self._home, crash) is None

    def _job_of(self, crash: Crash, first: Job) -> Job:
        """Return the job whose check the stored input is for, as several may find one crash."""
        name = crash.example.selection.partition("==")[0]
        jobs = (running.job for running in self._slots.jobs)
        return next((it for it in jobs if it.selected.name.partition("==")[0] == name), first)

    def _start_next(self, left_s: float) -> None:
        """Start the next batch, with a part of the round's remaining time that suits its size."""
        from fuzzfarm.harness.runs.spectrum_collection import SpectrumProcess

        total = sum(map(len, self._waiting))
        batch = self._waiting.pop(0)
        if left_s < LEAST_S / 2:
            self._waiting.clear()
            return
        seconds = min(max(left_s * len(batch) / total, LEAST_S), left_s)
        self._started += 1
        folder = self._folder / f"spectra-{self._started}"
        with contextlib.suppress(OSError):  # the run itself reports a full disk
            self._collection = SpectrumProcess(self._home, batch, folder, seconds)
