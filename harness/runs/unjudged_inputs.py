"""Passes on the inputs that a worker had not finished judging when it was stopped.

Such an input may have failed just before the end of the budget, or may be in the middle of a hang.
A clean process decides, so that neither is lost and the stop itself cannot cause a report.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import pathlib
import time
from typing import Final

from fuzzfarm.harness.failures.exit_cause import EXTERNAL, cause_of
from fuzzfarm.harness.failures.failure import Failure, from_record
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.workers.protocol.messages import Judged, Judging

STALL_S: Final = 0.5
"""The duration from which an interrupted execution is run again to its end."""
LOOK_S: Final = 0.1


@dataclasses.dataclass(slots=True)
class _Watch:
    """The latest execution count of a worker, and for how long it has worked on that execution."""

    executions: int = -1
    stalled_s: float = 0.0
    looked_s: float = 0.0


class UnjudgedInputs:
    """The inputs that the workers of a run are still judging."""

    def __init__(self, findings: Findings) -> None:
        self._findings = findings
        self._open = collections.defaultdict[RunningJob, dict[bytes, Failure | None]](dict)
        self._watches = collections.defaultdict[RunningJob, _Watch](_Watch)

    def receive(self, running: RunningJob, message: Judging | Judged) -> None:
        """Record that a worker has begun or finished judging an input."""
        if isinstance(message, Judged):
            self._open[running].clear()
            return
        with contextlib.suppress(OSError):
            inputs, data = self._open[running], pathlib.Path(message.input).read_bytes()
            inputs[data] = from_record(message.failure) if message.failure else inputs.get(data)

    def watch(self, running: RunningJob) -> None:
        """Measure for how long the job's current execution has been running, without its pauses."""
        watch, worker, now_s = self._watches[running], running.worker, time.monotonic()
        if worker is None or now_s - watch.looked_s < LOOK_S:
            return
        passed_s, watch.looked_s = now_s - watch.looked_s, now_s
        if worker.paused:
            return
        executions = worker.executions()
        is_stalled = running.ready and executions == watch.executions
        watch.executions = executions
        watch.stalled_s = watch.stalled_s + passed_s if is_stalled else 0.0

    def hand_over(self, running: RunningJob, *, was_stopped: bool) -> None:
        """Queue the open inputs of a worker that has ended for replay, before it is closed."""
        inputs = self._open.pop(running, {})
        if was_stopped and (data := self._interrupted(running)) is not None:
            inputs.setdefault(data, None)
        self._watches.pop(running, None)
        has_hang = self._findings.has(running.job, "hang")
        for data, failure in inputs.items():
            # Another input of a known hang would take the whole time limit for nothing.
            if not has_hang or (failure is not None and failure.kind != "hang"):
                self._findings.resume(running.job, data, failure)

    def _interrupted(self, running: RunningJob) -> bytes | None:
        """Return the last input of a stopped worker if it was slow, or if it ended the worker."""
        worker, able = running.worker, running.job.engine.capabilities
        if worker is None or not running.ready or able.is_finite or able.repeats_trials:
            return None
        has_crashed = cause_of(running.exit_code or 0) not in EXTERNAL
        watch = self._watches[running]
        is_stalled = watch.stalled_s >= STALL_S and watch.executions == worker.executions()
        is_stalled &= not running.job.comparison  # such a worker may be waiting for its base
        return worker.last_input() if has_crashed or is_stalled else None
