"""Ends the programs that wait, and the slow ones that would not be reported as hangs anyway."""

from __future__ import annotations

import contextlib
import resource
import signal
import time
from collections.abc import Iterator
from types import FrameType
from typing import Final

from fuzzfarm.harness.instrumentation import preloaded
from fuzzfarm.harness.search.calls.doubts import is_large
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.support.effort import Account

TICK_S: Final = 0.05
SLOW_S, SUSPECT_S = 0.1, 0.6
"""The CPU time after which a program with large numbers is ended, and one that may be a hang."""
IDLE_TICKS: Final = 10
"""The number of ticks in a row at which a program that waits has been asleep."""
HANG_SHARE, HANG_CREDIT_S = 0.1, 6.0
"""The effort for programs that run until the watchdog decides whether they hang."""


class Interrupted(BaseException):
    """The end of a program without a verdict."""

    def __init__(self, *, is_idle: bool) -> None:
        super().__init__()
        self.is_idle = is_idle


class Interruptions:
    """A wall-clock timer that looks at the program that is running."""

    def __init__(self, runner: Runner) -> None:
        self._runner = runner
        self._number = self._seen = self._idle = self._switches = 0
        self._is_running = self._is_hurried = False
        self._began_s = self._ticked_s = 0.0
        self._hangs = Account("hangs", HANG_CREDIT_S)

    def start(self) -> None:
        """Start the timer."""
        signal.signal(signal.SIGALRM, preloaded.unobserved(self._tick))
        signal.setitimer(signal.ITIMER_REAL, TICK_S, TICK_S)

    def begin(self) -> None:
        """Note that a program begins."""
        self._number += 1
        self._is_running = True

    def end(self) -> None:
        """Note that the program has ended."""
        self._is_running = False

    def has_hung(self) -> None:
        """Note that waiting for a program was worth its time."""
        self._hangs.credit_s += 1.0

    @contextlib.contextmanager
    def hurried(self) -> Iterator[None]:
        """End every slow program in the block. A TimeoutError ends the block."""
        self._is_hurried = True
        try:
            with contextlib.suppress(TimeoutError):
                yield
        finally:
            self._is_hurried = False

    def _tick(self, _number: int, frame: FrameType | None) -> None:
        now_s, switches = time.process_time(), resource.getrusage(resource.RUSAGE_SELF).ru_nvcsw
        used_s, self._ticked_s = now_s - self._ticked_s, now_s
        # On a busy machine, a process also gets little CPU time, but it does not give it up.
        has_slept, self._switches = switches > self._switches and used_s < TICK_S / 5, switches
        if not self._is_running or self._seen != self._number:
            self._seen, self._began_s, self._idle = self._number, now_s, 0
            return
        self._idle = self._idle + 1 if has_slept else 0
        if self._idle >= IDLE_TICKS and not _is_importing(frame):
            raise Interrupted(is_idle=True)
        program, running_s = self._runner.program, now_s - self._began_s
        if running_s < SLOW_S or program is None or _is_importing(frame):
            return
        self._hangs.spent_s += used_s
        is_hopeless = self._is_hurried or is_large(program)
        if is_hopeless or (running_s < SUSPECT_S and self._hangs.left_s(HANG_SHARE) < 0):
            raise Interrupted(is_idle=False)


def _is_importing(frame: FrameType | None) -> bool:
    while frame is not None and frame.f_code.co_name != "<module>":
        frame = frame.f_back
    return frame is not None and frame.f_globals.get("__name__") != "__main__"
