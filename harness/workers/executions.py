"""Runs a check without coverage: records each input first, and reports failures and progress."""

from __future__ import annotations

import os
import signal
import time
import traceback

from fuzzfarm.harness.workers import lifecycle, limits, servers
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.failure_recorder import MAX_RECENT_BYTES, recent_inputs
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.messages import InternalError, Over, Progress
from fuzzfarm.harness.workers.timing.activities import stopwatch
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks

NO_VERDICT = "no verdict: "
"""The start of the result of an execution that ended undecided."""
REPORT_S = 0.5
"""The wall-clock seconds between two progress messages."""


class Executions:
    """The runner of a worker that executes inputs one by one, with its counts and failures."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        channel = context.channel
        loaded = context.loaded
        self.count = 0
        """The number of executions that have started."""
        self.scenario = ""
        """The scenario that is running, if the check is a suite."""
        self._channel = channel
        self._loaded = loaded
        self._folder = spec.folder
        self._leaks = context.leaks
        size_bytes = loaded.check.max_size_bytes
        self._recent = recent_inputs(MAX_RECENT_BYTES // size_bytes)
        folder = context.folder
        self._recorder = context.recorder(self._recent)
        self._memory = last_input.create(folder, size_bytes)
        self._header = memoryview(self._memory)[: last_input.HEADER_BYTES].cast("Q")
        self._reported_s = 0.0
        self._watch = Watchdog(
            loaded.check.timeout_s,
            lambda: self.count,
            Executions._execute.__code__,
            self._on_tick,
            spec.known_hangs,
        )

    def begin(self) -> None:
        """Start the watchdog, apply the memory limit, and report that the worker is ready."""
        self._watch.start()
        stopwatch.start(self._folder)
        signal.signal(signal.SIGTERM, self._leave)
        limits.limit_memory(self._loaded.check.memory_mib)
        self._channel.send_ready()

    def run(self, data: bytes) -> tuple[object, str]:
        """Execute the check, and return its result and the fingerprint of its failure ("" if none).

        Raise FarmError if the check reports that it cannot continue.
        """
        # The watchdog counts CPU time, so it rarely ticks if executions mostly wait.
        self._on_tick()
        if self._leaks is not None and not self.scenario:  # scenarios differ too much to compare
            self._leaks.before_execution()
        self._memory[last_input.HEADER_BYTES : last_input.HEADER_BYTES + len(data)] = data
        self.count += 1
        self._header[0], self._header[1] = len(data) + 1, self.count
        self._recent.append(data)
        try:
            return self._execute(data), ""
        except FarmError:
            raise
        except BaseException as error:  # every exception from the check is a finding
            return self.keep(error, data)

    def report(self) -> None:
        """Send the statistics of this process to the supervisor."""
        self._reported_s = time.monotonic()
        self._channel.send(
            Progress(
                executions=self.count,
                slowest_s=self._watch.slowest_s,
                counts=self._recorder.take_counts(),
                known_hangs=tuple(sorted(self._watch.known_hangs)),
                sampled=0,
                seen=0,
                singletons=0,
                note=remarks.describe(),
                untested=remarks.untested_counts(),
                scenario=self.scenario,
                activities=stopwatch.totals(),
            )
        )

    def end(self) -> None:
        """Report that nothing is left to run, and exit the process."""
        if not self.scenario:  # a scenario ends its servers itself
            self._recorder.await_servers()
        self.report()
        self._channel.send(Over())
        os._exit(0)

    def _leave(self, _number: int, _frame: object) -> None:
        if not self._channel.busy:
            self.report()
        os._exit(0)

    def _execute(self, data: bytes) -> object:
        return self._loaded.run(data, self._loaded.adapter)

    def keep(self, error: BaseException, data: bytes) -> tuple[str | None, str]:
        """Report a failure, and return what `run` returns for it."""
        try:
            if self._recorder.is_blocked(error):
                if servers.is_undecided(error):
                    return f"{NO_VERDICT}{error}", ""
                return "stopped because the sandbox blocked an operation", ""
            self._recorder.keep(error, data)
            return None, self._recorder.fingerprint_of(error)
        except BaseException:  # our own bug must not look like a bug of the subject
            self._channel.send(InternalError(traceback.format_exc()))
            os._exit(lifecycle.INTERNAL_ERROR)

    def _on_tick(self) -> None:
        if time.monotonic() - self._reported_s >= REPORT_S and not self._channel.busy:
            self.report()
