"""One fuzzing process of a binary, and the statistics in its output."""

from __future__ import annotations

import pathlib
import re
import time
from typing import Final

from fuzzfarm.harness.engines import libfuzzer_output
from fuzzfarm.harness.engines.libfuzzer.preload import Event, Shared
from fuzzfarm.harness.engines.libfuzzer.process import BinaryProcess, Stopwatch
from fuzzfarm.harness.workers.protocol.messages import Coverage

_STATUS: Final = re.compile(rb"#(\d+)\t[^\n]*\n")
_TOTAL: Final = re.compile(rb"stat::number_of_executed_units: (\d+)\n")
_ARTIFACTS: Final = ("crash-*", "leak-*", "oom-*", "timeout-*")


class BinarySession:
    """The state of one process. `shared` is None if it runs without the preloaded library."""

    def __init__(self, process: BinaryProcess, shared: Shared | None) -> None:
        self.process, self.shared = process, shared
        self.has_started = self.has_coverage = False
        self.has_executed = False
        """Whether an execution has begun, and the output that preceded it has been read."""
        self.began_s = time.monotonic()
        self.clock = Stopwatch(process.pid)
        self.clock.read()
        self.load_s: float | None = None
        """The seconds that running the initial inputs took, or None until they have run."""
        self.abandoned = 0
        """The number of executions that were cut short, each of which may have left damage."""
        self.must_end = False
        self.edges = self.new_inputs = 0
        self.unblocked_s = 0.0
        """The part of the current stall during which libFuzzer's timer could have ended it."""
        self._printed_executions = 0
        self._coverage: tuple[object, ...] = ()
        self._rest = b""
        self._stall = (0, 0.0, 0.0)
        """The latest execution count, and the total and the sleeping time when it was reached."""

    @property
    def executions(self) -> int:
        """The number of executions that are known to have begun."""
        return self.shared.executions if self.shared else self._printed_executions

    def read(self) -> tuple[bytes, list[Coverage], list[Event]]:
        """Return the new output, the coverage that it reports, and the new events."""
        # The process goes on while its output is read, so a later count may be ahead of that.
        had_begun = self.executions > 0
        output, events = self.process.read()
        lines, _, rest = (self._rest + output).rpartition(b"\n")
        lines, self._rest = lines + b"\n", rest[-200:]
        self.has_started = self.has_started or b"INFO: Seed: " in lines
        self.has_coverage = self.has_coverage or b"INFO: Loaded " in lines
        coverage: list[Coverage] = []
        for status in _STATUS.finditer(lines):
            self._printed_executions = int(status[1])
            for message in libfuzzer_output.parse(status[0]):
                if message[:3] != self._coverage:  # many lines only report a smaller input
                    self._coverage = message[:3]
                    self.edges = message.edges
                    coverage.append(message)
            self.new_inputs += b"\tNEW " in status[0]
            if self.load_s is None and b"\tINITED " in status[0]:
                self.load_s = self.clock.read()
        if total := _TOTAL.search(lines):
            self._printed_executions = int(total[1])
        self.has_executed = had_begun or self._printed_executions > 0
        return output, coverage, events

    def stalled_s(self) -> tuple[float, float]:
        """Return the seconds since an execution was last known to begin, and the sleep in them."""
        total_s, asleep_s = self.clock.read(), self.clock.asleep_s
        if self.executions != self._stall[0] or not self.has_started:
            self._stall = (self.executions, total_s, asleep_s)
        return total_s - self._stall[1], asleep_s - self._stall[2]

    def last_input(self, folder: pathlib.Path) -> bytes | None:
        """Return the input that ended the process, and remove libFuzzer's copy from the folder."""
        data = self.shared.input if self.shared else None
        for path in [path for pattern in _ARTIFACTS for path in folder.glob(pattern)]:
            data = path.read_bytes() if data is None else data
            path.unlink()
        return data
