"""Starts the user's program, exchanges lines with it, and stops a call that exceeds a limit."""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
import select
import signal
import time
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.support import deadlines, temporary_folders
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.platform import guardian, procfs
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.toolkit.program import languages, wire
from fuzzfarm.targets.toolkit.program.outcomes import Cause, ProgramCrash, ProgramError
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings
from fuzzfarm.targets.toolkit.servers import failures, loaded_files, reports, starting
from fuzzfarm.targets.toolkit.servers.coverage import starts
from fuzzfarm.targets.toolkit.servers.coverage.interface import coverage_for
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, Undecided, disturbed

START_S: Final = 30.0
"""The time that the program may compute or sleep before its first line."""
SECONDS_PER_MIB: Final = 1.0
"""The further time for a long request. A build without optimization is slow even to decode it."""
LOOK_MS: Final = 20
"""The time between two looks at a program that has not replied yet."""
STACK_S: Final = deadlines.scaled(20.0)
"""The time for printing a stack, which takes a symbolizer seconds on a large program."""
IDLE_S: Final = 0.3
"""The time after which a program that sleeps is not going to print its stack, or to exit."""
FILLING_BYTES_PER_S: Final = 32 << 20
FILLING_PATIENCE: Final = 2
"""A call whose memory grows at that rate is no hang, and gets this many times the time."""
_CHUNK_BYTES: Final = 1 << 16
_PIPE_BYTES: Final = 1 << 20
"""The capacity of each pipe. A packet of 16 MiB would need a thousand turns with the default."""
_OPTIONS: Final = {
    # Freed memory in quarantine would count towards the limit.
    "ASAN_OPTIONS": "quarantine_size_mb=32:max_allocation_size_mb={memory_mib}",
    # A report has to end the program, because its output is read only then.
    "UBSAN_OPTIONS": "halt_on_error=1",
    "TSAN_OPTIONS": "halt_on_error=1",
    "GORACE": "halt_on_error=1",
    # No signal handler in JavaScript could run during an endless loop.
    "NODE_OPTIONS": "--trace-sigint --stack-trace-limit=50",
}
_VARIABLES: Final = {
    "RUST_BACKTRACE": "1",
    "RUST_LIB_BACKTRACE": "0",  # an error type such as anyhow's would take one for each rejection
    "GOMAXPROCS": "1",  # each job has one core
    "TZ": "UTC",
}


class Connection:
    """The program of one process. It can be started again and again."""

    def __init__(self, settings: ProgramSettings) -> None:
        self.owner = os.getpid()
        self._settings = settings
        self._folder = temporary_folders.own_folder("fuzzfarm-program-")
        self._tree = ProcessTree([str(self._folder)])
        self._coverage = coverage_for(settings.command, self._folder)
        self._requests = self._replies = -1
        self._events = select.poll()
        self._log_start = 0
        self.pid = 0
        """The process that answers, which may be the descendant of a wrapper. 0 if none runs."""
        self.greeting = wire.Greeting("", frozenset(), is_forward_only=False)
        self.used_s = 0.0
        """The time that the last call has taken after the first look at it."""
        self.is_brief = False
        """Whether the running program reports a crash without symbols."""
        self.filling_s = FILLING_PATIENCE * settings.call_seconds
        """The time for which one call may keep filling the memory."""
        self.needs_stack_of_hang = True
        self.variables: Mapping[str, str] = {}
        """Further environment variables for the next start."""

    def start(self, *, is_brief: bool = False) -> None:
        """Start the program and read its first line. Raise ProgramError if that fails."""
        self.stop()
        self.is_brief = is_brief
        self._open_pipes()
        try:
            self._spawn()
            self.greeting = wire.greeting_in(self._line(b"", START_S))
        except starting.NotStarted as problem:
            raise self._not_started(f"{problem.cause}: {problem.fix}") from None
        except ProgramCrash as crash:
            raise self._not_started(_why_silent(crash)) from None
        except wire.MalformedError as error:
            raise self._not_started(f"its first line {error}: see {languages.PAGE}") from None
        self.pid = self._answering()
        loaded_files.note_executables(self._tree)
        if self._coverage is not None:
            self._coverage.attach(self.pid)
            if self._coverage.kind or self._settings.has_coverage:
                starts.announce(self._settings.subject, self._coverage)

    def stop(self) -> None:
        """Kill the program and all of its descendants, if it runs."""
        if self._replies < 0:
            return
        starts.forget(self._settings.subject)
        self._tree.kill()
        os.close(self._requests)
        os.close(self._replies)
        self._requests = -1
        self._replies = -1
        self.pid = 0

    def finish(self) -> None:
        """Close the pipe and let the program end by itself, so that it can write its reports."""
        if self.pid:
            os.close(self._requests)
            self._requests = os.open(os.devnull, os.O_WRONLY)
            self._await_exit()
        self.stop()

    def close(self) -> None:
        """Stop the program, and release the process that guards it."""
        self.stop()
        self._tree.close()

    def exchange(self, request: bytes, limit_s: float) -> bytes:
        """Send a line, and return the line that answers it.

        Raise ProgramCrash, MalformedError or Undecided. The caller then has to stop the program.
        """
        self._log_start = self._tree.log.size()
        began_s = time.monotonic()
        try:
            return self._line(request, limit_s)
        finally:
            # Without this, the search would take inputs that are slow in the program for cheap.
            # The bound leaves out the pauses of this worker.
            clock.add_foreign(min(time.monotonic() - began_s, LOOK_MS / 1000 + self.used_s))

    def _line(self, request: bytes, limit_s: float) -> bytes:
        self.used_s = 0.0
        unsent = self._send(memoryview(request))
        chunks = [b""]
        if not unsent and self._events.poll(LOOK_MS):
            chunks = [os.read(self._replies, _CHUNK_BYTES)]
        # Nearly all calls have their reply by now, and are spared the cost of watching them.
        if b"\n" not in chunks[0]:
            extra_s = SECONDS_PER_MIB * len(request) / (1 << 20)
            chunks = self._awaited(chunks[0], unsent, limit_s, extra_s)
        chunks[-1], _, rest = chunks[-1].partition(b"\n")
        if rest:
            raise wire.MalformedError("has more lines than one for each request")
        return b"".join(chunks)

    def _awaited(
        self, first: bytes, unsent: memoryview, limit_s: float, extra_s: float
    ) -> list[bytes]:
        """Send the rest of a request, and return the chunks up to the one with a line break."""
        watch = _Watch(self._tree)
        chunks = [first]
        size = len(first)
        if unsent:
            self._events.register(self._requests, select.POLLOUT)
        while True:
            ready = dict(self._events.poll(LOOK_MS))
            if self._requests in ready:
                unsent = self._send(unsent)
                if not unsent:
                    self._events.unregister(self._requests)
            if self._replies in ready:
                chunks.append(os.read(self._replies, _PIPE_BYTES))
                size += len(chunks[-1])
                if not chunks[-1]:
                    raise self._death()
                if size > wire.MOST_REPLY_BYTES:
                    raise wire.OversizedError(f"has more than {wire.MOST_REPLY_BYTES >> 20} MiB")
                if b"\n" in chunks[-1]:
                    break
            if not ready or watch.is_due():
                self._look(watch, limit_s, extra_s)
        if unsent:
            raise wire.MalformedError("has come before the end of the request")
        return chunks

    def _open_pipes(self) -> None:
        # Every language can open a path, whereas a wrapper such as npm closes inherited pipes.
        # New pipes have no data of an earlier run.
        for path in (self._folder / "requests", self._folder / "replies"):
            path.unlink(missing_ok=True)
            os.mkfifo(path, 0o600)
        # With both ends open here, neither opening nor writing depends on the program.
        self._requests = os.open(self._folder / "requests", os.O_RDWR | os.O_NONBLOCK)
        self._replies = os.open(self._folder / "replies", os.O_RDONLY | os.O_NONBLOCK)
        for pipe in (self._requests, self._replies):
            with contextlib.suppress(OSError):  # the system limits the pipes of each user
                fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, _PIPE_BYTES)
        self._events = select.poll()
        self._events.register(self._replies, select.POLLIN)

    def _spawn(self) -> None:
        settings = self._settings
        variables = {
            **_VARIABLES,
            **self.variables,
            **(self._coverage.variables() if self._coverage else {}),
            wire.REQUESTS: str(self._folder / "requests"),
            wire.REPLIES: str(self._folder / "replies"),
        }
        for name, options in _OPTIONS.items():
            ours = options.format(memory_mib=settings.memory_mib)
            variables[name] = f"{ours} {os.environ.get(name, '')}".strip()
        if settings.glue:  # the IDs of an older glue's crashes have the lines of compiled files
            variables["NODE_OPTIONS"] += " --enable-source-maps"
        if self.is_brief:
            variables["RUST_BACKTRACE"] = "0"
            for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS"):
                variables[name] += " symbolize=0"
        if self._tree.is_closed:
            self._tree = ProcessTree([str(self._folder)])
        command = starting.command_line(settings.command, {"project": settings.project})
        # The guardian's limit is only a safeguard, because it leaves no time to print a stack.
        as_server = ServerSettings(
            settings.name, project=settings.project, memory_mib=4 * settings.memory_mib
        )
        self._log_start = self._tree.log.size()
        starting.spawn(self._tree, as_server, (command, variables), stdout=os.devnull)

    def _send(self, data: memoryview) -> memoryview:
        """Write as much as the pipe takes, and return the rest."""
        try:
            return data[os.write(self._requests, data) :]
        except BlockingIOError:
            return data

    def _look(self, watch: _Watch, limit_s: float, extra_s: float) -> None:
        """Raise the outcome of a call that is not going to end well."""
        if self._tree.exit_code() is not None:
            if not _has_data(self._replies):
                raise self._death()
            return
        self.used_s = watch.look()
        if watch.resident_bytes > self._settings.memory_mib << 20:
            raise ProgramCrash(Cause.MEMORY, self._stack())
        # Otherwise the speed of the machine would decide which limit an endless loop meets first.
        if watch.grown_bytes > FILLING_BYTES_PER_S * self.used_s:
            if self.used_s >= self.filling_s + extra_s:
                raise ProgramCrash(Cause.MEMORY, self._stack())
        elif self.used_s >= limit_s + extra_s:
            raise ProgramCrash(Cause.HANG, self._stack() if self.needs_stack_of_hang else "")

    def _death(self) -> Exception:
        self._await_exit()
        code = self._tree.exit_code()
        output = self._output()
        if self._tree.is_too_big:
            return ProgramCrash(Cause.MEMORY, output)
        if code is None:
            return wire.MalformedError("has not come, because the program has closed its pipe")
        if self.pid != self._tree.pid:  # a shell adds 128 to a signal, or only prints its name
            if code - 128 in signal.valid_signals():
                code = 128 - code
            code = -reports.signal_of_child(output) or code
        verdict = failures.of_exit(code, output)
        if isinstance(verdict, Undecided):
            return verdict
        return ProgramCrash(Cause.DIED, output, code)

    def _stack(self) -> str:
        """Make the program print its stack as it ends, and return its output."""
        if self.pid:
            guardian.send([self.pid], languages.named(self.greeting.language).stack_signal)
            self._await_exit()
        return self._output()

    def _await_exit(self) -> None:
        active_s = 0.0
        for waited_s in waits.polls(STACK_S):
            if self._tree.exit_code() is not None:
                return
            if not procfs.states(self._tree.members()).isdisjoint("RD"):
                active_s = waited_s
            elif waited_s > active_s + IDLE_S:
                return

    def _output(self) -> str:
        return self._tree.log.since(self._log_start).decode(errors="replace").replace("\0", "")

    def _answering(self) -> int:
        """Return the process that has opened the pipes, which a wrapper such as npm has not."""
        path = str(pathlib.Path(self._folder, "replies").resolve())
        members = (pid for pid in self._tree.members() if path in procfs.open_files([pid]))
        return next(members, self._tree.pid)

    def _not_started(self, reason: str) -> ProgramError:
        self.stop()
        return ProgramError(f"{self._settings.subject} did not start: {reason}")


class _Watch:
    """The time and the memory of one call, from the first look on."""

    def __init__(self, tree: ProcessTree) -> None:
        self._tree = tree
        self._looked_s = time.monotonic()
        self._cpu_s: float | None = None
        self._used_s = 0.0
        self.resident_bytes = self.grown_bytes = 0

    def is_due(self) -> bool:
        """Return whether it is time for a look, although data keep coming."""
        return time.monotonic() > self._looked_s + LOOK_MS / 1000

    def look(self) -> float:
        """Return the seconds for which the program has computed or slept.

        Waiting for a CPU does not count, so that a busy machine causes no hang.
        """
        for listener in waits.listeners:
            listener()
        self._looked_s = time.monotonic()
        members = self._tree.members()
        stats = procfs.stats(members)
        states = procfs.states(members)
        if "T" in states:
            raise disturbed(FROZEN)
        cpu_s = sum(stat.total_s for stat in stats)
        resident_bytes = max((stat.resident_bytes for stat in stats), default=0)
        if self._cpu_s is not None:
            # The clock would include the pauses of this worker.
            asleep_s = LOOK_MS / 1000 if states.isdisjoint("RD") else 0.0
            self._used_s += max(cpu_s - self._cpu_s, asleep_s)
            self.grown_bytes += resident_bytes - self.resident_bytes
        self._cpu_s = cpu_s
        self.resident_bytes = resident_bytes
        return self._used_s


def _has_data(descriptor: int) -> bool:
    events = select.poll()
    events.register(descriptor, select.POLLIN)
    return any(mask & select.POLLIN for _, mask in events.poll(0))


def _why_silent(crash: ProgramCrash) -> str:
    """Return the cause and the fix for a program that has not listed its operations."""
    advice = f"`fuzz new TARGET --language` writes the code that does, as in {languages.PAGE}"
    if crash.cause is Cause.MEMORY:
        return "it used too much memory: raise memory-mib"
    if crash.cause is Cause.HANG:
        return f"it had not listed its operations after {START_S:g} s: {advice}"
    if last := starting.last_words(crash.outputs[0]):
        return f"{last}: check that its command works in the project's folder"
    return f"it ended with exit code {crash.code} before it had listed its operations: {advice}"
