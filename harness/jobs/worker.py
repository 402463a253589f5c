"""Controls a child process: starts, pauses, resumes and kills it, and reads its messages.

Every child leads its own process group, so that its subprocesses are stopped with it.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from fuzzfarm.harness.jobs import confinement, strays
from fuzzfarm.harness.jobs.logs import WorkerLog
from fuzzfarm.harness.workers.limits import SANITIZER_MIB, limit_signal
from fuzzfarm.harness.workers.protocol import pauses
from fuzzfarm.harness.workers.protocol.messages import (
    Begun,
    Limits,
    Message,
    PossibleSecrets,
    from_line,
)
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import own_time, python_children, running
from fuzzfarm.targets.support.secrets import masking

if TYPE_CHECKING:
    from fuzzfarm.harness.engines.interface import Command, EngineProgram
    from fuzzfarm.harness.failures.failure import Failure

READ_BYTES = 1 << 16
READS = 64
"""The maximum reads per call, so that a child that writes endlessly cannot stall the supervisor."""
MAX_LINE_BYTES = 16 << 20
"""The maximum length of a line. A longer one indicates a broken child and is dropped."""
NUDGE_S = 2.0
"""The time that a child has to react to a wake or abort signal, in wall-clock seconds."""
DEAF_S = 1.0
"""The CPU seconds without a message after which a child is assumed not to handle signals.

Otherwise its watchdog, which runs on a periodic signal, would have sent a message.
"""


class WorkerProcess(Protocol):
    """A worker's process, with `poll` and `wait` as in `subprocess.Popen`.

    `pid` is 0 until the process exists.
    """

    pid: int

    def poll(self) -> int | None:
        """Return the exit code (negative for a signal), or None while running, without blocking."""

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the exit code. Raise subprocess.TimeoutExpired on timeout."""

    def request(self, line: bytes) -> None:
        """Send a request to the process. The request is dropped if the process has exited."""

    def receive(self, message: Message) -> None:
        """Update the state of the process from one of its messages."""

    def close(self) -> None:
        """Release the resources of the process after it has been killed."""


Begin = Callable[[pathlib.Path, tuple[int, int, int]], WorkerProcess]
"""A function that starts a worker from a spec file and descriptors for events, stats and log."""


class _Started:
    """A process that was started from an engine's command, and not by a fork server."""

    def __init__(
        self, command: Command, fds: tuple[int, int, int], requests: bool, may_fork: bool
    ) -> None:
        *ours, log = fds
        self._process = python_children.start(
            command.arguments,
            tag=strays.tag(),
            may_fork=may_fork,
            stdin=subprocess.PIPE if requests else subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            pass_fds=ours,
            process_group=0,
            env=command.variables,
        )
        self.pid = self._process.pid
        self.poll, self.wait = self._process.poll, self._process.wait

    def request(self, line: bytes) -> None:
        stdin = self._process.stdin
        if stdin is None:
            raise ValueError("this child takes no requests")
        with contextlib.suppress(BrokenPipeError):
            stdin.write(line)
            stdin.flush()

    def receive(self, message: Message) -> None:
        """Ignore the message, because this process is our own child."""

    def close(self) -> None:
        if self._process.stdin is not None:
            with contextlib.suppress(BrokenPipeError):
                self._process.stdin.close()
        confinement.remove_folders(self.pid)


class Worker:
    """One running program of an engine. It is started by `begin`, or else from its command."""

    def __init__(
        self,
        program: EngineProgram,
        spec: Spec,
        *,
        requests: bool = False,
        begin: Begin | None = None,
        may_fork: bool = True,
    ) -> None:
        """Start the program. Without `may_fork`, its command runs in a new interpreter."""
        self.folder = pathlib.Path(spec.folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self._messages = Pipe()
        self._stats = Pipe()
        fds = (self._messages.child_fd, self._stats.child_fd)
        spec = dataclasses.replace(spec, event_fd=fds[0], stats_fd=fds[1])
        spec = _with_secrets(spec)
        self._program = program
        self._spec = spec
        path = self.folder / "spec.json"
        spec.write(path)
        pauses.write(self.folder, 0.0)
        self._log = WorkerLog(self.folder)
        with contextlib.ExitStack() as undo, contextlib.ExitStack() as of_child:
            for pipe in (self._messages, self._stats):
                undo.callback(pipe.close)
                of_child.callback(pipe.close_child)
            undo.callback(self._log.close)
            all_fds = (*fds, of_child.enter_context(self._log.open()).fileno())
            self._process = (
                begin(path, all_fds)
                if begin
                else _Started(program.command(spec, path), all_fds, requests, may_fork)
            )
            undo.pop_all()
        self.paused = False
        self.heard_s = time.monotonic()
        """The time of the child's last message, moved forward by the time it was paused since."""
        self._paused_s = self.heard_s
        self._total_paused_s = 0.0
        self._usage = own_time.Usage(self.pid)
        """The counters of the executing process at its last message, or at the first nudge."""
        self._nudged_s: float | None = None
        self._hung = False
        self._used_too_much = False
        self._fork: int | None = None
        self._limits = Limits(0.0, 0)
        """The limits that the child has reported. They can only raise those of the supervisor."""

    @property
    def pid(self) -> int:
        """The process ID, which is also the ID of its process group."""
        return self._process.pid

    @property
    def timeout_s(self) -> float:
        """The time limit of one input that the child has reported, or 0."""
        return self._limits.timeout_s

    @property
    def fds(self) -> tuple[int, int]:
        """Descriptors to wait on."""
        return self._messages.fd, self._stats.fd

    def request(self, record: dict[str, Any]) -> None:
        """Send a line of JSON to a child started with `requests`. It is dropped after an exit."""
        self.request_bytes((json.dumps(record) + "\n").encode())

    def request_bytes(self, data: bytes) -> None:
        """Send a request that is already encoded in the child's own format."""
        self._process.request(data)

    def messages(self) -> list[Message]:
        """Return the new messages that the child sent, followed by those parsed from its output."""
        # The output is read first, so that none of it overtakes the child's `Begun`.
        output = self._stats.lines()
        received = [
            parsed for parsed in map(from_line, self._messages.lines()) if parsed is not None
        ]
        received += [
            message for line in output for message in self._program.parse(self._spec, line)
        ]
        for message in received:
            self._process.receive(message)
            if isinstance(message, Begun):
                self._fork = message.pid
            elif isinstance(message, Limits):
                self._limits = message
            elif isinstance(message, PossibleSecrets):
                masking.current().learn(message.variables.items(), message.folders)
                if message.files:
                    masking.current().learn_files(message.files)
        if received:
            self.heard_s = time.monotonic()
            self._usage = own_time.Usage(self._fork or self.pid)
            self._nudged_s = None
        return [message for message in received if not isinstance(message, PossibleSecrets)]

    def ended(self) -> int | None:
        """Return the exit code (negative for a signal), or None while running, without blocking."""
        code = self._process.poll()
        self._log.copy(ended=code is not None)
        return code

    def send(self, number: signal.Signals) -> None:
        """Send a signal to the executing process: the child's latest fork, or else the child."""
        pid = self._fork or self.pid
        if pid and self._process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def pause(self) -> None:
        """Suspend the whole process group."""
        self._send_group(signal.SIGSTOP)
        self.paused = True
        self._paused_s = time.monotonic()

    def resume(self) -> None:
        """Resume the process group after `pause`."""
        self._end_pause()
        self.paused = False
        # A pause neither extends nor resets the time without a message, so that a hang is detected
        # across many short time slices.
        now_s = time.monotonic()
        self.heard_s = min(self.heard_s + now_s - self._paused_s, now_s)
        if self._nudged_s is not None:
            self._nudged_s += now_s - self._paused_s

    def ask_to_stop(self) -> None:
        """Send SIGTERM to the process group, and resume it if it is paused."""
        self._send_group(signal.SIGTERM)
        self._end_pause()

    def _end_pause(self) -> None:
        if self.paused:
            self._total_paused_s += time.monotonic() - self._paused_s
            pauses.write(self.folder, self._total_paused_s)
        self._send_group(signal.SIGCONT)

    def wait(self, timeout_s: float) -> bool:
        """Wait for the child to end, and return whether it did so within the timeout."""
        try:
            self._process.wait(max(timeout_s, 0.0))
        except subprocess.TimeoutExpired:
            return False
        self._log.copy(ended=True)
        return True

    def kill(self) -> None:
        """Send SIGKILL to the whole process group, and wait for the child."""
        self._send_group(signal.SIGKILL)
        self._process.wait()

    def close(self) -> None:
        """Kill the process group and close the pipes. Call this once, after the last read."""
        self.kill()
        self._process.close()
        self._messages.close()
        self._stats.close()
        self._log.close()

    def nudge_if_silent(self, limit_s: float) -> None:
        """End an execution that has been silent for `limit_s`, with the engine's signals.

        A child that sleeps first gets the wake signal, with which it can report a hang and go on.
        One that stays silent, or was busy all the time, gets the abort signal and then SIGKILL.
        The time for which it waits for a CPU does not count.
        """
        now = time.monotonic()
        limit_s = max(limit_s, 2 * self._limits.timeout_s)
        wake = self._program.wake_signal
        abort = self._program.abort_signal
        if abort is None or self.paused or now - self.heard_s < limit_s:
            return
        if self._nudged_s is None:
            if self._usage.own_s(now - self.heard_s) < limit_s:
                return
            before = self._usage
            self._usage = own_time.Usage(self._fork or self.pid)
            was_busy = self._usage.user_s - before.user_s > DEAF_S
            self._nudged_s = now
            self._hung = was_busy or wake is None
            self.send(abort if was_busy or wake is None else wake)
            return
        waited_s = self._usage.own_s(now - self._nudged_s)
        if waited_s > NUDGE_S and not self._hung:
            self._hung = True
            self.send(abort)
        elif waited_s > 2 * NUDGE_S:
            self._send_group(signal.SIGKILL)

    def starved_s(self) -> dict[int, float]:
        """Return for how long the executing process and its children have waited for a CPU."""
        executing = self._fork or self.pid
        # A native fuzzer or a server does the work in a child.
        pids = [executing, *host.children(executing)]
        return {pid: waited_s for pid in pids if (waited_s := host.starved_s(pid))}

    def abort(self) -> None:
        """End the executing process, with a stack trace if the engine has a signal for that."""
        self.send(self._program.abort_signal or signal.SIGKILL)

    def limit_resident_memory(self, limit_mib: int) -> None:
        """Kill a child that exceeds the limit, if its engine leaves that to the supervisor."""
        is_watched = self._spec.memory_limit == "resident"
        if self._limits.memory_mib:
            limit_mib = max(limit_mib, self._limits.memory_mib + SANITIZER_MIB)
        if is_watched and host.resident_bytes(self._fork or self.pid) > limit_mib << 20:
            self.send(signal.SIGKILL if self._used_too_much else limit_signal())
            self._used_too_much = True

    def death(self, code: int) -> Failure | None:
        """Return the failure that ended the child, or None if it only asks to be restarted."""
        # Few children die, and importing this module would delay the start of every run.
        from fuzzfarm.harness.failures.failure import as_hang

        failure = self._program.failure(self._spec, code)
        used_too_much = self._used_too_much
        self._used_too_much = False
        if failure is not None and used_too_much:
            return dataclasses.replace(failure, kind="memory", type="MemoryError")
        if failure is None or not self._hung:
            return failure
        self._hung = False
        self._nudged_s = None
        return as_hang(failure)

    def last_input(self) -> bytes | None:
        """Return the input that was running when the child ended; None if there was none."""
        return self._program.last_input(self._spec)

    def executions(self) -> int:
        """Return how many executions the current process has begun."""
        return self._program.executions(self._spec)

    def _send_group(self, number: signal.Signals) -> None:
        if self.pid:
            running.send_group(self.pid, number)


def _with_secrets(spec: Spec) -> Spec:
    """Return the specification with the facts from which a child recognizes secrets."""
    masker = masking.current()
    spec = dataclasses.replace(spec, secrets=tuple(masker.secrets), started_in=masker.folder)
    if spec.described or spec.tests_project or not spec.package.startswith("fuzzfarm."):
        boundary = masker.local.boundary(masker.local.project)
        return dataclasses.replace(spec, boundary=boundary.to_json())
    return spec


class Pipe:
    """The reading end of a child's pipe. It returns whole lines and never blocks."""

    def __init__(self) -> None:
        self.fd, self.child_fd = os.pipe()
        os.set_blocking(self.fd, False)
        self._rest: list[bytes] = []
        """The pieces of an incomplete line, which are joined only once the line is complete."""
        self._rest_bytes = 0
        self._dropping = False

    def lines(self) -> list[bytes]:
        """Return the complete lines that have arrived since the last call."""
        chunks = []
        with contextlib.suppress(BlockingIOError):
            for _ in range(READS):
                chunk = os.read(self.fd, READ_BYTES)
                if not chunk:
                    break
                chunks.append(chunk)
        end, *others = b"".join(chunks).split(b"\n")
        if not others:
            self._keep(end)
            return []
        lines = [b"".join([*self._rest, end]), *others[:-1]]
        if self._dropping:
            del lines[0]  # the end of a line whose beginning was dropped
        self._rest, self._rest_bytes, self._dropping = [], 0, False
        self._keep(others[-1])
        return lines

    def _keep(self, piece: bytes) -> None:
        """Append to the incomplete line, or drop that line once it is too long."""
        if piece:
            self._rest.append(piece)
            self._rest_bytes += len(piece)
        if self._dropping or self._rest_bytes > MAX_LINE_BYTES:
            self._rest, self._dropping = [], True

    def close_child(self) -> None:
        """Close this process's copy of the writing end, after the child has started."""
        os.close(self.child_fd)

    def close(self) -> None:
        """Close the reading end."""
        os.close(self.fd)
