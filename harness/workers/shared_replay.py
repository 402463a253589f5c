"""Runs many inputs in one fork of the replay process, until one of them does not simply pass.

The fork judges no failure. The input at which it stops gets a clean process of its own.
"""

from __future__ import annotations

import marshal
import os
import pathlib
import threading
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.meaning import meaning_of
from fuzzfarm.harness.workers import servers, uncaught_errors
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Begun
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.toolkit import caveats, input_sequences, large_growth, notes, remarks

HEARTBEAT_S: Final = 0.25
"""The wall-clock seconds after which the next input renews the supervisor's deadline."""
_SETTLED: Final = "settled"
"""The file whose existence shows that no input that has passed caused a failure afterwards."""
_SPECIAL: Final = (input_sequences.HEAD, input_sequences.REPEAT, large_growth.LARGE)
_NO_PASS: Final = (caveats.Kind.NOT_RUN, caveats.Kind.TEST_CHANGED)


def can_share(data: bytes) -> bool:
    """Return whether an input is a single execution, without stored values to compare."""
    return not data.startswith(_SPECIAL) and meaning_of(data) is None


def packed(inputs: Sequence[bytes]) -> bytes:
    """Return the content of the file from which `execute_all` gets its inputs."""
    return marshal.dumps([*inputs])


def result_in(folder: pathlib.Path) -> tuple[int, bool]:
    """Return how many inputs have passed, and whether a later failure cannot be due to them."""
    return last_input.executions(folder), (folder / _SETTLED).exists()


def execute_all(loaded: Loaded, channel: Channel, folder: pathlib.Path, content: bytes) -> None:
    """Run the inputs in this process, and leave the result in `folder`."""
    inputs: list[bytes] = marshal.loads(content)
    memory = last_input.create(folder, max(map(len, inputs)))
    threads = set(threading.enumerate())
    undecided = remarks.untested_counts()
    passed, reported_s = 0, time.monotonic()

    def execute(data: bytes) -> BaseException | None:
        last_input.write(memory, data)
        caveats.observed.clear()
        notes.record_with(lambda _: None)  # caveats are collected only while notes are
        try:
            loaded.run(data, loaded.adapter)
            uncaught_errors.settle(threads)
        except BaseException as error:  # a clean process judges it
            return error
        return None

    Watchdog(loaded.check.timeout_s, lambda: passed, execute.__code__, lambda: None).start()
    for data in inputs:
        if time.monotonic() - reported_s > HEARTBEAT_S:
            channel.send(Begun(os.getpid()))
            reported_s = time.monotonic()
        error = execute(data)
        if servers.is_failure(error) or servers.is_program_crash(error):
            return  # the other process may have died of an earlier input, after its reply
        has_caveat = any(caveat.kind in _NO_PASS for caveat in caveats.observed)
        if error is not None or has_caveat or remarks.untested_counts() != undecided:
            break
        passed += 1
        memory[last_input.COUNT_AT : last_input.HEADER_BYTES] = passed.to_bytes(8, "little")
    channel.send(Begun(os.getpid()))
    if not passed or servers.late_failure() is None:
        (folder / _SETTLED).touch()
