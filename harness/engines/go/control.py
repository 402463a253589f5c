"""Finds out whether an input also fails while the hooks are inactive.

The hooks do nothing without their environment variables, so the control run needs no second build.
The coordinator starts this module for each new failure, and a replay calls it.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import os
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.engines.go import launching
from fuzzfarm.harness.engines.libfuzzer.process import BinaryProcess, Stopwatch
from fuzzfarm.targets.support import deadlines

ROUNDS: Final = 8
"""The number of times that the runs must differ, so that no flaky failure looks like ours."""
HANG_S: Final = 0.5
"""The time after which the input of a hang is taken to hang again."""
SET_UP_S: Final = deadlines.scaled(60.0)
"""The time that the binary has to reach the input."""
OVERFLOW: Final = "fatal error: stack overflow"
_HANG: Final = "fuzzfarm: hang"
_MEMORY: Final = "fuzzfarm: memory"
_STARTED: Final = re.compile(rb"=== RUN   \w+/%b\n" % launching.INPUT.encode())
_SYMPTOM: Final = re.compile(
    rf"^ +(\S+\.go:\d+):|^(panic: [a-zA-Z :]*|fatal error: .*|{_HANG})", re.M
)


class GoVerdict(enum.IntEnum):
    """The result of the comparison, which is also the exit code that the coordinator expects."""

    GENUINE = 0
    PASSES = 10
    """The input passes with the hooks, too."""
    OURS = 11
    """The failure needs the hooks."""


@dataclasses.dataclass(frozen=True, slots=True)
class GoExecution:
    """The result of running the test binary on one input."""

    code: int | None
    """The exit code, or None if the process was ended at a limit."""
    text: str

    @property
    def symptoms(self) -> set[str]:
        """The source lines that have logged a message, and the causes of the end."""
        found = {line or cause for line, cause in _SYMPTOM.findall(self.text)}
        return found | {_HANG} if self.code is None and OVERFLOW not in found else found


@dataclasses.dataclass(frozen=True, slots=True)
class Control:
    """The command that replays an input in the working directory, and its variables with hooks."""

    command: Sequence[str]
    variables: Mapping[str, str]
    on_poll: Callable[[], None] = lambda: None

    def compare(
        self, report: str, hooked: GoExecution | None = None
    ) -> tuple[GoVerdict, GoExecution | None]:
        """Judge the failure in `report`, and return the run without hooks if the failure is ours.

        `hooked` is the replay that has printed the report, if it came from one.
        """
        if _MEMORY in report:  # Go has no such limit, and the input could exhaust the machine
            return GoVerdict.GENUINE, None
        limit_s = int(self.variables["FUZZFARM_TIMEOUT_MS"]) / 1000
        if OVERFLOW in report:
            limit_s = SET_UP_S
        elif _HANG in report:
            limit_s = min(limit_s / 2, HANG_S)
        hooked = hooked or self._run(self.variables, limit_s)
        if hooked.code == 0:
            return GoVerdict.PASSES, None
        for rounds_left in reversed(range(1 if OVERFLOW in report else ROUNDS)):
            plain = self._run(launching.without_hooks(self.variables), limit_s)
            if plain.code is None or (plain.code != 0 and hooked.symptoms <= plain.symptoms):
                return GoVerdict.GENUINE, None
            if rounds_left and (hooked := self._run(self.variables, limit_s)).code == 0:
                return GoVerdict.GENUINE, None
        return GoVerdict.OURS, plain

    def _run(self, variables: Mapping[str, str], limit_s: float) -> GoExecution:
        """Run the input for at most `limit_s` seconds, without counting the test's set-up."""
        # Go's largest stack needs 768 MiB while it grows.
        most_mib = int(self.variables["FUZZFARM_MEMORY_MIB"]) + 1024
        code = None
        allowed_s = SET_UP_S
        has_started = False
        with contextlib.closing(BinaryProcess(self.command, variables)) as process:
            watch = Stopwatch(process.pid)
            while code is None and watch.read() < allowed_s and watch.resident_mib < most_mib:
                code = process.wait()
                output = process.read()[0]
                self.on_poll()
                if not has_started and _STARTED.search(output):
                    watch = Stopwatch(process.pid)
                    allowed_s = limit_s
                    has_started = True
                if OVERFLOW.encode() in output:  # printing its stack would take seconds
                    break
            return GoExecution(code, process.text)


def main(arguments: list[str]) -> int:
    """Judge the report on stdin, with the replay command in the arguments."""
    report = sys.stdin.buffer.read().decode(errors="replace")
    return int(Control(arguments, os.environ).compare(report)[0])
