"""Starts the tools that the benchmarks compare, follows their output, and stops them."""

from __future__ import annotations

import bisect
import contextlib
import dataclasses
import os
import pathlib
import select
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench import cpu_meter

POLL_S: Final = 0.2
"""The longest wall time between two measurements."""
FAST_POLL_S: Final = 0.05
"""The longest wall time between two measurements while waiting to time an event."""
LONGEST_START_S: Final = 600.0
"""The most CPU seconds that a command may use before its first execution."""
IDLE_S: Final = 60.0
"""The wall time after which a command that uses almost no CPU time is stopped."""
_PROGRESS_S: Final = 1.0
"""The CPU time that a command must use in `IDLE_S` to count as working."""
_SHORTEST_WAIT_S: Final = 0.02

Budget = Callable[[float | None], float]
"""A function that returns the CPU seconds allowed, given the start-up time if it is known yet."""


@dataclasses.dataclass(frozen=True, slots=True)
class Command:
    """A command, and the way to observe and stop it."""

    arguments: Sequence[str]
    folder: pathlib.Path
    variables: Mapping[str, str]
    ready: bytes | None = None
    """The text in its output that marks the first execution."""
    stop: Sequence[tuple[signal.Signals, float]] = ()
    """The signals that stop it, each with the wall seconds to wait before the next one."""
    reads_stdout: bool = False
    """Whether stdout is read along with stderr. Otherwise it is discarded."""
    ready_at: Callable[[bytes], float | None] = lambda _: None
    """A function that returns the Unix time of the first execution, if its line contains one."""


@dataclasses.dataclass(frozen=True, slots=True)
class Metered:
    """The CPU seconds of a command's process tree, in total and until its first execution."""

    cpu_s: float
    start_s: float | None
    stopped: bool
    """Whether it had to be stopped. Otherwise it exited by itself."""
    exit_code: int
    main_s: float
    """The CPU seconds of the command's main process alone, from the first execution on."""
    last_line: str
    """The last line of its output that is not empty, which usually explains an early end."""


class _Sample(NamedTuple):
    """The CPU seconds of the process tree and of its main process at a Unix time."""

    time_s: float
    cpu_s: float
    main_s: float


def in_total(seconds: float) -> Budget:
    """Return a budget of CPU seconds that includes the start."""
    return lambda _: seconds


def after_start(seconds: float) -> Budget:
    """Return a budget of CPU seconds that count from the first execution."""
    return lambda start_s: LONGEST_START_S if start_s is None else start_s + seconds


def run(
    command: Command, budget: Budget, read: Callable[[bytes], object] = lambda _: None
) -> Metered:
    """Run a command, pass each line of its output to `read`, and stop it at its budget."""
    with contextlib.ExitStack() as stack:
        pipe, theirs = os.pipe()
        stack.callback(os.close, pipe)
        meter = stack.enter_context(cpu_meter.metering())
        stdout = theirs if command.reads_stdout else subprocess.DEVNULL
        try:
            child = stack.enter_context(started(command, stdout, theirs))
        finally:
            os.close(theirs)
        output = _Output(child.pid, pipe, command, read, meter)
        stopped = _wait_for_budget(child.pid, output, budget)
        stop(child, command, output.read_for)
        main_s = output.main_since_start_s()
        _kill(child)
        meter.kill_all()
        output.drain()
        return Metered(
            meter.used_s(), output.start_s, stopped, child.returncode, main_s, output.last_line
        )


@contextlib.contextmanager
def started(
    command: Command,
    stdout: int = subprocess.DEVNULL,
    stderr: int = subprocess.DEVNULL,
    pass_fds: Sequence[int] = (),
) -> Iterator[subprocess.Popen[bytes]]:
    """Start a command without a budget, and kill its process group when the block ends.

    Unlike `run`, this lets the caller start other processes meanwhile.
    """
    child = subprocess.Popen(
        command.arguments,
        stdin=subprocess.DEVNULL,
        stdout=stdout,
        stderr=stderr,
        pass_fds=pass_fds,
        cwd=command.folder,
        env=command.variables,
        process_group=0,
        preexec_fn=_prepare_child,  # noqa: PLW1509 - a benchmark starts no thread
    )
    with child:
        try:
            yield child
        finally:
            _kill(child)


def stop(
    child: subprocess.Popen[bytes], command: Command, wait: Callable[[float], object] = time.sleep
) -> None:
    """Send the signals that stop a command, and call `wait` repeatedly until it has exited."""
    for number, grace_s in command.stop:
        os.kill(child.pid, number)
        end_s = time.monotonic() + grace_s
        while _is_running(child.pid) and time.monotonic() < end_s:
            wait(_SHORTEST_WAIT_S)


def _prepare_child() -> None:
    limits.die_with_parent()
    limits.no_core_file()
    # A shell ignores SIGINT for background commands, and that would be inherited.
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def _kill(child: subprocess.Popen[bytes]) -> None:
    if child.returncode is None:  # once it is reaped, its ID may belong to another process
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
        child.kill()  # it may have left its group
        child.wait()


def _is_running(pid: int) -> bool:
    """Return whether a child runs. It is not reaped, so that its CPU time can still be read."""
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None


class _Output:
    """The reader of a command's output, which notes the CPU time at the first execution."""

    def __init__(
        self,
        pid: int,
        pipe: int,
        command: Command,
        read: Callable[[bytes], object],
        meter: cpu_meter.CpuMeter,
    ) -> None:
        self._pid = pid
        self._pipe = pipe
        self._command = command
        self._read = read
        self._meter = meter
        self._rest = b""
        self._is_open = True
        self._samples = [_Sample(time.time(), 0.0, 0.0)]
        self._start: _Sample | None = None
        self.last_line = ""

    @property
    def start_s(self) -> float | None:
        """The CPU seconds until the first execution, or None if there was none yet."""
        return self._start.cpu_s if self._start else None

    @property
    def is_starting(self) -> bool:
        """Whether the line that marks the first execution is still expected."""
        return self._start is None and self._command.ready is not None

    def measure(self) -> _Sample:
        """Return the CPU seconds that the command's processes have used so far."""
        sample = _Sample(time.time(), self._meter.used_s(), cpu_meter.process_s(self._pid))
        if self.is_starting:
            self._samples.append(sample)
        return sample

    def main_since_start_s(self) -> float:
        """Return the CPU seconds of the main process since the first execution."""
        if self._start is None:
            return 0.0
        return max(self.measure().main_s - self._start.main_s, 0.0)

    def _measured_at(self, time_s: float | None) -> _Sample:
        """Return the CPU seconds at an earlier time, so that a late line gains no free time."""
        now = self.measure()
        if time_s is None or not self._samples[0].time_s < time_s < now.time_s:
            return now
        index = bisect.bisect_left(self._samples, time_s, key=lambda sample: sample.time_s)
        before, after = self._samples[index - 1 : index + 1]
        part = (time_s - before.time_s) / (after.time_s - before.time_s)
        return _Sample(*(a + part * (b - a) for a, b in zip(before, after, strict=True)))

    def read_for(self, seconds: float) -> None:
        """Read for this long, or only briefly once the output has ended."""
        end_s = time.monotonic() + seconds
        while self._is_open and (left_s := end_s - time.monotonic()) > 0:
            self._read_once(left_s)
        if not self._is_open:
            time.sleep(min(seconds, _SHORTEST_WAIT_S))

    def drain(self) -> None:
        """Read what the ended command has left in the pipe."""
        while self._is_open and self._read_once(0):
            pass

    def _read_once(self, wait_s: float) -> bool:
        readable, _, _ = select.select([self._pipe], [], [], wait_s)
        if not readable:
            return False
        chunk = os.read(self._pipe, 1 << 16)
        if not chunk:
            self._is_open = False
            chunk = b"\n"  # the last line may lack its end
        *lines, self._rest = (self._rest + chunk).split(b"\n")
        ready = self._command.ready
        for line in lines:
            if self._start is None and ready and ready in line:
                self._start = self._measured_at(self._command.ready_at(line))
            self.last_line = line.decode(errors="replace").strip() or self.last_line
            self._read(line)
        return True


def _wait_for_budget(pid: int, output: _Output, budget: Budget) -> bool:
    """Wait until the command exits, and return False, or until it has to be stopped."""
    marked_cpu_s = 0.0
    marked_s = time.monotonic()
    while _is_running(pid):
        used_s = output.measure().cpu_s
        if used_s >= marked_cpu_s + _PROGRESS_S:
            marked_cpu_s = used_s
            marked_s = time.monotonic()
        left_s = budget(output.start_s) - used_s
        if left_s <= 0 or time.monotonic() - marked_s > IDLE_S:
            return True
        if output.is_starting:
            output.read_for(FAST_POLL_S)
        else:
            # A tool with a supervisor and a worker can use two CPU seconds in one second.
            output.read_for(max(0.01, min(POLL_S, left_s / 2)))
    return False
