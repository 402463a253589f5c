"""One running process of a binary: its output, the events of the preloaded library, its time."""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
import socket
import subprocess
import time
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.preload import (
    Event,
    EventKind,
    Preload,
    PreloadMode,
    take_events,
)
from fuzzfarm.harness.engines.libfuzzer.stacks import Modules
from fuzzfarm.harness.workers import limits
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import procfs

POLL_S: Final = 0.02
"""The interval at which a process is examined. Reading at every write would slow the fuzzer."""
_LONGEST_GAP_S: Final = 0.15
_PIPE_BYTES: Final = 1 << 20
_KEPT_BYTES: Final = 256 << 10
"""The amount of the latest output that is kept for a report."""
_BUSY_BYTES: Final = 32 << 10
"""The size of a read after which the next one follows at once."""


class BinaryProcess:
    """A process whose stdout and stderr are collected. Close it after use."""

    def __init__(
        self,
        command: Sequence[str],
        variables: Mapping[str, str],
        preload: Preload | None = None,
        mode: PreloadMode = PreloadMode.WATCH,
        shared: int = 0,
    ) -> None:
        self.output = bytearray()
        self.modules = Modules(command[0])
        self._unread = bytearray()
        self._is_busy = False
        self.awaits_request = False
        """Whether a fuzzing process has ended its turn, and waits for the next."""
        self._output, output = _pipe()
        self._events, events = _pipe()
        requests, self._requests = (it.detach() for it in socket.socketpair())
        if preload is not None:
            variables = {**variables, **preload.variables(mode, events, shared, requests)}
        try:
            self._process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env=variables,
                pass_fds=[fd for fd in (preload.fd, events, shared, requests) if fd]
                if preload
                else (),
                preexec_fn=limits.die_with_parent,  # noqa: PLW1509 - the driver has one thread
            )
        except OSError as error:
            raise MissingError(
                f"cannot run {command[0]}: {error.strerror}; build it for this machine"
            ) from error
        finally:
            for fd in (output, events, requests):
                os.close(fd)
        self.pid = self._process.pid

    def wait(self, interval_s: float = POLL_S, *, for_events: bool = False) -> int | None:
        """Wait briefly, and return the exit code if the process has ended."""
        poller = select.poll()
        poller.register(self._output, 0)  # only the end of the output interrupts the wait
        poller.register(self._events, select.POLLIN if for_events else 0)
        poller.register(self._requests, select.POLLIN)
        ready = poller.poll(0 if self._is_busy else interval_s * 1000)
        if (self._requests, select.POLLIN) in ready:
            self.awaits_request = bool(os.read(self._requests, 1))
        if any(state & select.POLLHUP for _, state in ready):
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(POLL_S)
        return self._process.poll()

    def read(self) -> tuple[bytes, list[Event]]:
        """Return the new output and the new events."""
        output, data = _available(self._output), _available(self._events)
        self._is_busy = max(len(output), len(data)) > _BUSY_BYTES
        self.output += output
        del self.output[:-_KEPT_BYTES]
        self._unread += data
        events = []
        for event in take_events(self._unread):
            if event.kind == EventKind.MODULE:
                self.modules.add(os.fsdecode(event.data), *event.stack)
            else:
                events.append(event)
        return output, events

    @property
    def text(self) -> str:
        """The latest output."""
        return self.output.decode("utf-8", "replace")

    def request_run(self) -> None:
        """Ask a serving process to run the shared input, unless the process has ended."""
        self.output.clear()
        self.resume()

    def resume(self) -> None:
        """Let a process that waits for a request go on, unless it has ended."""
        self.awaits_request = False
        with contextlib.suppress(ConnectionError):
            os.write(self._requests, b"\0")

    def send(self, number: int) -> None:
        """Send a signal, unless the process has ended."""
        self._process.send_signal(number)

    def close(self) -> None:
        """Kill the process and close its pipes."""
        self._process.kill()
        self._process.wait()
        for fd in (self._output, self._events, self._requests):
            os.close(fd)


def _pipe() -> tuple[int, int]:
    ours, theirs = os.pipe()
    os.set_blocking(ours, False)
    with contextlib.suppress(OSError):  # a smaller pipe only needs more reads
        fcntl.fcntl(ours, fcntl.F_SETPIPE_SZ, _PIPE_BYTES)
    return ours, theirs


def _available(fd: int) -> bytes:
    try:
        return os.read(fd, _PIPE_BYTES)
    except BlockingIOError:
        return b""


class Stopwatch:
    """The time that a process has computed or slept, without pauses and waits for a CPU."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._read_s = time.monotonic()
        self._first_cpu_s: float | None = None
        self.cpu_s = self.asleep_s = 0.0
        self.resident_mib = 0

    def read(self) -> float:
        """Update the measurements, and return the seconds since the first call."""
        now_s = time.monotonic()
        # After a longer gap, this process was itself paused, together with the measured one.
        passed_s, self._read_s = min(now_s - self._read_s, _LONGEST_GAP_S), now_s
        if stat := procfs.stat(self._pid):
            if self._first_cpu_s is None:
                self._first_cpu_s = stat.cpu_s
            self.cpu_s = stat.cpu_s - self._first_cpu_s
            self.resident_mib = stat.resident_bytes >> 20
            if stat.state == "S" and procfs.states([self._pid]) == {"S"}:
                self.asleep_s += passed_s
        return self.cpu_s + self.asleep_s
