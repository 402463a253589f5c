"""Executes one input of a `Fuzz` check: records it first, and afterwards its failure."""

from __future__ import annotations

import hashlib
import os
import traceback
from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.engines.atheris.guided_counters import GuidedCounters
from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.engines.byte_mutation.repeats import Repeats
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.failure_recorder import MAX_RECENT_BYTES, recent_inputs
from fuzzfarm.harness.workers.instrumentation import coverage
from fuzzfarm.harness.workers.lifecycle import INTERNAL_ERROR
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.messages import InternalError
from fuzzfarm.harness.workers.uncaught_errors import noted as strays
from fuzzfarm.harness.workers.uncaught_errors import raise_first
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import large_growth
from fuzzfarm.targets.toolkit.callbacks import REJECTED, Callback
from fuzzfarm.targets.toolkit.oracles import Hang

Run = Callable[[bytes, Any], object]
FAILURE_S = 1e-4
EXPENSIVE_S = 0.05
"""The estimated cost of an ordinary failure, and that of a hang or of exhausted memory."""


class Executor:
    """The executions of one worker.

    `milestone` is called before certain executions with their number, and returns the number of the
    next such execution. The first is 1.
    """

    def __init__(
        self, context: WorkerContext, max_size: int, milestone: Callable[[int], int]
    ) -> None:
        self._context = context
        check = context.loaded.check
        self.largest_bytes = max(check.max_size_bytes, getattr(check, "max_resized_bytes", 0))
        self.recent = recent_inputs(min(MAX_RECENT_BYTES // max_size, 1000))
        self.recorder = context.recorder(self.recent)
        self.repeats = Repeats(
            ExecutionOutcome.IGNORED, [*map(bytes.fromhex, context.spec.fatal_inputs)]
        )
        self.execution_s: Callable[[], float] = lambda: 0.0
        """A function that returns the usual cost of an execution."""
        self._is_harness = isinstance(context.loaded.adapter, Callback)
        self.counters = coverage.counters()
        if context.server is not None:
            self.counters = GuidedCounters(self.counters, context.server)
        self._fingerprints: set[str] = set()
        self.execute, self.count, self.reconsider = self._closures(milestone)

    def _closures(
        self, milestone: Callable[[int], int]
    ) -> tuple[Callable[[bytes], ExecutionOutcome | None], Callable[[], int], Callable[[], None]]:
        """Return functions that execute, count, and make the next execution a milestone.

        They are closures, to avoid lookups of attributes.
        """
        memory = last_input.create(self._context.folder, self.largest_bytes)
        header = memoryview(memory)[: last_input.HEADER_BYTES].cast("Q")
        start = last_input.HEADER_BYTES
        remember = self.recent.append
        run = self._check()
        subject = self._context.loaded.adapter
        failed = self.failed
        returned = self.returned
        executions = 0
        next_milestone = 1

        def execute(data: bytes) -> ExecutionOutcome | None:
            nonlocal executions, next_milestone
            if executions + 1 == next_milestone:
                next_milestone = milestone(next_milestone)
            # The supervisor reads this shared memory if the input kills the process.
            size = len(data)
            memory[start : start + size] = data
            header[0] = size + 1  # 0 means that no input has run
            header[1] = executions = executions + 1
            remember(data)
            try:
                result = run(data, subject)
                if strays:  # errors that a thread or a callback has left uncaught
                    raise_first()
            except BaseException as error:  # every exception from the check is a finding
                return failed(error, data)
            return None if result is None else returned(result)

        def reconsider() -> None:
            nonlocal next_milestone
            next_milestone = executions + 1

        return execute, lambda: executions, reconsider

    def _check(self) -> Run:
        run = self._context.loaded.run
        if isinstance(self.counters, GuidedCounters):
            run = self.counters.around(run)
        if not (deadly := frozenset(self._context.spec.deadly)):
            return run

        def passing_over(data: bytes, subject: Any) -> object:
            is_known = hashlib.sha256(data).hexdigest() in deadly
            return ExecutionOutcome.IGNORED if is_known else run(data, subject)

        return passing_over

    def returned(self, result: object) -> ExecutionOutcome | None:
        """Return the outcome that a check's return value stands for."""
        if type(result) is int:
            return ExecutionOutcome.REJECTED if result == REJECTED and self._is_harness else None
        return result if isinstance(result, ExecutionOutcome) else None

    def failed(self, error: BaseException, data: bytes) -> ExecutionOutcome:
        """Record a failing execution."""
        channel = self._context.channel
        lifecycle.refuse(error, channel)
        try:
            self.recorder.keep(error, data)
        except BaseException:  # our own bug must not look like a bug of the subject
            channel.send(InternalError(traceback.format_exc()))
            os._exit(INTERNAL_ERROR)
        measurement = clock.failed
        clock.failed = None
        if (fingerprint := self.recorder.latest) is None:
            return ExecutionOutcome.IGNORED
        is_new = fingerprint not in self._fingerprints
        self._fingerprints.add(fingerprint)
        # A known failure wastes time, so the search learns what its inputs look like and cost.
        if measurement is not None:
            measurement.crashes += is_new
        elif large_growth.REPEAT not in data:
            cost_s = EXPENSIVE_S if isinstance(error, Hang | MemoryError) else FAILURE_S
            clock.add(cost_s)
            self.repeats.failed(fingerprint, data, cost_s + self.execution_s())
        return ExecutionOutcome.NEW_FAILURE if is_new else ExecutionOutcome.REPEAT
