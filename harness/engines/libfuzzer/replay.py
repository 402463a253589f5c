"""The process that runs one input in a binary, and stores the failure for the supervisor.

Given several inputs, it first skips those that pass, all in one process. It then waits
briefly for further inputs, because starting it costs ten times as much as starting the binary.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import select
import sys
import textwrap
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.libfuzzer import driver
from fuzzfarm.harness.engines.libfuzzer.binary import NO_TIMEOUT, Binary
from fuzzfarm.harness.engines.libfuzzer.engine import FAILURE_FILE
from fuzzfarm.harness.engines.libfuzzer.process import BinaryProcess, Stopwatch
from fuzzfarm.harness.engines.libfuzzer.runner import BinaryRunner, DoesNotStart
from fuzzfarm.harness.failures.failure import Failure, to_record
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Begun, Ended
from fuzzfarm.harness.workers.protocol.spec import PASSED, UNLOADABLE, Spec

VARIABLE: Final = "RUST_LIBFUZZER_DEBUG_PATH"
"""With this variable, libfuzzer-sys writes the input's `Debug` form to a file and runs nothing."""
_LIMIT_S: Final = 2.0
_MOST_BYTES: Final = 4000
IDLE_S: Final = 5.0
"""The time after which a process without a request exits, and frees its symbolizer's memory."""


def _serve(spec: Spec, channel: Channel, binary: Binary) -> int:
    folder, heartbeat = pathlib.Path(spec.folder), driver.Heartbeat(channel)
    files, clean = spec.inputs, _surroundings(binary)
    with contextlib.closing(BinaryRunner(binary, folder, heartbeat)) as runner:
        while True:
            code = _replay(files, runner, binary, folder, heartbeat)
            channel.send(Ended(code))
            line = sys.stdin.readline() if select.select([sys.stdin], [], [], IDLE_S)[0] else ""
            if not line or _surroundings(binary) != clean:
                return code
            files = json.loads(line)["inputs"]
            channel.send(Begun(os.getpid()))


def _surroundings(binary: Binary) -> list[int]:
    """Return a value that changes when the binary is rebuilt, or leaves a file in its folders."""
    try:
        paths = (binary.path, os.curdir, os.environ.get("TMPDIR", os.curdir))
        return [pathlib.Path(path).stat().st_ctime_ns for path in paths]
    except OSError:
        return []


def _replay(
    files: Sequence[str],
    runner: BinaryRunner,
    binary: Binary,
    folder: pathlib.Path,
    on_poll: Callable[[], None],
) -> int:
    (folder / FAILURE_FILE).unlink(missing_ok=True)
    passed = _passing(binary, files[:-1], folder, on_poll)
    (folder / PASSED).write_text(str(passed), encoding="ascii")
    data = pathlib.Path(files[passed]).read_bytes()
    try:
        failure = runner.run(data, binary.check.timeout_s)
    except DoesNotStart:
        (folder / UNLOADABLE).touch()
        raise
    if failure is None:
        return 0
    failure = with_typed_input(failure, data, binary, runner, folder)
    (folder / FAILURE_FILE).write_text(json.dumps(to_record(failure)), encoding="utf-8")
    return 1


def _passing(
    binary: Binary, files: Sequence[str], folder: pathlib.Path, on_poll: Callable[[], None]
) -> int:
    """Return how many files at the start of the list pass when one process runs them all.

    Together they get the time limit of one input, so no slow input is among them.
    """
    if not files:
        return 0
    command = binary.command(str(folder), f"-timeout={NO_TIMEOUT}", *files)
    with contextlib.closing(BinaryProcess(command, binary.environment(leaks=True))) as process:
        watch = Stopwatch(process.pid)
        while (code := process.wait()) is None and watch.read() < binary.check.timeout_s:
            process.read()
            on_poll()
            if watch.resident_mib > binary.check.memory_mib:
                return 0
        process.read()
    output = process.text
    done = (at for at in range(len(files), 0, -1) if f"Executed {files[at - 1]} in " in output)
    count = next(done, 0)
    if code == 0:
        return count
    # Some leaks show only at the exit, and a report there may be about any of the files.
    return 0 if count == len(files) else _passing(binary, files[:count], folder, on_poll)


def main(arguments: list[str]) -> int:
    """Replay the input of the specification file that is the only argument."""
    return driver.main(arguments, _serve)


def with_typed_input(
    failure: Failure, data: bytes, binary: Binary, runner: BinaryRunner, folder: pathlib.Path
) -> Failure:
    """Return the failure with the typed input after its report, if the target has one."""
    if not binary.elf.mentions(VARIABLE.encode()):
        return failure
    path, usual = folder / "typed-input", binary.variables
    path.unlink(missing_ok=True)
    binary.variables = {**usual, VARIABLE: str(path)}
    try:
        runner.run(data, _LIMIT_S, leaks=False)
        with path.open("rb") as file:
            value = file.read(_MOST_BYTES).decode(errors="replace").strip()
            rest = " …" if file.read(1) else ""
    except OSError:  # making the value is what fails
        return failure
    finally:
        binary.variables = usual
    # A target that takes bytes prints them as a list, which adds nothing to the hex dump.
    if not value or str(list(data[:_MOST_BYTES])).startswith(value):
        return failure
    shown = textwrap.indent(value + rest, "    ")
    return dataclasses.replace(failure, text=f"{failure.text.rstrip()}\n\ntyped input:\n{shown}\n")
