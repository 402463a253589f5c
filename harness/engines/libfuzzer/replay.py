"""The process that runs one input in a binary, and stores the failure for the supervisor."""

from __future__ import annotations

import contextlib
import json
import pathlib

from fuzzfarm.harness.engines.libfuzzer import driver, typed_input
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.engine import FAILURE_FILE
from fuzzfarm.harness.engines.libfuzzer.runner import Runner
from fuzzfarm.harness.failures.failure import to_record
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.spec import Spec


def _replay(spec: Spec, channel: Channel, binary: Binary) -> int:
    folder = pathlib.Path(spec.folder)
    runner = Runner(binary, folder, driver.Heartbeat(channel))
    data = pathlib.Path(spec.inputs[0]).read_bytes()
    with contextlib.closing(runner):
        failure = runner.run(data, binary.check.timeout_s)
        if failure is None:
            return 0
        failure = typed_input.added_to(failure, data, binary, runner, folder)
    (folder / FAILURE_FILE).write_text(json.dumps(to_record(failure)), encoding="utf-8")
    return 1


def main(arguments: list[str]) -> int:
    """Replay the input of the specification file that is the only argument."""
    return driver.main(arguments, _replay)
