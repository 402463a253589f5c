"""The minimizer's child process, which tests whether candidates fail with the wanted fingerprint.

Each failing candidate gets a full crash ID, so one that hits another bug is never accepted.
"""

from __future__ import annotations

import json
import mmap
import pathlib
from typing import Final

from fuzzfarm.harness.engines.libfuzzer import driver
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.runner import Runner
from fuzzfarm.harness.protocol import batches
from fuzzfarm.harness.protocol.batches import Batch, Want
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.messages import Other, Tried
from fuzzfarm.harness.protocol.spec import Spec

_CUSTOM_MUTATOR: Final = "LLVMFuzzerCustomMutator"


class _Tester:
    def __init__(self, spec: Spec, channel: Channel, binary: Binary) -> None:
        folder = pathlib.Path(spec.folder)
        self._channel = channel
        self._runner = Runner(binary, folder, lambda: None)
        self._cancelled = folder / batches.CANCELLED
        # A target with its own mutator may rightly fail on inputs that it would never make.
        self._reports_others = all(it.name != _CUSTOM_MUTATOR for it in binary.elf.symbols)
        self.want = Want()

    def try_batch(self, batch: Batch) -> Tried:
        """Run candidates until one has the verdict that the batch asks for."""
        count = 0
        for index, data in enumerate(batch.candidates(0)):
            if batch.number < int.from_bytes(self._cancelled.read_bytes(), "little"):
                break
            count += 1
            name = self._name(data, is_apart=batch.order == batches.TRY_APART)
            is_wanted = name == self.want.fingerprint
            if name and not is_wanted and self._reports_others:
                self._channel.say(Other(batch.number, index, name))
            if is_wanted == bool(batch.until):
                return Tried(batch.number, index, count)
        return Tried(batch.number, None, count)

    def _name(self, data: bytes, *, is_apart: bool) -> str:
        want = self.want
        needs_leaks = not want.fingerprint or "leak" in want.fingerprint.lower()
        run = self._runner.run if is_apart or needs_leaks else self._runner.run_quickly
        failure = run(data, want.limit_s)
        return "" if failure is None else want.name_of(failure, ())


def _serve(spec: Spec, channel: Channel, binary: Binary) -> int:
    tester, memory = _Tester(spec, channel, binary), mmap.mmap(-1, batches.CAPACITY)
    channel.say_ready()
    while header := batches.read_into(memoryview(bytearray(batches.HEADER.size)), 0):
        order, _, _, size, _ = fields = batches.HEADER.unpack(header)
        if batches.read_into(memoryview(memory)[:size], 0) is None:
            break
        if order == batches.WANT:
            record = json.loads(memory[:size])
            tester.want = Want(**{**record, "splits": tuple(record["splits"])})
        elif order != batches.LEAVE:
            channel.say(tester.try_batch(Batch(memory, fields)))
    return 0


def main(arguments: list[str]) -> int:
    """Execute the commands on stdin for the specification file that is the only argument."""
    return driver.main(arguments, _serve)
