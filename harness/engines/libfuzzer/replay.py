"""The process that runs one input in a binary, and stores the failure for the supervisor.

Given several inputs, it first skips those that pass, all in one process.
"""

from __future__ import annotations

import contextlib
import json
import pathlib
from collections.abc import Callable, Sequence

from fuzzfarm.harness.engines.libfuzzer import driver, typed_input
from fuzzfarm.harness.engines.libfuzzer.binary import NO_TIMEOUT, Binary
from fuzzfarm.harness.engines.libfuzzer.engine import FAILURE_FILE
from fuzzfarm.harness.engines.libfuzzer.process import Process, Stopwatch
from fuzzfarm.harness.engines.libfuzzer.runner import DoesNotStart, Runner
from fuzzfarm.harness.failures.failure import to_record
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.spec import PASSED, UNLOADABLE, Spec


def _replay(spec: Spec, channel: Channel, binary: Binary) -> int:
    folder, heartbeat = pathlib.Path(spec.folder), driver.Heartbeat(channel)
    passed = _passing(binary, spec.inputs[:-1], folder, heartbeat)
    (folder / PASSED).write_text(str(passed), encoding="ascii")
    runner = Runner(binary, folder, heartbeat)
    data = pathlib.Path(spec.inputs[passed]).read_bytes()
    with contextlib.closing(runner):
        try:
            failure = runner.run(data, binary.check.timeout_s)
        except DoesNotStart:
            (folder / UNLOADABLE).touch()
            raise
        if failure is None:
            return 0
        failure = typed_input.added_to(failure, data, binary, runner, folder)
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
    with contextlib.closing(Process(command, binary.environment(leaks=True))) as process:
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
    # A report at the exit, such as one of a leak, may be about any of the files.
    return 0 if count == len(files) and code != 0 else count


def main(arguments: list[str]) -> int:
    """Replay the input of the specification file that is the only argument."""
    return driver.main(arguments, _replay)
