"""Runs a command until its whole process tree has used a given amount of CPU time.

The calling process adopts orphans, and counts and finally kills all of its own descendants. It must
therefore be a process that runs one command at a time and has no other children.
"""

from __future__ import annotations

import bisect
import contextlib
import dataclasses
import os
import pathlib
import resource
import select
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.workers import limits
from fuzzfarm.targets.support.platform import guardian, procfs

POLL_S: Final = 0.2
"""The longest wall time between two measurements."""
START_POLL_S: Final = 0.05
"""The same until the first execution, whose CPU time is interpolated between two measurements."""
LONGEST_START_S: Final = 600.0
"""The most CPU seconds that a command may use before its first execution."""
IDLE_S: Final = 60.0
"""The wall time after which a command that uses almost no CPU time is stopped."""
_PROGRESS_S: Final = 1.0
"""The CPU time that a command must use in `IDLE_S` to count as working."""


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
    is_done: Callable[[float], bool] | None = None
    """A function that gets the CPU seconds of each measurement, and can end the command early."""


@dataclasses.dataclass(frozen=True, slots=True)
class Metered:
    """The CPU seconds of a command's process tree, in total and until its first execution."""

    cpu_s: float
    start_s: float | None
    stopped: bool
    """Whether it had to be stopped. Otherwise it exited by itself."""
    exit_code: int
    main_s: float = 0.0
    """The CPU seconds of the command's main process alone, from the first execution on."""


class _Sample(NamedTuple):
    """The CPU seconds of the process tree and of its main process at a Unix time."""

    time_s: float
    cpu_s: float
    main_s: float


def after_start(seconds: float) -> Callable[[float | None], float]:
    """Return a budget of CPU seconds that count from the first execution."""
    return lambda start_s: LONGEST_START_S if start_s is None else start_s + seconds


def run(
    command: Command, budget: Callable[[float | None], float], read: Callable[[bytes], None]
) -> Metered:
    """Run a command, pass each line of its output to `read`, and stop it at its budget.

    `budget` returns the CPU seconds allowed, given the start-up time if it is known yet.
    """
    guardian.adopt_orphans()
    before_s = _reaped_s()
    with _started(command) as (child, pipe):
        output = _Output(child.pid, pipe, command, read, before_s)
        stopped = _wait_for_budget(child.pid, output, budget, command.is_done)
        for number, patience_s in command.stop:
            os.kill(child.pid, number)
            end_s = time.monotonic() + patience_s
            while _is_running(child.pid) and time.monotonic() < end_s:
                output.read_for(0.02)
        main_s = output.measure().main_s
        _kill_all(child)
        output.drain()
    main_s = max(main_s - output.start.main_s, 0.0) if output.start else 0.0
    return Metered(_reaped_s() - before_s, output.start_s, stopped, child.returncode, main_s)


def _is_running(pid: int) -> bool:
    """Return whether a child runs. It is not reaped, so that its CPU time can still be read."""
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None


class _Output:
    """The reader of a command's output, which notes the CPU time at the first execution."""

    def __init__(
        self, pid: int, pipe: int, command: Command, read: Callable[[bytes], None], before_s: float
    ) -> None:
        self._pid, self._pipe, self._command = pid, pipe, command
        self._read, self._before_s = read, before_s
        self._rest = b""
        self._is_open = True
        self._samples = [_Sample(time.time(), 0.0, 0.0)]
        self.start: _Sample | None = None

    @property
    def start_s(self) -> float | None:
        """The CPU seconds until the first execution, or None if there was none yet."""
        return self.start.cpu_s if self.start else None

    @property
    def is_starting(self) -> bool:
        """Whether the line that marks the first execution is still expected."""
        return self.start is None and self._command.ready is not None

    def measure(self) -> _Sample:
        """Return the CPU seconds that the command's processes have used so far."""
        running = procfs.stats(procfs.descendants(os.getpid()))
        cpu_s = _reaped_s() - self._before_s + sum(stat.total_s for stat in running)
        sample = _Sample(time.time(), cpu_s, procfs.cpu_s([self._pid]))
        if self.is_starting:
            self._samples.append(sample)
        return sample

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
            time.sleep(min(seconds, 0.02))

    def drain(self) -> None:
        """Read what the ended command has left in the pipe."""
        while self._is_open and self._read_once(0):
            pass

    def _read_once(self, wait_s: float) -> bool:
        if not select.select([self._pipe], [], [], wait_s)[0]:
            return False
        chunk = os.read(self._pipe, 1 << 16)
        self._is_open = bool(chunk)
        *lines, self._rest = (self._rest + (chunk or b"\n")).split(b"\n")
        for line in lines:
            if self.start is None and self._command.ready and self._command.ready in line:
                self.start = self._measured_at(self._command.ready_at(line))
            self._read(line)
        return True


def _wait_for_budget(
    pid: int,
    output: _Output,
    budget: Callable[[float | None], float],
    is_done: Callable[[float], bool] | None,
) -> bool:
    """Wait until the command exits, and return False, or until it has to be stopped."""
    marked_cpu_s, marked_s = 0.0, time.monotonic()
    poll_s = POLL_S if is_done is None else START_POLL_S
    while _is_running(pid):
        used_s = output.measure().cpu_s
        if used_s >= marked_cpu_s + _PROGRESS_S:
            marked_cpu_s, marked_s = used_s, time.monotonic()
        if is_done is not None and is_done(used_s):
            return True
        left_s = budget(output.start_s) - used_s
        if left_s <= 0 or time.monotonic() - marked_s > IDLE_S:
            return True
        output.read_for(START_POLL_S if output.is_starting else max(0.01, min(poll_s, left_s / 2)))
    return False


@contextlib.contextmanager
def _started(command: Command) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Start a command, and provide it with the descriptor of its output."""
    ours, theirs = os.pipe()
    try:
        try:
            child = subprocess.Popen(
                command.arguments,
                stdin=subprocess.DEVNULL,
                stdout=theirs if command.reads_stdout else subprocess.DEVNULL,
                stderr=theirs,
                cwd=command.folder,
                env=command.variables,
                process_group=0,
                preexec_fn=_prepare_child,  # noqa: PLW1509 - the calling process has one thread
            )
        finally:
            os.close(theirs)
        try:
            yield child, ours
        finally:
            _kill_all(child)
    finally:
        os.close(ours)


def _prepare_child() -> None:
    limits.die_with_parent()
    limits.no_core_file()
    # A shell ignores SIGINT for background commands, and that would be inherited.
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def _kill_all(child: subprocess.Popen[bytes]) -> None:
    """Kill and reap all descendants, so that their CPU time is added to `_reaped_s`."""
    child.kill()
    child.wait()
    guardian.end_descendants()


def _reaped_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
