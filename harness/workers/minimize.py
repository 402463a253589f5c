"""The minimizer's child process, which tests whether candidates fail with the wanted fingerprint.

This process, the *warden*, imports the subject and never runs a candidate itself. Its fork, the
*tester*, runs whole batches in one process, which is fast. If a candidate kills the tester or hangs
in C code, the warden decides whether that was the wanted crash, and a new fork continues with the
next candidate. When a clean process is required, the warden forks once per candidate instead.

Batches arrive in binary on stdin and are read into memory that all forks share, so they survive the
death of a fork. Replies are JSON lines on the channel. The parent process chooses the candidates.
"""

from __future__ import annotations

import dataclasses
import functools
import mmap
import os
import pathlib
import signal
import sys
import threading
import traceback
from collections.abc import Callable

from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.failure import Failure, as_hang
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers import (
    confinement,
    limits,
    sanitizer,
    server_probes,
    servers,
    startup,
    uncaught_errors,
)
from fuzzfarm.harness.workers.convincing_examples import assessor
from fuzzfarm.harness.workers.failure_paths import MAX_PATHS, path_of
from fuzzfarm.harness.workers.failure_recorder import let_go
from fuzzfarm.harness.workers.fork_watchdog import ASLEEP, BUSY, LOOK_S, WAITS, Vigil
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.batches import (
    CAPACITY,
    TRY,
    TRY_APART,
    Batch,
    Commands,
    WantedFailure,
)
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import InternalError, Other, Refused, Tried
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.toolkit import input_sequences, resource

INTERNAL_ERROR = 70
LATE = "late"
"""The optional second argument, which makes each fork import the subject instead of the warden."""
NEVER = 1 << 62
"""A measuring interval, in executions, so large that no execution is measured."""
MAX_OTHERS = 64
"""The maximum number of other fingerprints that one process reports."""
PASSED, WANTED, OTHER = range(3)
"""The verdicts on a candidate: it passed, caused the wanted crash, or caused another crash."""
LEAVING = BUSY + 1
"""The index in the shared counters of the flag that a fork sets when it exits normally."""
PROMPT = WAITS + 1
"""The index of the flag that the wanted failure needs no wait for a server after the input."""
VERDICT = BUSY + 2
"""The index in the shared counters of the verdict from the last clean process."""


class Warden:
    """The process that forks the runners of candidates, and reports the verdict when a fork dies.

    `loaded` is None if a process that has imported the subject cannot be forked. Each fork then
    imports the subject itself.
    """

    def __init__(self, loaded: Loaded | None, spec: Spec, channel: Channel, orders: int) -> None:
        self._loaded = loaded
        self._spec = spec
        self._channel = channel
        check, subject = check_and_subject(spec)
        check = loaded.check if loaded else check  # a harness may have computed its limits
        self._own = subject.instrument
        self._memory_mib = check.memory_mib
        # A client sleeps until its server answers, and while the server is restarted.
        waits = spec.waits_for_server
        self._asleep = int(check.timeout_s / LOOK_S) if waits else ASLEEP
        self._folder = pathlib.Path(spec.folder)
        self._commands = Commands(orders, self._folder)
        self._current_input = last_input.create(self._folder, CAPACITY)
        self._shared = memoryview(mmap.mmap(-1, mmap.PAGESIZE)).cast("Q")
        self._others: dict[str, int] = {}

    @property
    def _want(self) -> WantedFailure:
        return self._commands.want

    def serve(self) -> None:
        """Execute commands until the supervisor closes the pipe."""
        while (batch := self._commands.receive()) is not None:
            if batch.order == TRY:
                self._try(batch)
            elif batch.order == TRY_APART:
                self._channel.send(self._commands.search(batch, self._is_wanted_apart))

    def _answer(self, batch: Batch, found: int | None, count: int) -> None:
        self._channel.send(Tried(batch.number, found, count))

    # Many candidates in one process

    def _try(self, batch: Batch | None) -> None:
        """Fork a tester for this batch and the following ones.

        If the tester dies, treat that as the candidate's verdict and fork a new tester.
        """
        start = 0
        while batch is not None:
            self._shared[BUSY] = self._shared[LEAVING] = 0
            pid = self._fork(functools.partial(self._test, batch, start))
            code, hung = self._wait(pid)
            if self._shared[LEAVING]:
                return
            if code == INTERNAL_ERROR:
                os._exit(INTERNAL_ERROR)
            index = self._shared[BUSY] - 1
            if index < 0:
                raise RuntimeError(f"a tester exited with code {code} between two candidates")
            batch = self._current()
            verdict = self._after_death(batch, index, code, hung)
            start = index + 1
            if (verdict == WANTED) == bool(batch.until):
                self._answer(batch, index, start)
                return
            if start == batch.count or self._commands.is_cancelled(batch):
                self._answer(batch, None, start)
                return

    def _current(self) -> Batch:
        """Return the batch that the tester was running when it died."""
        numbers = self._shared
        return Batch(self._commands.memory, tuple(numbers[at] for at in range(8, 13)))

    def _test(self, batch: Batch | None, start: int) -> None:
        """Act as the tester: run the first batch from index `start`, then each `TRY` batch that
        follows.
        """
        limits.limit_memory(self._memory_mib)
        _discard_output()
        probe = self._probe()
        shared = self._shared
        wanted = self._want.fingerprint

        def is_wanted(batch: Batch, index: int, data: bytes) -> bool:
            shared[BUSY] = index + 1
            fingerprint = probe(data)
            shared[BUSY] = 0
            if fingerprint is not None and fingerprint != wanted:
                self._report_other(batch, index, fingerprint, len(data))
            return fingerprint == wanted

        while batch is not None and batch.order == TRY:
            for offset, value in enumerate(
                (batch.order, batch.until, batch.count, batch.size_bytes, batch.number)
            ):
                self._shared[8 + offset] = value
            self._channel.send(self._commands.search(batch, is_wanted, start))
            batch = self._commands.receive()
            start = 0
        self._shared[LEAVING] = 1

    def _after_death(self, batch: Batch, index: int, code: int, hung: bool) -> int:
        """Return the verdict on the candidate that the tester was running when it died."""
        data = batch.one(index)
        fingerprint, failure = self._of_death(code, hung)
        if failure.kind == "death" and self._want.fingerprint in (
            fingerprint,
            self._memory_fingerprint(failure),
        ):
            # Our memory limit may have caused the death. Check that with a second run, as the
            # confirmation of a crash does.
            return self._apart(batch, index, data)
        if fingerprint == self._want.fingerprint:
            return WANTED
        self._report_other(batch, index, fingerprint, len(data))
        return OTHER

    # One clean process per candidate

    def _is_wanted_apart(self, batch: Batch, index: int, data: bytes) -> bool:
        return self._apart(batch, index, data) == WANTED

    def _apart(self, batch: Batch, index: int, data: bytes) -> int:
        code, hung = self._run_apart(batch, index, data, limited=True)
        if self._shared[LEAVING]:
            return self._shared[VERDICT]
        fingerprint, failure = self._of_death(code, hung)
        if failure.kind == "death" and not self._spec.variables:  # a sanitizer has the same limit
            again, hung = self._run_apart(batch, index, data, limited=False)
            if again != code or hung or self._shared[LEAVING]:
                fingerprint = self._memory_fingerprint(failure)
        if fingerprint == self._want.fingerprint:
            return WANTED
        self._report_other(batch, index, fingerprint, len(data))
        return OTHER

    def _run_apart(
        self, batch: Batch, index: int, data: bytes, *, limited: bool
    ) -> tuple[int, bool]:
        """Run a candidate in a clean process, and return its exit code and whether it hung.

        If the process finishes normally, it sets `LEAVING` and `VERDICT` in the shared counters.
        """

        def run() -> None:
            if limited:
                limits.limit_memory(self._memory_mib)
            _discard_output()
            probe = self._probe()
            self._shared[BUSY] = 1
            fingerprint = probe(data)
            self._shared[BUSY] = 0
            verdict = PASSED if fingerprint is None else OTHER
            if fingerprint == self._want.fingerprint:
                verdict = WANTED
            elif fingerprint is not None and limited:
                self._report_other(batch, index, fingerprint, len(data))
            self._shared[VERDICT] = verdict
            self._shared[LEAVING] = 1

        self._shared[BUSY] = self._shared[LEAVING] = 0
        memory_bytes = 0 if limited else 2 * self._memory_mib << 20
        return self._wait(self._fork(run), memory_bytes)

    # Shared by both modes

    def _wait(self, pid: int, memory_bytes: int = 0) -> tuple[int, bool]:
        if self._spec.memory_limit == "resident":
            memory_bytes = self._memory_mib + limits.SANITIZER_MIB << 20
        # A check may wait for a reply that never comes, and fail only then.
        asleep = max(self._asleep, int(self._want.limit_s / LOOK_S))
        ended = Vigil(pid, self._shared, self._want.limit_s, memory_bytes, asleep).wait()
        confinement.clean_up_after(pid)
        return ended

    def _fork(self, run: Callable[[], object]) -> int:
        pid = os.fork()
        if pid == 0:
            code = 0
            try:
                limits.die_with_parent()
                confinement.begin_executing(self._spec, self._folder)
                server_probes.request(self._spec, self._folder)
                waits.listeners.append(self._count_wait)
                if self._loaded is None:
                    self._loaded = load_job(self._spec, instrumented=False)
                run()
            except FarmError as error:  # a backend or a setup may fail at any import
                self._channel.send(Refused(str(error), error.exit_code))
            except BaseException:  # our own bug must not look like a crash of the subject
                self._channel.send(InternalError(traceback.format_exc()))
                code = INTERNAL_ERROR
            os._exit(code)
        return pid

    def _count_wait(self) -> None:
        self._shared[WAITS] += 1

    def _probe(self) -> Callable[[bytes], str | None]:
        """Return a function that runs one candidate and returns the name of its failure, or None.

        Call this once per process.
        """
        loaded = self._loaded
        assert loaded is not None, "a fork has imported the subject"
        run = loaded.run
        subject = loaded.adapter
        assess = assessor(loaded, self._spec.check)
        wanted = self._want.fingerprint
        resource.every = 1 if self._want.measure else NEVER
        count = 0
        by_message = bool(self._want.splits)
        known: dict[object, str] = {}
        threads = set(threading.enumerate())

        def execute(data: bytes) -> BaseException | None:
            nonlocal count
            count += 1
            last_input.write(self._current_input, data)
            try:
                run(data, subject)
                if uncaught_errors.noted or threading.active_count() > len(threads):
                    uncaught_errors.settle(threads)
            except BaseException as error:  # every exception is a verdict
                return error
            return None

        def probe(data: bytes) -> str | None:
            *earlier, last = input_sequences.split(data)
            delayed = [*filter(servers.is_failure, map(execute, earlier))]
            error = execute(last)
            is_prompt = error is not None
            if error is None:
                is_late = not self._shared[PROMPT]
                error = delayed[-1] if delayed else servers.late_failure(waits=is_late)
            if error is None or servers.is_undecided(error):
                return None
            let_go(error)
            if confinement.blocked_attempt(error):
                return None
            path = path_of(error)
            fingerprint = None if by_message else known.get(path)
            if len(known) > MAX_PATHS:
                known.clear()
            if (
                fingerprint is None or fingerprint == wanted
            ):  # never accept a candidate on a cached name
                known[path] = fingerprint = self._fingerprint(servers.failure_of(error))
            if fingerprint == wanted and self._is_weaker(assess(error, last)):
                return None  # it shows the same crash, but would convince nobody
            self._shared[PROMPT] |= is_prompt and fingerprint == wanted
            return fingerprint

        flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
        sanitizer.write_faults_to(os.open(self._folder / "fault.txt", flags, 0o644))
        Watchdog(self._want.limit_s, lambda: count, execute.__code__, lambda: None).start()
        return probe

    def _is_weaker(self, found: Demonstration | None) -> bool:
        return found is not None and found.weakness > self._want.weakness

    def _of_death(self, code: int, hung: bool) -> tuple[str, Failure]:
        from fuzzfarm.harness.failures.extension_reports import failure_in

        failure = failure_in(self._folder, code, self._spec.sys_path, hung=hung)
        if hung:
            failure = as_hang(failure)
        elif self._spec.variables and code == -signal.SIGKILL:  # sent by `Vigil`
            failure = dataclasses.replace(failure, kind="memory", type="MemoryError")
        return self._fingerprint(failure), failure

    def _memory_fingerprint(self, failure: Failure) -> str:
        """Return the name of a process crash that happens only under the memory limit."""
        called = None if failure.tool else failure.culprit
        return self._fingerprint(
            Failure("memory", failure.type, frames=failure.frames, culprit=called)
        )

    def _fingerprint(self, failure: Failure) -> str:
        return self._want.name_of(failure, self._own)

    def _report_other(self, batch: Batch, index: int, fingerprint: str, size: int) -> None:
        """Report a different crash if it is new to this process, or if its input is at most half as
        large as before.
        """
        best = self._others.get(fingerprint)
        if (best is None and len(self._others) < MAX_OTHERS) or (best or 0) >= 2 * max(size, 1):
            self._others[fingerprint] = size
            self._channel.send(Other(batch.number, index, fingerprint))


def _discard_output() -> None:
    """Discard stdout and stderr, so that output from many thousands of candidates cannot fill the
    disk.
    """
    nowhere = os.open(os.devnull, os.O_WRONLY)
    for fd in (1, 2):
        os.dup2(nowhere, fd)
    os.close(nowhere)


def main(arguments: list[str]) -> int:
    """Try candidates for the job in the spec file named by the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    sys.path.extend(path for path in spec.sys_path if path not in sys.path)
    channel = Channel(spec.event_fd)
    orders = limits.orders_apart()
    loaded = None
    # Enable this before importing the subject. A subject that handles signals itself, such as a
    # WebAssembly runtime, then sees its traps first, and they do not kill the process. Enabling
    # faulthandler again only changes its output file.
    sanitizer.write_faults_to(2)
    confinement.begin_loading(spec)
    if arguments[1:] != [LATE]:
        try:
            loaded = load_job(spec, instrumented=False)
        except FarmError as error:
            channel.send(Refused(str(error), error.exit_code))
            return 0
        if not confinement.can_fork():
            confinement.forget_writes()
            os.dup2(orders, 0)
            command = early_start.command(__spec__.name, *arguments, LATE)
            os.execve(sys.executable, command, os.environ | sanitizer.variables)
    startup.loaded()
    warden = Warden(loaded, spec, channel, orders)
    channel.send_ready()
    warden.serve()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
