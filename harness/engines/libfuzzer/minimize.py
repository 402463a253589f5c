"""The minimizer's child process, which tests whether candidates fail with the wanted fingerprint.

Each failing candidate gets a full crash ID, so one that hits another bug is never accepted.
"""

from __future__ import annotations

import pathlib
from typing import Final

from fuzzfarm.harness.engines.libfuzzer import driver
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.runner import BinaryRunner
from fuzzfarm.harness.workers.protocol import batches
from fuzzfarm.harness.workers.protocol.batches import WantedFailure
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.spec import Spec

_CUSTOM_MUTATOR: Final = "LLVMFuzzerCustomMutator"


def _serve(spec: Spec, channel: Channel, binary: Binary) -> int:
    folder = pathlib.Path(spec.folder)
    runner = BinaryRunner(binary, folder, lambda: None)

    def name_of(data: bytes, want: WantedFailure, is_apart: bool) -> str:
        needs_leaks = not want.fingerprint or "leak" in want.fingerprint.lower()
        run = runner.run if is_apart or needs_leaks else runner.run_quickly
        failure = run(data, want.limit_s)
        return "" if failure is None else want.name_of(failure, ())

    # A target with its own mutator may rightly fail on inputs that it would never make.
    reports_others = all(it.name != _CUSTOM_MUTATOR for it in binary.elf.symbols)
    batches.serve(channel, folder, name_of, reports_others=reports_others)
    return 0


def main(arguments: list[str]) -> int:
    """Execute the commands on stdin for the specification file that is the only argument."""
    return driver.main(arguments, _serve)
