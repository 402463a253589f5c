"""Runs single inputs in clean processes of a binary."""

from __future__ import annotations

import collections
import contextlib
import os
import pathlib
import shutil
import signal
import time
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.binary import NO_TIMEOUT, Binary
from fuzzfarm.harness.engines.libfuzzer.preload import (
    NO_PIPE,
    Event,
    EventKind,
    Preload,
    PreloadMode,
    Shared,
)
from fuzzfarm.harness.engines.libfuzzer.process import POLL_S, BinaryProcess, Stopwatch
from fuzzfarm.harness.engines.libfuzzer.reports import Reports, last_words
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.discovery.harness_arguments import HOW_TO_PASS
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import procfs

START_LIMIT_S: Final = deadlines.scaled(60.0)
"""The time that a binary has to initialize itself."""
REPORT_LIMIT_S: Final = deadlines.scaled(30.0)
"""The time that a sanitizer has to write its report, or to search for leaks at the exit."""
ABORT_LIMIT_S: Final = deadlines.scaled(1.0)
"""The time that SIGABRT has to end a hang. The signal may be blocked, or its handler deadlocked."""
LOCATING_S: Final = 1.0
"""The longest time for which a hang runs again with the library, which samples its stack."""
_SAMPLES: Final = 24
_STARTED: Final = b"Running: "
_ENDING: Final = (b"\nExecuted ", b"==ERROR: ", b"== ERROR: ", b": runtime error: ")
NO_PTRACE: Final = "LeakSanitizer has encountered a fatal error"
"""The message of a leak check that may not use ptrace, as in some containers."""


class DoesNotStart(FarmError):
    """The binary ends before it runs an input."""

    def __init__(self, binary: Binary, code: int, output: str) -> None:
        super().__init__(
            f"{binary.path} ends before it runs an input ({cause_of(code)}: {last_words(output)}); "
            f"run it by itself to see why; if it needs arguments, {HOW_TO_PASS}"
        )


class _Execution:
    """The observations of one process that runs one input."""

    def __init__(self, process: BinaryProcess, pid: int | None) -> None:
        self.process = process
        self.pid = pid
        self.code: int | None = None
        self.samples = collections.deque[tuple[int, ...]](maxlen=_SAMPLES)
        self.signal: Event | None = None
        self.has_started = self.is_ending = self.is_late = False
        self.excess_mib = 0

    def observe(self, *, is_fork: bool) -> None:
        """Wait briefly, and take in the new output and events."""
        self.code = self.process.wait(for_events=is_fork)
        output, events = self.process.read()
        for event in events:
            if event.kind == EventKind.BEGAN:
                self.pid = event.detail
                self.has_started = True
            elif event.kind == EventKind.ENDED:
                self.code = os.waitstatus_to_exitcode(event.detail)
                output += self.process.read()[0]
            elif event.kind == EventKind.SAMPLE:
                # Later samples would show the handler that prints the report.
                self.samples += [event.stack] if event.stack and not self.is_late else []
            else:
                self.signal = self.signal or event
        if not is_fork:
            self.has_started |= _STARTED in output or _STARTED in self.process.output
        self.is_ending |= any(text in output for text in _ENDING)

    def send(self, number: int) -> None:
        """Send a signal to the process that runs the input."""
        if self.pid is not None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)


class BinaryRunner:
    """Runs inputs one at a time. `on_poll` is called regularly while it waits."""

    def __init__(self, binary: Binary, folder: pathlib.Path, on_poll: Callable[[], None]) -> None:
        self._binary = binary
        self._on_poll = on_poll
        self.reports = Reports(binary)
        self.preload = Preload.of(binary)
        """The library, or None if it is unavailable or has failed."""
        self._can_fork = True
        self._capacity = binary.check.max_size_bytes
        self._shared = Shared(self._capacity)
        self._server: BinaryProcess | None = None
        folder.mkdir(parents=True, exist_ok=True)
        self._input = folder / "candidate"
        # libFuzzer's limits use wall time and a thread, so the stopwatch replaces them.
        self._flags = (str(folder), f"-timeout={NO_TIMEOUT}", "-rss_limit_mb=0")
        self._command = binary.command(*self._flags, str(self._input))

    def run(self, data: bytes, limit_s: float, *, leaks: bool = True) -> Failure | None:
        """Return the failure of an input in a new process, or None if it passes.

        The unmodified binary decides. The library only adds a stack that its report lacks.
        """
        self._input.write_bytes(data)
        execution = self._execute(self._command, limit_s, None, leaks=leaks)
        if not execution.has_started:
            raise DoesNotStart(self._binary, execution.code or 0, execution.process.text)
        if NO_PTRACE in execution.process.text and self._binary.finds_leaks:
            self._binary.finds_leaks = False
            return self.run(data, limit_s, leaks=leaks)
        failure = self._failure(execution)
        if failure is not None and (execution.is_late or not self._binary.prints_stacks):
            failure = self._located(failure, limit_s)
        self._on_poll()  # a request to stop also ends the binary and the symbolizer
        return failure

    def run_after(self, earlier: Sequence[bytes], data: bytes) -> Failure | None:
        """Return the failure of the unmodified binary when it runs other inputs first, or None."""
        folder = self._input.with_name("earlier")
        folder.mkdir(exist_ok=True)
        files = [folder / str(number) for number in range(len(earlier))]
        try:
            for path, content in zip((*files, self._input), (*earlier, data), strict=True):
                path.write_bytes(content)
            command = self._binary.command(*self._flags, *map(str, (*files, self._input)))
            execution = self._execute(command, self._binary.check.timeout_s, None, leaks=False)
        finally:
            shutil.rmtree(folder)
        return None if execution.is_late or not execution.has_started else self._failure(execution)

    def _execute(
        self, command: Sequence[str], limit_s: float, preload: Preload | None, *, leaks: bool
    ) -> _Execution:
        variables = self._binary.environment(leaks=leaks)
        if self.preload is None and not self._binary.prints_stacks:
            variables["RUST_BACKTRACE"] = "1"
        with contextlib.closing(BinaryProcess(command, variables, preload)) as process:
            return self._watch(_Execution(process, process.pid), limit_s, is_fork=False)

    def _located(self, failure: Failure, limit_s: float) -> Failure:
        """Return a failure with the stack that the library finds, if it sees the same failure."""
        if self.preload is None:
            return failure
        is_hang = failure.kind == "hang"
        limit_s = min(limit_s, LOCATING_S) if is_hang else limit_s
        execution = self._execute(self._command, limit_s, self.preload, leaks=False)
        if not execution.has_started:
            self.preload = None
            return self.run(self._input.read_bytes(), limit_s) or failure
        located = None if execution.code == NO_PIPE else self._failure(execution)
        if located is None or (located.kind == "hang") != is_hang:
            return failure
        functions = {frame.function for frame in failure.frames}
        if is_hang and functions and located.frames[-1:]:
            # The shorter run may have ended before it reached the loop.
            return located if located.frames[-1].function in functions else failure
        return located

    def run_quickly(self, data: bytes, limit_s: float) -> Failure | None:
        """Run an input in a fork of a process that has initialized itself, if possible.

        The fork may have run other inputs that passed. It finds no leaks, because LeakSanitizer
        does not recognize the thread of a fork.
        """
        if self.preload is None or not self._can_fork or len(data) > self._capacity:
            return self.run(data, limit_s, leaks=False)
        server = self._server or self._start_server()
        is_first = self._server is None
        self._server = server
        self._shared.reset(data)
        server.request_run()
        execution = self._watch(_Execution(server, None), limit_s, is_fork=True)
        # A fork lacks the threads that the binary has started.
        threads = procfs.threads(server.pid) if is_first else []
        if not execution.has_started or execution.code == NO_PIPE or len(threads) > 1:
            self._can_fork = False
            return self.run(data, limit_s, leaks=False)
        if execution.is_late and not execution.code:  # the signal has hit the fork after its input
            server.close()
            self._server = None
        if execution.code and not execution.is_late and execution.signal is None:
            return self.reports.like_exit(server.text, execution.code)
        return self._failure(execution)

    def _start_server(self) -> BinaryProcess:
        self._input.write_bytes(b"")
        variables = self._binary.environment(leaks=False)
        return BinaryProcess(
            self._command, variables, self.preload, PreloadMode.SERVE, self._shared.fd
        )

    def close(self) -> None:
        """End the helper processes."""
        self.reports.close()
        if self._server is not None:
            self._server.close()

    def _watch(self, execution: _Execution, limit_s: float, *, is_fork: bool) -> _Execution:
        """Wait for the end of an execution, and end it if it exceeds a limit."""
        phase = None
        watch = None
        began_s = time.monotonic()
        while True:
            execution.observe(is_fork=is_fork)
            self._on_poll()
            if execution.code is not None:
                return execution
            if time.monotonic() - began_s < POLL_S / 2:  # most forks end before a measurement would
                continue
            now = (execution.pid, execution.has_started, execution.is_ending or execution.is_late)
            if watch is None or now != phase:
                phase = now
                watch = Stopwatch(execution.pid or execution.process.pid)
            used_s = watch.read()
            is_too_big = watch.resident_mib > self._binary.check.memory_mib
            if (
                execution.is_late
                and used_s > ABORT_LIMIT_S
                and not procfs.children(execution.pid or 0)
            ):
                execution.send(signal.SIGKILL)  # no symbolizer is at work
            elif execution.is_ending or execution.is_late:
                if used_s > max(REPORT_LIMIT_S, limit_s):
                    execution.is_late = True
                    execution.send(signal.SIGKILL)
            elif not execution.has_started:
                if used_s > START_LIMIT_S or is_too_big:
                    execution.process.send(signal.SIGKILL)
            elif used_s > limit_s or is_too_big:
                execution.is_late = True
                execution.excess_mib = watch.resident_mib if is_too_big else 0
                if watch.asleep_s > watch.cpu_s:  # the samples show where it computed before
                    execution.samples.clear()
                execution.send(signal.SIGKILL if execution.samples else signal.SIGABRT)

    def _failure(self, execution: _Execution) -> Failure | None:
        output = execution.process.text
        locate = execution.process.modules.locate
        output = output.partition(f"Running: {self._input}\n")[2] or output
        event = execution.signal
        if execution.is_late:
            samples = [*map(locate, [event.stack] if event else execution.samples)]
            if execution.excess_mib:
                return self.reports.of_memory(output, samples, execution.excess_mib)
            return self.reports.of_hang(output, samples)
        if not execution.code:
            return None
        if event is not None:
            return self.reports.of_event(output, event, locate(event.stack))
        return self.reports.of_exit(output, execution.code)
