"""The supervisor can stop, read and diagnose a worker process, however that process behaves."""

from __future__ import annotations

import contextlib
import json
import os
import select
import signal
import subprocess
import sys
import textwrap
import time
import types
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fuzzfarm.harness.engines import libfuzzer_output
from fuzzfarm.harness.engines.atheris.engine import WORKER
from fuzzfarm.harness.engines.python_program import PythonProgram
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.jobs import worker as module
from fuzzfarm.harness.jobs import worker as pipes
from fuzzfarm.harness.jobs.worker import MAX_LINE_BYTES, READ_BYTES, READS, Pipe, Worker
from fuzzfarm.harness.tests import starvation
from fuzzfarm.harness.tests.farm import PATIENCE_S, ROOT, pause
from fuzzfarm.harness.workers.protocol.messages import (
    INITIAL,
    Begun,
    Coverage,
    InternalError,
    Message,
)
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import running

Start = Callable[[str], Worker]

PRELUDE = """
import json, os, resource, signal, subprocess, sys
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
spec = json.load(open(sys.argv[1]))
events = spec["event_fd"]
def say(text=""):
    os.write(events, (json.dumps({"kind": "InternalError", "text": text}) + "\\n").encode())
"""
FOREVER = "while True: signal.pause()\n"


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Yield a function that starts a worker running the given code. Stop all workers afterwards."""
    workers: list[Worker] = []

    def begin(code: str) -> Worker:
        script = tmp_path / f"{len(workers)}.py"
        script.write_text(PRELUDE + textwrap.dedent(code), encoding="utf-8")
        python = tmp_path / f"python-{len(workers)}"
        python.write_text(f'#!/bin/sh\nexec "{sys.executable}" "{script}" "$5"\n')
        python.chmod(0o755)
        workers.append(
            Worker(
                PythonProgram("any", python, libfuzzer_output.parse),
                spec(tmp_path / f"job-{len(workers)}"),
            )
        )
        return workers[-1]

    yield begin
    for worker in workers:
        with contextlib.suppress(OSError):  # closed by its test
            worker.close()


def spec(folder: Path) -> Spec:
    return Spec("canary:sing", "fuzzfarm.targets.canary", "sing", "reference", str(folder))


def canary(folder: Path) -> Worker:
    """Start the real engine on the canary."""
    (folder / "corpus").mkdir(parents=True)
    spec = Spec(
        "canary:sing",
        "fuzzfarm.targets.canary",
        "sing",
        "reference",
        str(folder / "job"),
        corpus=str(folder / "corpus"),
    )
    return Worker(PythonProgram(WORKER, Path(sys.executable)), spec)


def texts(worker: Worker, count: int = 1) -> list[str]:
    """Return the texts that a test child sent. Such a child has only one kind of message."""
    return [
        message.text for message in receive(worker, count) if isinstance(message, InternalError)
    ]


def receive(worker: Worker, count: int = 1) -> list[Message]:
    """Return at least `count` messages."""
    received: list[Message] = []
    end_s = time.monotonic() + PATIENCE_S
    while len(received) < count:
        assert select.select([worker.fds[0]], [], [], max(end_s - time.monotonic(), 0))[0]
        assert time.monotonic() < end_s  # an ended worker sends nothing more
        received += worker.messages()
    return received


def open_fds() -> list[str]:
    return sorted(path.name for path in Path("/proc/self/fd").iterdir())


def gone(pid: int, within_s: float) -> bool:
    """Return whether a process ends in time. It need not be our child."""
    try:
        end = host.exit_of(pid)
    except ProcessLookupError:
        return True
    with contextlib.closing(end):
        return end.wait(within_s)


def state(pid: int) -> str:
    """Return the process state, which is `T` when it is stopped."""
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def reach(state_of: Callable[[], str], wanted: str) -> None:
    """Poll until the state is reached, because a signal takes time to arrive."""
    end_s = time.monotonic() + PATIENCE_S
    while state_of() != wanted:
        assert time.monotonic() < end_s
        select.select([], [], [], 0.005)


@pytest.mark.integration
@pytest.mark.parametrize("paused", [False, True])
def test_a_worker_stops_on_request(tmp_path: Path, paused: bool) -> None:
    """The real engine stops even while it is paused. Its remaining messages can still be read."""
    worker = canary(tmp_path)
    try:
        assert isinstance(receive(worker)[0], Begun)
        if paused:
            worker.pause()
        assert worker.ended() is None
        worker.ask_to_stop()
        assert worker.wait(PATIENCE_S)
        assert worker.ended() == 0
        assert not any(isinstance(message, InternalError) for message in worker.messages())
        assert read(worker.folder / "spec.json").event_fd >= 0
    finally:
        worker.close()


@pytest.mark.parametrize("paused", [False, True])
def test_an_unresponsive_worker_is_killed(start: Start, paused: bool) -> None:
    """A stop request has no effect, but killing works, even while the worker is paused."""
    worker = start(f"signal.signal(signal.SIGTERM, signal.SIG_IGN)\nsay()\n{FOREVER}")
    receive(worker)
    if paused:
        worker.pause()
    worker.ask_to_stop()
    assert not worker.wait(0.1)
    if paused:
        worker.pause()
    worker.kill()
    assert worker.ended() == -signal.SIGKILL


GRANDCHILD = f"""
code = "import signal\\nsignal.signal(signal.SIGTERM, signal.SIG_IGN)\\nprint(1, flush=True)\\n"
child = subprocess.Popen(
    [sys.executable, "-c", code + "while True: signal.pause()"], stdout=subprocess.PIPE
)
child.stdout.readline()
say(str(child.pid))
{FOREVER}
"""


def test_grandchildren_are_paused_and_killed_too(start: Start) -> None:
    """This holds even if the child itself has already died."""
    worker = start(GRANDCHILD)
    pid = int(texts(worker)[0])
    worker.pause()
    reach(lambda: state(worker.pid) + state(pid), "TT")
    worker.resume()
    reach(lambda: state(worker.pid) + state(pid), "SS")
    worker.send(signal.SIGKILL)
    assert worker.wait(PATIENCE_S)
    assert not gone(pid, 0.0)
    worker.close()
    assert gone(pid, PATIENCE_S)


PARENT = """
import os, pathlib, signal, sys
sys.path.insert(0, sys.argv[1])
from fuzzfarm.harness.jobs.tests.test_worker import canary, receive
worker = canary(pathlib.Path(sys.argv[2]))
receive(worker)
print(worker.pid, flush=True)
signal.pause()
"""


@pytest.mark.integration
def test_children_die_with_their_parent(tmp_path: Path) -> None:
    """A supervisor that is killed by SIGKILL leaves no worker behind."""
    parent = subprocess.Popen(
        [sys.executable, "-c", PARENT, str(ROOT), str(tmp_path)], stdout=subprocess.PIPE
    )
    try:
        assert parent.stdout is not None
        pid = int(parent.stdout.readline())
        assert not gone(pid, 0.0)
        parent.kill()
        assert gone(pid, PATIENCE_S)
    finally:
        parent.kill()
        parent.communicate()


@pytest.mark.integration
def test_long_lines_arrive_whole(start: Start) -> None:
    """A line that exceeds the pipe's buffer arrives in parts, between short lines."""
    worker = start(
        f"""
        say(text="before")
        line = (json.dumps({{"kind": "InternalError", "text": "x" * 5_000_000}}) + "\\n").encode()
        while line:
            line = line[os.write(events, line):]
        say(text="after")
        {FOREVER}
        """
    )
    assert texts(worker, 3) == ["before", "x" * 5_000_000, "after"]


def test_a_line_without_end_is_dropped() -> None:
    """The whole line is dropped, including its tail.

    The next line is read, and memory stays bounded.
    """
    pipe = Pipe()
    os.set_blocking(pipe.child_fd, False)
    received: list[bytes] = []
    rest = memoryview(b"first\n" + b"x" * (MAX_LINE_BYTES + 10 * READ_BYTES) + b"tail\nlast\n")
    while rest:
        with contextlib.suppress(BlockingIOError):
            while rest:
                rest = rest[os.write(pipe.child_fd, rest[: 1 << 20]) :]
        received += pipe.lines()
    received += pipe.lines()
    pipe.close_child()
    assert pipe.lines() == []
    pipe.close()
    assert received == [b"first", b"last"]


def test_a_child_that_writes_endlessly_does_not_block_the_supervisor() -> None:
    """One call reads a bounded number of bytes, even if the pipe is never empty."""
    pipe = Pipe()
    blocks = iter([b"y" * (READ_BYTES - 1) + b"\n"] * (READS + 1))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pipes, "os", types.SimpleNamespace(read=lambda _fd, _size: next(blocks)))
        lines = pipe.lines()
    pipe.close_child()
    pipe.close()
    assert len(lines) == READS
    assert READS * READ_BYTES <= MAX_LINE_BYTES


def test_noise_on_the_pipe_is_ignored(start: Start) -> None:
    """Code under test can write to any descriptor, and must not end a run by doing so."""
    worker = start(
        f"""
        half = b'{{"kind": "InternalError"}}'
        for noise in (b"\\xff\\x00", b"{{", b"7", b"[]", b"", b"{{}}", b"[" * 9999, half):
            os.write(events, noise + b"\\n")
        say(text="heard")
        {FOREVER}
        """
    )
    assert texts(worker) == ["heard"]


def test_a_child_that_closes_its_pipes_is_still_stopped(start: Start) -> None:
    worker = start(f"os.closerange(3, 4096)\n{FOREVER}")
    assert select.select([worker.fds[0]], [], [], PATIENCE_S)[0]
    assert worker.messages() == []
    assert worker.ended() is None
    worker.ask_to_stop()
    assert worker.wait(PATIENCE_S)
    assert cause_of(worker.ended() or 0) == "SIGTERM"


def test_stats_and_output_use_separate_channels(start: Start) -> None:
    """libFuzzer's lines arrive on their own pipe, and the subject's output goes to the log."""
    worker = start(
        """
        print("printed")
        os.write(spec["stats_fd"], b"#1\\tINITED cov: 2 ft: 3 \\xff\\n#2 to")
        say(os.environ["PYTHONHASHSEED"] + sys.stdin.read())
        """
    )
    assert worker.wait(PATIENCE_S)
    assert worker.messages() == [InternalError("0"), Coverage(2, 3, INITIAL, 1)]
    assert (worker.folder / "log.txt").read_text() == "printed\n"
    worker.send(signal.SIGTERM)  # it has ended, so no process gets it
    worker.ask_to_stop()


def test_a_silent_child_gets_escalating_signals(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first signal is one that Python code survives.

    The second ends the process with a stack dump.
    """
    monkeypatch.setattr(module, "NUDGE_S", 0.05)
    worker = start(
        f"""
        signal.signal(signal.SIGUSR1, lambda *_: say(text="awake"))
        say(text="ready")
        {FOREVER}
        """
    )
    receive(worker)
    worker.nudge_if_silent(3600.0)
    worker.pause()
    worker.nudge_if_silent(-1.0)  # a paused child may be silent
    assert not select.select([worker.fds[0]], [], [], 0.05)[0]
    worker.resume()
    worker.nudge_if_silent(-1.0)
    assert texts(worker) == ["awake"]
    while not worker.wait(0.02):  # it sends nothing more
        if not worker._hung:  # SIGKILL could overtake the abort signal
            worker.nudge_if_silent(-1.0)
    code = worker.ended()
    assert code == -signal.SIGABRT
    assert worker.death(code).kind == "hang"


@pytest.mark.integration
def test_a_busy_child_is_not_woken(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    """A silent child that uses CPU time is ended at once.

    If it were in Python code, its own watchdog would have fired.
    """
    monkeypatch.setattr(module, "DEAF_S", 0.05)
    worker = start("signal.signal(signal.SIGUSR1, lambda *_: say())\nsay()\nwhile True: pass")
    receive(worker)
    before_s = running.user_s(worker.pid)
    while running.user_s(worker.pid) <= before_s + 0.1:
        assert worker.ended() is None
        pause(0.02)
    worker.nudge_if_silent(-1.0)
    assert worker.wait(PATIENCE_S)
    assert worker.messages() == []
    assert worker.death(worker.ended() or 0).kind == "hang"


@pytest.mark.integration
def test_a_child_that_waits_for_a_cpu_is_not_taken_for_a_hang(start):
    code = "from fuzzfarm.harness.tests.starvation import starve\nsay()\nstarve(1.5)\nos._exit(0)"
    with starvation.busy_core():
        worker = start(code)
        receive(worker)
        while not worker.wait(0.02):
            worker.nudge_if_silent(1.0)
    assert worker.ended() == 0


def test_a_child_that_ignores_signals_is_killed(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The child ignores both signals, which leaves SIGKILL."""
    monkeypatch.setattr(module, "NUDGE_S", 0.05)
    deaf = "for n in (signal.SIGUSR1, signal.SIGABRT): signal.signal(n, signal.SIG_IGN)\n"
    worker = start(f"{deaf}say()\n{FOREVER}")
    receive(worker)
    end_s = time.monotonic() + PATIENCE_S
    while not worker.wait(0.02):
        worker.nudge_if_silent(-1.0)
        assert time.monotonic() < end_s
    assert worker.ended() == -signal.SIGKILL


def test_a_native_death_is_explained(start: Start) -> None:
    """The explanation has the signal and the Python stack."""
    worker = start(
        """
        import ctypes, faulthandler, pathlib
        faulthandler.enable(open(pathlib.Path(spec["folder"]) / "fault.txt", "w"))
        def reads_nowhere():
            ctypes.string_at(0)
        reads_nowhere()
        """
    )
    assert worker.wait(PATIENCE_S)
    code = worker.ended()
    assert code is not None
    failure = worker.death(code)
    assert (failure.kind, failure.type) == ("death", "SIGSEGV")
    assert "reads_nowhere" in [frame.function for frame in failure.frames]


@pytest.mark.parametrize(
    ("code", "words"), [(0, "exit 0"), (70, "exit 70"), (-11, "SIGSEGV"), (-200, "signal 200")]
)
def test_causes_of_death(code: int, words: str) -> None:
    """Exit codes and signals are described in words."""
    assert cause_of(code) == words


def test_a_worker_starts_without_leaks(start: Start) -> None:
    """Closing a worker releases all its descriptors, and no child inherits another child's."""
    before = open_fds()
    first = start(f"say()\n{FOREVER}")
    second = start("say(' '.join(os.listdir('/proc/self/fd')))")
    (fds,) = texts(second)
    spec = json.loads((second.folder / "spec.json").read_text())
    wanted = {"0", "1", "2", str(spec["event_fd"]), str(spec["stats_fd"])}
    assert len(set(fds.split()) - wanted) == 1  # the listing itself
    for worker in (first, second):
        worker.close()
    assert open_fds() == before
