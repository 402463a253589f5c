"""The parts of a worker process: last input, limits, channel and failure recorder."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import select
import signal
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from fuzzfarm.harness.engines.atheris.engine import WORKER
from fuzzfarm.harness.engines.python_program import PythonProgram
from fuzzfarm.harness.jobs.tests.test_worker import receive
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.tests.farm import (
    LIMIT_S,
    PATIENCE_S,
    ROOT,
    Example,
    bytecode_settings,
    write_project,
)
from fuzzfarm.harness.workers.failure_recorder import IMPROVEMENTS, FailureRecorder
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import FailureSeen, InternalError, from_line
from fuzzfarm.harness.workers.protocol.spec import Spec


def python(code: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run code in a fresh interpreter that can import fuzzfarm."""
    return subprocess.run(
        [sys.executable, "-c", textwrap.dedent(code), *arguments],
        env={"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), **bytecode_settings()},
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )


# last input


DIES = """
import os, pathlib, signal, sys
from fuzzfarm.harness.workers.protocol import last_input
memory = last_input.create(pathlib.Path(sys.argv[1]), 64)
data = os.fsencode(sys.argv[2])
if data != b"nothing":
    memory[16 : 16 + len(data)] = data
    memory[:8] = (len(data) + 1).to_bytes(8, "little")
os.kill(os.getpid(), signal.SIGKILL)
"""


@pytest.mark.parametrize(
    ("given", "found"), [("EX", b"EX"), ("", b""), ("y" * 64, b"y" * 64), ("nothing", None)]
)
def test_the_last_input_survives_any_death(tmp_path: Path, given: str, found: bytes | None) -> None:
    """The input that a killed process was executing can be read, even if it is empty."""
    assert last_input.read(tmp_path) is None
    assert python(DIES, str(tmp_path), given).returncode == -signal.SIGKILL
    assert last_input.read(tmp_path) == found


def test_a_damaged_last_input_is_none(tmp_path: Path) -> None:
    """A length that exceeds the file is rejected, and so is a file that is too short."""
    for content in (b"", b"\1", (12).to_bytes(16, "little") + b"0123456789", b"\xff" * 20):
        (tmp_path / last_input.NAME).write_bytes(content)
        assert not last_input.read(tmp_path)
    (tmp_path / last_input.NAME).write_bytes((11).to_bytes(16, "little") + b"0123456789")
    assert last_input.read(tmp_path) == b"0123456789"


# limits


@pytest.mark.integration
def test_hoarding_ends_in_a_memory_error() -> None:
    """The limit is added to the memory that is already in use."""
    done = python(
        """
        from fuzzfarm.harness.workers import limits
        limits.no_core_file()
        limits.limit_memory(64)
        hoard = []
        try:
            while True:
                hoard.append(bytearray(1 << 20))
        except MemoryError:
            count = len(hoard)
            del hoard
            print(count)
        """
    )
    assert 32 <= int(done.stdout) <= 64, done.stderr


def test_a_limit_is_only_lowered() -> None:
    """A lower limit of the user's stays. Raising it would need privileges anyway."""
    done = python(
        """
        import resource
        from fuzzfarm.harness.workers import limits
        limits.limit_memory(512)
        before = resource.getrlimit(resource.RLIMIT_AS)
        limits.limit_memory(1 << 20)
        print(resource.getrlimit(resource.RLIMIT_AS) == before)
        """
    )
    assert done.stdout == "True\n", done.stderr


def test_a_child_of_process_one_lives() -> None:
    """In a container the supervisor is process 1, so that parent does not imply its death."""
    done = python(
        """
        import os, select, sys
        from fuzzfarm.harness.workers import limits
        read, write = os.pipe()
        if os.fork():
            os.close(write)
            os._exit(0)  # the child's parent is process 1, or who stands in for it, from now on
        os.close(write)
        os.read(read, 1)
        select.select([], [], [], 0.1)
        limits.die_with_parent()
        print("alive", flush=True)
        """
    )
    assert done.stdout == "alive\n"


# channel and failure recorder


class RecordedChannel:
    """A channel whose lines are read back."""

    def __init__(self) -> None:
        self._read, self._write = os.pipe()
        os.set_blocking(self._read, False)
        self.channel = Channel(self._write)

    def messages(self) -> list[Any]:
        """Return the messages sent since the last call."""
        with contextlib.suppress(BlockingIOError):
            return [from_line(line) for line in os.read(self._read, 1 << 20).splitlines()]
        return []

    def close(self) -> None:
        for fd in (self._read, self._write):
            os.close(fd)


@pytest.fixture
def recorded() -> Iterator[RecordedChannel]:
    """Yield a channel whose messages can be read back."""
    made = RecordedChannel()
    yield made
    made.close()


def fails(data: bytes) -> None:
    """Fail in two ways, the first of which has two call paths."""
    if data.startswith(b"a"):
        raise KeyError("a")
    if data.startswith(b"b"):
        fails(b"a")
    raise LookupError(data)


def keep(recorder: FailureRecorder, data: bytes) -> None:
    try:
        fails(data)
    except LookupError as error:
        recorder.keep(error, data)


def occurrences(recorded):
    return [message for message in recorded.messages() if isinstance(message, FailureSeen)]


def test_a_failure_is_kept_once_and_then_counted(tmp_path: Path, recorded: RecordedChannel) -> None:
    """Each fingerprint is reported once, with its input in a file. Repeats are only counted."""
    recorder = FailureRecorder(recorded.channel, tmp_path, (__name__,))
    for data in (b"a12", b"a34", b"x12", b"a56", b"x34"):
        keep(recorder, data)
    first, second = occurrences(recorded)
    assert isinstance(first, FailureSeen)
    assert Path(first.input).read_bytes() == b"a12"
    assert Path(second.input).read_bytes() == b"x12"
    assert first.failure["type"] == "KeyError"
    counts = {first.fingerprint: 3, second.fingerprint: 2}
    assert recorder.take_counts() == counts
    assert recorder.take_counts() == {}


def test_smaller_inputs_are_kept_a_few_times(tmp_path: Path, recorded: RecordedChannel) -> None:
    """An input must be the smallest so far. After the first few, it must be a fifth smaller."""
    recorder = FailureRecorder(recorded.channel, tmp_path, (__name__,))
    sizes = range(60, 20, -1)
    for size in sizes:
        keep(recorder, b"a" * size)
        keep(recorder, b"a" * 61)
    kept = [len(Path(message.input).read_bytes()) for message in occurrences(recorded)]
    assert kept == [*sizes[: 1 + IMPROVEMENTS], 41, 32, 25]
    assert sum(recorder.take_counts().values()) == 2 * len(sizes)


@pytest.mark.integration
def test_a_line_is_sent_whole(recorded: RecordedChannel) -> None:
    """A line that exceeds the pipe's buffer arrives whole.

    If the reader is gone, the child exits quietly.
    """
    code = """
    import os, sys
    from fuzzfarm.harness.workers.protocol import messages
    from fuzzfarm.harness.workers.protocol.channel import Channel
    channel = Channel(int(sys.argv[1]))
    channel.send(messages.InternalError("x" * 3_000_000))
    assert not channel.busy
    while True:
        channel.send(messages.Over())
    """
    ours, theirs = os.pipe()
    child = subprocess.Popen(
        [sys.executable, "-c", textwrap.dedent(code), str(theirs)],
        pass_fds=(theirs,),
        env={"PYTHONPATH": str(ROOT)},
    )
    os.close(theirs)
    try:
        line = b""
        while b"\n" not in line:
            assert select.select([ours], [], [], PATIENCE_S)[0]
            line += os.read(ours, 1 << 20)
        assert len(json.loads(line.partition(b"\n")[0])["text"]) == 3_000_000
        os.close(ours)
        assert child.wait(PATIENCE_S) == 0
    finally:
        child.kill()
        child.wait()


HOARDER = Example(
    """
    def hoard():
        lungs = []
        for size in (1 << 20, 1 << 16, 1 << 13):
            try:
                while True:
                    lungs.append(bytes(size))
            except MemoryError:
                pass
        while True:  # a little is left, enough for a traceback that keeps these lungs alive
            lungs.append(bytes(1 << 12))

    def make():
        def subject(data):
            if data[:1] == b"M":
                hoard()
            if data[:1] == b"N":
                try:
                    hoard()
                except MemoryError as error:
                    raise ValueError("no memory") from error
        return subject
    """
)


@pytest.mark.integration
@pytest.mark.parametrize("seed", [b"M", b"N"])
def test_exhausted_memory_does_not_end_the_job(tmp_path: Path, seed: bytes) -> None:
    """A failure with no memory left is recorded like any other, and the job continues."""
    hoarder = dataclasses.replace(HOARDER, seeds=(seed,))
    project = write_project(tmp_path / "project", {"hoarder": hoarder})
    (tmp_path / "corpus").mkdir()
    spec = Spec(
        "hoarder:read@own",
        "examples.hoarder",
        "read",
        "own",
        str(tmp_path / "job"),
        corpus=str(tmp_path / "corpus"),
        seeds=(str(project / "examples" / "hoarder" / "corpus" / "seeds"),),
        sys_path=(str(project),),
        executions=200,
    )
    worker = Worker(PythonProgram(WORKER, Path(sys.executable)), spec)
    try:
        assert worker.wait(LIMIT_S)
        messages = receive(worker)
    finally:
        worker.close()
    log = (worker.folder / "log.txt").read_text()
    assert [message for message in messages if isinstance(message, InternalError)] == [], log
    occurrences = [message for message in messages if isinstance(message, FailureSeen)]
    assert seed in {Path(said.input).read_bytes()[:1] for said in occurrences}
    types = {said.failure["type"] for said in occurrences}
    # CPython raises SystemError if no memory is left to create the intended exception.
    assert types <= {"MemoryError", "ValueError", "SystemError"}
