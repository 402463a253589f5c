"""The sandboxed process that runs one input with the hooks, and without them if it fails.

Given several inputs, it first skips those that pass, all in one process.
It prints the output and returns the exit code of the run that counts.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import pathlib
import re
import signal
import time
from collections.abc import Callable, Sequence
from typing import BinaryIO, Final

from fuzzfarm.harness.engines.go import launching
from fuzzfarm.harness.engines.go.control import Control, GoExecution
from fuzzfarm.harness.engines.libfuzzer.process import BinaryProcess, Stopwatch
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Begun, Progress, Refused
from fuzzfarm.harness.workers.protocol.spec import PASSED, read
from fuzzfarm.targets.frontends.gofuzz import edited_files
from fuzzfarm.targets.support.errors import FarmError

HEARTBEAT_S: Final = 0.5
SHARED_S: Final = 2.0
SHARED_MIB: Final = 512
"""The limits of a process with several inputs. The input that reaches one runs by itself."""
_BEGUN: Final = re.compile(rb"=== RUN   \w+/%b\d+\n" % launching.INPUT.encode())
_PASSED: Final = re.compile(rb"--- PASS: \w+/%b(\d+) " % launching.INPUT.encode())


def _heartbeat(channel: Channel) -> Callable[[], None]:
    """Return a function that extends the supervisor's deadline."""
    sent_s = 0.0

    def beat() -> None:
        nonlocal sent_s
        if time.monotonic() - sent_s > HEARTBEAT_S:
            sent_s = time.monotonic()
            channel.send(Progress(1, 0.0, {}, (), 0, 0, 0))

    return beat


def _first_run(command: Sequence[str], channel: Channel, log: BinaryIO) -> GoExecution:
    """Run the input under the supervisor's limits, and pass its output on."""
    with contextlib.closing(BinaryProcess(command, os.environ)) as process:
        channel.send(Begun(process.pid))
        while True:
            code = process.wait()
            log.write(process.read()[0])
            log.flush()
            if code is not None:
                return GoExecution(code, process.text)


def _passing(command: Sequence[str], inputs: Sequence[bytes], testdata: pathlib.Path) -> int:
    """Return how many inputs at the start of the list pass when one process runs them all."""
    if not inputs:
        return 0
    files = [testdata / f"{launching.INPUT}{number:08}" for number in range(len(inputs))]
    for file, data in zip(files, inputs, strict=True):
        file.write_bytes(data)
    # The last argument is the pattern for one input, which then matches their common prefix.
    for_all = [*command[:-1], command[-1].removesuffix("$"), "-test.failfast"]
    output = bytearray()
    with contextlib.closing(BinaryProcess(for_all, os.environ)) as process:
        watch = Stopwatch(process.pid)
        code = None
        while code is None and watch.read() < SHARED_S and watch.resident_mib < SHARED_MIB:
            code = process.wait()
            output += process.read()[0]
    for file in files:
        file.unlink()
    if code != 0:  # Go prints the results only at the end
        ended = min(len(_BEGUN.findall(output)), len(inputs)) - 1
        if b"\nPASS\n" in output:  # TestMain has failed, for example for a leak of any input
            ended = 0
        return _passing(command, inputs[: max(ended, 0)], testdata)
    passed = {int(number) for number in _PASSED.findall(output)}
    return next(number for number in itertools.count() if number not in passed)


def main(arguments: list[str]) -> int:
    """Run `SPEC-FILE FOLDER TESTDATA BINARY FLAG...`, with the output on the statistics pipe."""
    spec_file, folder, testdata, *command = arguments
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(spec_file))
    channel = Channel(spec.event_fd)
    confinement.begin_loading(spec)
    confinement.begin_executing(spec, pathlib.Path(spec.folder))
    os.chdir(folder)
    inputs = [edited_files.repaired(pathlib.Path(it).read_bytes()) for it in spec.inputs]
    with os.fdopen(spec.stats_fd, "wb", closefd=False) as log:
        try:
            passed = _passing(command, inputs[:-1], pathlib.Path(testdata))
            pathlib.Path(spec.folder, PASSED).write_text(str(passed), encoding="ascii")
            pathlib.Path(testdata, launching.INPUT).write_bytes(inputs[passed])
            run = _first_run(command, channel, log)
        except FarmError as error:
            channel.send(Refused(f"{spec.job}: {error}", error.exit_code))
            return 0
        # The supervisor ends a late process with SIGQUIT, and a large one with SIGKILL.
        is_ended = run.code == -signal.SIGKILL or "SIGQUIT: quit" in run.text
        if run.code and not is_ended and launching.has_hooks(os.environ):
            plain = Control(command, os.environ, _heartbeat(channel)).compare(run.text, run)[1]
            if plain is not None:
                log.write(f"\n{launching.WITHOUT_HOOKS}\n{plain.text}".encode())
                run = plain
    code = run.code or 0
    if code < 0:
        with contextlib.suppress(OSError):  # SIGKILL has no handler
            signal.signal(-code, signal.SIG_DFL)
        signal.raise_signal(-code)
    return code
