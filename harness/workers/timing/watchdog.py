"""Detects hangs with a periodic CPU-time signal, which adds no cost to each execution.

The timer counts the CPU time of this process, so a slow machine does not cause false hangs. It uses
SIGVTALRM, because libFuzzer uses SIGALRM. A tick that finds the same execution as the previous tick
adds to that execution's time. Past the limit, `Hang` is raised in the main thread, inside the
hanging code. The function that runs at that moment is arbitrary, so the hang is attributed to the
innermost function that did not return during the second half of the timeout.
"""

from __future__ import annotations

import collections
import hashlib
import itertools
import signal
from collections.abc import Callable, Iterable, Iterator
from time import process_time
from types import CodeType, FrameType

from fuzzfarm.harness.failures.failure import ENDLESS_IN
from fuzzfarm.harness.workers.instrumentation import preloaded, sys_monitoring
from fuzzfarm.harness.workers.timing.import_time import SILENCE_S, ImportAllowance
from fuzzfarm.targets.toolkit import cpu_time
from fuzzfarm.targets.toolkit.oracles import Hang

TICK_S = 0.02
"""The CPU seconds between two ticks, which is also the resolution of `slowest_s`."""
SUSPECT_S = 0.04
"""The CPU seconds after which an execution on the call path of a known hang is interrupted
early."""
FAMILIAR_TICKS = 10
"""The ticks after which an execution is interrupted on any call path, if it has spent the second
half of them in one call of a function that is known to hang.
"""
SWALLOWED = 3
"""The number of `Hang` exceptions that one execution may catch before it is considered endless.

The worker then stops sending messages, so that the supervisor kills it.
"""


class Watchdog:
    """A watchdog that polls an execution counter and interrupts an execution that takes too long.

    `count` returns the number of executions that have started. The code under test is whatever the
    code object `inside` calls, except for the functions in `outside`. A tick anywhere else, such as
    in mutation or bookkeeping, never counts towards a hang. `on_tick` is called on every tick and
    must be quick.
    """

    def __init__(
        self,
        timeout_s: float,
        count: Callable[[], int],
        inside: CodeType,
        on_tick: Callable[[], None],
        known_hangs: Iterable[str] = (),
        outside: Iterable[CodeType] = (),
    ) -> None:
        self._timeout_s = timeout_s
        self._count = count
        self._inside = inside
        self._outside = frozenset(map(id, outside))
        self._on_tick = on_tick
        self._last = -1
        self._ticks = 0
        self._began_s = 0.0
        """The process's CPU time when `_ticks` was last reset."""
        self._raised = 0
        self._slowest = 0
        self._patience = ImportAllowance()
        self._endless: list[FrameType] = []
        """The frames under test, outermost first, that were on the stack at every tick since half
        of the timeout.
        """
        self._paths: collections.Counter[str] = collections.Counter()
        """The number of those ticks that found the execution on each call path (see `_path`)."""
        self._known = dict(hang.split(" ", 1) for hang in known_hangs)
        """The hanging function for the call path of each hang that this or an earlier worker has
        waited for.
        """

    @property
    def known_hangs(self) -> set[str]:
        """The hangs that have been waited for, in the format of the constructor's `known_hangs`."""
        return {f"{path} {function}" for path, function in self._known.items()}

    @property
    def slowest_s(self) -> float:
        """The CPU seconds of the slowest execution, in whole ticks.

        It is 0 if none lasted a full tick.
        """
        return self._slowest * TICK_S

    def start(self) -> None:
        """Start the timer.

        SIGUSR1, which is sent to a sleeping execution, raises `Hang` immediately.
        """
        signal.signal(signal.SIGVTALRM, preloaded.unobserved(self._tick))
        signal.signal(signal.SIGUSR1, preloaded.unobserved(self._force))
        signal.setitimer(signal.ITIMER_VIRTUAL, TICK_S, TICK_S)

    def _tick(self, _number: int, frame: FrameType | None) -> None:
        count, frame = self._count(), sys_monitoring.outside_callbacks(frame)
        if count != self._last:
            self._raised = 0
        elif self._raised >= SWALLOWED:
            return
        self._on_tick()
        if count != self._last or cpu_time.is_excused or not self._under_test(frame):
            self._last = count
            self._restart()
            self._patience.reset()
            return
        if self._patience.excuses(list(self._calls(frame)), TICK_S):
            return
        # Linux charges the timer by sampling, so it runs fast on a busy machine.
        if process_time() - self._began_s < (self._ticks + 0.5) * TICK_S:
            return
        self._ticks += 1
        self._slowest = max(self._slowest, self._ticks)
        used_s = self._ticks * TICK_S
        if used_s < min(SUSPECT_S, self._timeout_s):
            return
        path = self._path(frame)
        if 2 * used_s >= self._timeout_s:
            self._see(frame)
            self._paths[path] += 1
        elif self._known and FAMILIAR_TICKS <= 2 * self._ticks <= 2 * FAMILIAR_TICKS:
            self._recognize(frame, path)
        if used_s >= self._timeout_s or path in self._known:
            if path not in self._known:  # the last tick may have hit a rare path
                ((path, _),) = self._paths.most_common(1)
            self._known.setdefault(path, _name_of(self._endless[-1] if self._endless else frame))
            self._restart()
            self._raised += 1
            self._patience.interrupt(list(self._calls(frame)))
            message = f"no end after {self._timeout_s:g} s of CPU time"
            raise Hang(f"{message}{ENDLESS_IN}{self._known[path]}")

    def _restart(self) -> None:
        """Count the time of an execution from now on."""
        self._ticks, self._began_s, self._endless = 0, process_time(), []
        self._paths.clear()

    def _recognize(self, frame: FrameType | None, path: str) -> None:
        """Add the call path to the known ones if it leads to a function that is known to hang.

        A recursive parser reaches one endless loop on many paths, each of which would otherwise
        take a full timeout.
        """
        self._see(frame)
        if self._ticks == FAMILIAR_TICKS:
            if self._endless and (name := _name_of(self._endless[-1])) in self._known.values():
                self._known[path] = name
            self._endless = []

    def _force(self, _number: int, frame: FrameType | None) -> None:
        if self._raised < SWALLOWED and self._under_test(frame):
            self._on_tick()  # show progress, because the next execution may sleep too
            calls = list(self._calls(frame))
            if self._patience.excuses(calls, SILENCE_S):
                return
            self._raised += 1
            self._patience.interrupt(calls)
            raise Hang(f"no end: it waits or sleeps{ENDLESS_IN}{_name_of(frame)}")

    def _see(self, frame: FrameType | None) -> None:
        """Keep in `_endless` only the frames that are still on the stack."""
        calls = list(self._calls(frame))[::-1]
        if self._endless:
            pairs = zip(self._endless, calls, strict=False)
            calls = [now for _, now in itertools.takewhile(lambda pair: pair[0] is pair[1], pairs)]
        self._endless = calls

    def _path(self, frame: FrameType | None) -> str:
        """Return a hash of the functions on the stack, which is the same in every worker."""
        codes = [call.f_code for call in self._calls(frame)]
        names = [f"{code.co_filename}:{code.co_qualname}" for code in codes]
        return hashlib.sha256("\n".join(names).encode()).hexdigest()

    def _calls(self, frame: FrameType | None) -> Iterator[FrameType]:
        """Yield the frames of the code under test, innermost first."""
        while frame is not None and frame.f_code is not self._inside:
            yield frame
            frame = frame.f_back

    def _under_test(self, frame: FrameType | None) -> bool:
        if frame is None or frame.f_code is self._inside:
            return False
        while frame is not None:
            if frame.f_code is self._inside:
                return True
            if id(frame.f_code) in self._outside:
                return False
            frame = frame.f_back
        return False


def _name_of(frame: FrameType | None) -> str:
    if frame is None:
        return "?"
    return f"{frame.f_globals.get('__name__', '?')}.{frame.f_code.co_qualname}"
