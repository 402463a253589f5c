"""Replays inputs without coverage, each in a clean process with the limits of a worker.

This process imports the subject and forks once per request. The fork runs one input and exits.
Requests are JSON lines on stdin with the fields `job`, `check`, `input`, `folder`, `limited`
(whether to limit memory), `explains`
(whether a failure gets its calls and its test), `explained` (the fingerprints that do not),
`shared` (see `shared_replay`) and `may_fork`.
Replies go to the channel: `Begun` with the fork's PID, `Replayed` unless the fork died, and `Ended`
with its exit code.

If the subject starts threads or opens a database on import, this process cannot be forked, so it
runs one input itself and exits. If `Spec.probe` is set, the subject is instrumented; see `probe`.
"""

from __future__ import annotations

import _lsprof
import contextlib
import dataclasses
import functools
import importlib
import json
import os
import pathlib
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Collection, Iterator
from types import CodeType, ModuleType
from typing import Any, Final, TextIO

from fuzzfarm.harness.failures.check_errors import check_error
from fuzzfarm.harness.failures.failure import to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.frames import OURS
from fuzzfarm.harness.failures.judgement import Judgement
from fuzzfarm.harness.sandbox.attempts import UNFINISHED
from fuzzfarm.harness.workers import (
    confinement,
    limits,
    machine_calls,
    sanitizer,
    server_probes,
    servers,
    shared_replay,
    startup,
    stored_values,
    uncaught_errors,
)
from fuzzfarm.harness.workers.doubts import Doubts
from fuzzfarm.harness.workers.failure_recorder import let_go
from fuzzfarm.harness.workers.loading import Loaded, load_job, send_limits
from fuzzfarm.harness.workers.protocol import case_log, last_input, outlines
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import (
    Begun,
    Ended,
    InternalError,
    Refused,
    Replayed,
)
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.timing import import_time
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import end_own_group
from fuzzfarm.targets.toolkit import (
    attempts,
    calls,
    caveats,
    input_sequences,
    large_growth,
    notes,
    remarks,
    resource,
    rules,
)
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.explanations import FailedCase

LIMIT_S: Final = 0.2
"""The CPU seconds after which recording stops, so that its cost cannot cause a hang."""
INTERNAL_ERROR = 70
PROGRAM = "program.txt"
"""The file, in an execution's folder, with the steps that a Hypothesis test case performed."""
NOTES = "notes.txt"
"""The file, in an execution's folder, with the notes of a check that takes bytes."""
CAVEATS = "caveats.json"
"""The file, in an execution's folder, with the caveats of an input that passed."""
SMALLER = "smaller"
"""The file, in an execution's folder, with a smaller input that causes the same leak.

It is empty if none was found.
"""
REPORTERS = "reporters"
"""The file, in an execution's folder, with our modules that the report of a failure imported."""
PROBE_LIMIT_S = deadlines.scaled(150.0)
"""The wall-clock seconds that confirming a leak may take, in addition to one execution's limit."""


# The profiler is written in C. A tracer in Python would appear in the stack of a RecursionError.
def with_recorded_calls(
    execute: Callable[[bytes], BaseException | None], data: bytes, adapter: object, spec: Spec
) -> BaseException | None:
    """Execute an input, and add a caveat with its calls if it passes and all of them are known."""
    # A probe needs the profiling hook itself, and a measurement of growth needs the timer.
    is_taken = spec.probe or "cProfile" in sys.modules or data.startswith(large_growth.LARGE)
    if not isinstance(adapter, Callback) or is_taken or threading.active_count() > 1:
        return execute(data)
    profiler, is_complete = _lsprof.Profiler(subcalls=False, builtins=False), True

    def give_up(*_: object) -> None:
        nonlocal is_complete
        is_complete = False
        profiler.disable()

    signal.signal(signal.SIGPROF, give_up)
    signal.setitimer(signal.ITIMER_PROF, LIMIT_S)
    profiler.enable()
    error = execute(data)
    profiler.disable()
    signal.setitimer(signal.ITIMER_PROF, 0)
    if error is None and is_complete:
        codes = [entry.code for entry in profiler.getstats() if isinstance(entry.code, CodeType)]
        calls = set(_names_of(codes))
        if "threading:Thread.start" not in calls:  # the calls of other threads are not seen
            caveats.add(caveats.Kind.CALLED_ONLY, " ".join(sorted(calls)))
    return error


def _names_of(codes: list[CodeType]) -> Iterator[str]:
    """Yield `MODULE:FUNCTION` for the code that belongs to a module."""
    files = {code.co_filename for code in codes}
    for name, module in [*sys.modules.items()]:
        if issubclass(type(module), ModuleType):
            # An ordinary look-up would make a lazy module load itself.
            file = object.__getattribute__(module, "__dict__").get("__file__")
            if file in files:
                own = (code for code in codes if code.co_filename == file)
                yield from (f"{name}:{code.co_qualname}" for code in own)


def _answer(spec: Spec, loaded: Loaded, channel: Channel, request: dict[str, Any]) -> None:
    """Run the input or inputs of a request in this process, which must be clean."""
    folder = pathlib.Path(request["folder"])
    data = pathlib.Path(request["input"]).read_bytes()
    _confine(spec, loaded, folder, is_limited=request["limited"])
    if request["shared"]:
        shared_replay.execute_all(loaded, channel, folder, data)
    elif input_sequences.expected(data) is not None:
        _probe_for_leak(loaded, channel, folder, data)
    else:
        execute_one(spec, loaded, channel, request, data)


def execute_one(
    spec: Spec, loaded: Loaded, channel: Channel, request: dict[str, Any], data: bytes
) -> None:
    """Run one input, and report the outcome."""
    folder = pathlib.Path(request["folder"])
    *earlier, data = input_sequences.split(data)
    memory = last_input.create(folder, max(map(len, (*earlier, data))))
    run = telling(loaded, folder / PROGRAM)
    runs = 0
    threads = set(threading.enumerate())

    def execute(data: bytes) -> BaseException | None:
        nonlocal runs
        runs += 1
        last_input.write(memory, data)
        try:
            with contextlib.ExitStack() as stack:
                if loaded.case is not None:
                    stack.enter_context(case_log.writing(folder, is_last=runs > len(earlier)))
                if runs > len(earlier):
                    stack.enter_context(stored_values.exchanging(folder))
                run(data, loaded.adapter)
            uncaught_errors.settle(threads)
        except BaseException as error:  # any exception is the requested outcome
            return error
        return None

    Watchdog(loaded.check.timeout_s, lambda: runs, execute.__code__, lambda: None).start()
    with (folder / "fault.txt").open("w", encoding="utf-8") as fault:
        sanitizer.write_faults_to(fault.fileno())
        delayed = [*filter(servers.is_failure, map(execute, earlier))]
        undecided = remarks.untested_counts()
        rejected = remarks.rejection_counts()
        if loaded.case is None:
            _record_notes(folder / NOTES)
        caveats.observed.clear()
        with rules.watching() as use, calls.recording() as made:
            error = with_recorded_calls(execute, data, loaded.adapter, spec)
        if error is None:
            error = delayed[-1] if delayed else servers.late_failure()
        if error is None:
            _write_caveats(loaded, folder, data, rejected)
    error = None if servers.is_undecided(error) else error
    refusal = _refusal(loaded, error, undecided)
    if refusal or error is None:
        machine_calls.store(loaded, attempts.latest(), None, folder)
        channel.send(refusal or Replayed(None, None))
        return
    # Showing the calls needs memory, which may be what has run out.
    shown = () if isinstance(error, MemoryError) else made
    failed = FailedCase(request["check"], *loaded.opened(data), error, shown, attempts.latest())
    judgement = _judgement(loaded, failed, use, undecided)
    # Calls cannot show a failure that needs earlier inputs.
    explains = request["explains"] and not earlier
    with _noting_imports(folder):
        for message in _reports(loaded, spec, failed, judgement, explains, request["explained"]):
            channel.send(message)
    machine_calls.store(loaded, failed.attempt, error, folder)


def _confine(spec: Spec, loaded: Loaded, folder: pathlib.Path, *, is_limited: bool) -> None:
    confinement.begin_executing(spec, folder)
    server_probes.request(spec, folder)
    if is_limited:
        limits.limit_memory(loaded.check.memory_mib)


def _judgement(
    loaded: Loaded, failed: FailedCase, use: rules.FeatureUse, undecided: dict[str, int]
) -> Judgement | None:
    """Return the judgement of a failure, if the subject is the user's."""
    if not loaded.subject.of_target:
        return None
    judgement = Judgement.of(failed.error, use, failed.calls)
    return dataclasses.replace(judgement, is_untested=remarks.untested_counts() != undecided)


def caveats_in(folder: pathlib.Path) -> tuple[caveats.Caveat, ...]:
    """Return the caveats that an execution has left in its folder."""
    if not (folder / CAVEATS).is_file():
        return ()
    records = json.loads((folder / CAVEATS).read_bytes())
    return tuple(caveats.Caveat(caveats.Kind(kind), text) for kind, text in records)


def _write_caveats(
    loaded: Loaded, folder: pathlib.Path, data: bytes, rejected: dict[str, int]
) -> None:
    """Store the caveats of a pass. `rejected` has the counts of rejections before the input."""
    if isinstance(loaded.adapter, caveats.Witness) and (reason := loaded.adapter.why_not_run(data)):
        caveats.not_run(reason)
    found = [*caveats.observed]
    if blocked := confinement.blocked_server():
        found.append(caveats.Caveat(caveats.Kind.NOT_RUN, blocked))
    for key, count in remarks.rejection_counts().items():
        rejection = remarks.Rejection.from_key(key)
        if count > rejected.get(key, 0) and rejection.rule == "allowed":
            found.append(caveats.Caveat(caveats.Kind.ALLOWED_ERROR, rejection.exception))
    if found:
        (folder / CAVEATS).write_text(json.dumps(found), encoding="utf-8")


def _refusal(
    loaded: Loaded, error: BaseException | None, undecided: dict[str, int]
) -> Refused | None:
    """Return the reason why an execution gives no verdict, or None if it gives one.

    `undecided` has the counts of `remarks.untested` before the execution.
    """
    if isinstance(error, FarmError):  # the check cannot accept this input
        return confinement.refusal(error)
    if error is None:
        for reason, count in remarks.untested_counts().items():
            if count > undecided.get(reason, 0):  # a stored crash must not count as fixed
                text = f"the input neither passed nor failed, because {reason}"
                return Refused(text, MissingError.exit_code)
        return None
    let_go(error)
    if blocked := confinement.blocked_attempt(error):  # it neither passed nor failed
        return Refused(f"{UNFINISHED}: {blocked}", MissingError.exit_code)
    if found := check_error(error, loaded.own):
        return Refused(f"{found.name}: {found.detail}", INTERNAL_ERROR)
    return None


def _reports(
    loaded: Loaded,
    spec: Spec,
    failed: FailedCase,
    judgement: Judgement | None,
    explains: bool,
    explained: Collection[str],
) -> Iterator[Replayed]:
    """Yield the message for a failure, and yield it again as its demonstration grows.

    Explaining runs the subject again. If that kills this process, the last message stands.
    """
    failure = dataclasses.replace(servers.failure_of(failed.error), judgement=judgement)
    identity = fingerprint(failure, loaded.own)
    if loaded.explainer is None:
        yield Replayed(to_record(failure), identity)
        return
    from fuzzfarm.harness.workers.demonstrating import stages  # most targets do without it

    failed = dataclasses.replace(
        failed, crash_of=lambda error: fingerprint(servers.failure_of(error), loaded.own)
    )
    explains = explains and identity not in explained
    for demonstration in stages.of(loaded, spec, failed, explains=explains):
        demonstrated = dataclasses.replace(failure, demonstration=demonstration)
        yield Replayed(to_record(demonstrated), identity)


def _probe_for_leak(loaded: Loaded, channel: Channel, folder: pathlib.Path, row: bytes) -> None:
    """Repeat a sequence of inputs, and report whether they leak."""
    from fuzzfarm.harness.workers.leak_probe import LeakProbe  # few replays need it

    memory = last_input.create(folder, len(row))
    try:
        with (folder / "fault.txt").open("w", encoding="utf-8") as fault:
            sanitizer.write_faults_to(fault.fileno())
            leak = LeakProbe(loaded, functools.partial(last_input.write, memory)).run(row)
    except FarmError as error:
        channel.send(Refused(str(error), error.exit_code))
        return
    # A single input exhausted the memory, which is a separate crash and not a leak.
    except MemoryError:
        limits.lift_memory_limit()
        leak = None
    if leak is None:
        channel.send(Replayed(None, None))
    else:
        (folder / SMALLER).write_bytes(leak.smaller)
        channel.send(Replayed(to_record(leak.failure), fingerprint(leak.failure, loaded.own)))


def _record_notes(path: pathlib.Path) -> None:
    """Write the check's notes to `path` as they come, because the process may die."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    notes.record_with(lambda line: os.write(fd, f"{line}\n".encode(errors="backslashreplace")))


def telling(loaded: Loaded, path: pathlib.Path) -> Callable[[bytes, Any], object]:
    """Return a function that runs an input, and writes the steps of a test case to `path`.

    Each line is flushed, because the process may die at any step.
    """
    case = loaded.case
    if case is None:
        return loaded.run

    def write(item: object, program: TextIO) -> None:
        if not isinstance(item, outlines.Outline):
            print(item, file=program)

    def run(data: bytes, _subject: object) -> None:
        with path.open("w", encoding="utf-8", errors="backslashreplace", buffering=1) as program:
            notes.record_with(lambda line: print(line, file=program))
            try:
                if stored := machine_calls.requested():
                    machine_calls.play(loaded, stored)
                else:
                    case.describe(data, lambda item: write(item, program))
            finally:
                notes.record_with(None)

    return run


def serve(spec: Spec, channel: Channel, orders: int) -> None:
    """Answer requests from a descriptor until it is closed.

    Raise FarmError if a check cannot be loaded.
    """

    @functools.cache
    def load(check: str) -> Loaded:
        if spec.probe:
            from fuzzfarm.harness.workers import probe

            loaded = probe.load(spec, channel) or os._exit(0)
        else:
            loaded = load_job(dataclasses.replace(spec, check=check), instrumented=False)
        startup.loaded()
        send_limits(loaded, channel)
        return loaded

    import_time.connect(channel)
    confinement.begin_loading(spec)
    doubts = Doubts()
    confinement.on_block(doubts.add)
    load(spec.check)
    channel.send_ready()
    reporters: list[str] = []
    for line in os.fdopen(orders, encoding="utf-8"):
        request = json.loads(line)
        for name in reporters:  # each further failure would import them again
            importlib.import_module(name)
        loaded = load(request["check"])
        forks = request["may_fork"] and confinement.can_fork()
        pid = os.fork() if forks else 0
        if pid == 0:
            doubts.begin(pathlib.Path(request["folder"]), loaded.own)
            run = functools.partial(_run_and_leave, spec, loaded, channel, request, forks)
            if spec.probe:
                from fuzzfarm.harness.workers import probe

                probe.run(spec, run)
            run()
        channel.send(Begun(pid))
        _, status = os.waitpid(pid, 0)
        reporters = [] if spec.probe else _reporters_in(pathlib.Path(request["folder"]))
        channel.send(Ended(os.waitstatus_to_exitcode(status)))
        confinement.clean_up_after(pid)
    end_own_group()


@contextlib.contextmanager
def _noting_imports(folder: pathlib.Path) -> Iterator[None]:
    before = set(sys.modules)
    yield
    ours = [name for name in [*sys.modules] if name.startswith(OURS) and name not in before]
    with contextlib.suppress(OSError, MemoryError):  # the subject may have used up a resource
        (folder / REPORTERS).write_text(" ".join(ours), encoding="utf-8")


def _reporters_in(folder: pathlib.Path) -> list[str]:
    try:
        return (folder / REPORTERS).read_text(encoding="utf-8").split()
    except FileNotFoundError:  # the input has passed, or has ended its process
        return []


def _run_and_leave(
    spec: Spec, loaded: Loaded, channel: Channel, request: dict[str, Any], forked: bool
) -> None:
    code = 0
    try:
        if forked:
            limits.die_with_parent()
        else:
            channel.send(Begun(os.getpid()))
        _answer(dataclasses.replace(spec, job=request["job"]), loaded, channel, request)
    except BaseException:  # our own bug must not look like a crash of the subject
        channel.send(InternalError(traceback.format_exc()))
        code = INTERNAL_ERROR

    def exit_now() -> None:
        if not forked:
            channel.send(Ended(code))
        os._exit(code)

    loaded.wind_down(exit_now)


def main(arguments: list[str]) -> int:
    """Serve replay requests for the job whose specification file is the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    channel = Channel(spec.event_fd)
    orders = limits.orders_apart()
    resource.every = 1  # measure every execution, so that the verdict depends only on the input
    # Enable this before importing the subject. A subject that handles signals itself, such as a
    # WebAssembly runtime, then sees its traps first, and they do not kill the process. Enabling
    # faulthandler again only changes its output file.
    sanitizer.write_faults_to(2)
    try:
        serve(spec, channel, orders)
    except FarmError as error:
        channel.send(Refused(confinement.explained(error), error.exit_code))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
