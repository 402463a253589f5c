"""Watches executions from a periodic CPU-time signal, at no cost per execution.

The timer counts the CPU seconds of this process (SIGVTALRM, beside libFuzzer's SIGALRM), so a
slow machine makes no hang. A tick that finds the same execution as the tick before adds to its
time; past the limit `Hang` is raised in the main thread, where the code hangs. What is just done
then is luck: the function that hangs is the innermost one that did not return for half of the time.
"""

from __future__ import annotations

import collections
import hashlib
import itertools
import signal
from collections.abc import Callable, Iterable, Iterator
from types import CodeType, FrameType

from fuzzfarm.harness.failures.failure import ENDLESS_IN, Hang
from fuzzfarm.harness.instrumentation import preloaded
from fuzzfarm.harness.workers.import_time import SILENCE_S, Patience

TICK_S = 0.02
"""CPU seconds between two looks; also the resolution of `slowest_s`."""
SUSPECT_S = 0.04
"""An execution that is this slow on the very path of a known hang is not waited for any longer."""
SWALLOWED = 3
"""Code that caught so many `Hang`s in one execution will never end: from then on nothing is said,
and whoever listens ends the process."""


class Watch:
    """Looks at an execution counter and interrupts an execution that takes too long.

    `count` tells how many executions began; `inside` is the code object whose callees are the code
    under test, but for those of the `outside` functions that it calls as well: a tick elsewhere
    (mutation, bookkeeping) is never a hang. `on_tick` is called on every tick and must be quick.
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
        self._raised = 0
        self._slowest = 0
        self._patience = Patience()
        self._endless: list[FrameType] = []
        """Calls under test, outermost first, that were there at every look since half of the
        time."""
        self._paths: collections.Counter[str] = collections.Counter()
        """Path (`_path`) → number of those looks that found the execution on it."""
        self._known = dict(hang.split(" ", 1) for hang in known_hangs)
        """Path (`_path`) of each hang that was waited for already, also by earlier workers → the
        function that it is in."""

    @property
    def known_hangs(self) -> set[str]:
        """Hangs that were waited for, in the form in which another watch takes them."""
        return {f"{path} {function}" for path, function in self._known.items()}

    @property
    def slowest_s(self) -> float:
        """CPU seconds of the slowest execution, in whole ticks; 0: none lasted a tick."""
        return self._slowest * TICK_S

    def start(self) -> None:
        """Begin to look. SIGUSR1 makes the current execution a hang at once: it sleeps."""
        signal.signal(signal.SIGVTALRM, preloaded.unobserved(self._tick))
        signal.signal(signal.SIGUSR1, preloaded.unobserved(self._force))
        signal.setitimer(signal.ITIMER_VIRTUAL, TICK_S, TICK_S)

    def _tick(self, _number: int, frame: FrameType | None) -> None:
        count = self._count()
        if count != self._last:
            self._raised = 0
        elif self._raised >= SWALLOWED:
            return
        self._on_tick()
        if count != self._last or not self._under_test(frame):
            self._last = count
            self._ticks = 0
            self._endless = []
            self._paths.clear()
            self._patience.reset()
            return
        if self._patience.excuses(list(self._calls(frame)), TICK_S):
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
        if used_s >= self._timeout_s or path in self._known:
            if path not in self._known:  # the last look may be on a path that is seldom met again
                ((path, _),) = self._paths.most_common(1)
            self._known.setdefault(path, _name_of(self._endless[-1] if self._endless else frame))
            self._ticks, self._endless = 0, []
            self._paths.clear()
            self._raised += 1
            self._patience.interrupt(list(self._calls(frame)))
            said = f"no end after {self._timeout_s:g} s of CPU time"
            raise Hang(f"{said}{ENDLESS_IN}{self._known[path]}")

    def _force(self, _number: int, frame: FrameType | None) -> None:
        if self._raised < SWALLOWED and self._under_test(frame):
            self._on_tick()  # a sign of life: the very next execution may sleep as well
            calls = list(self._calls(frame))
            if self._patience.excuses(calls, SILENCE_S):
                return
            self._raised += 1
            self._patience.interrupt(calls)
            raise Hang(f"no end: it waits or sleeps{ENDLESS_IN}{_name_of(frame)}")

    def _see(self, frame: FrameType | None) -> None:
        """Keep of the calls that were there at the last look those that still are."""
        calls = list(self._calls(frame))[::-1]
        if self._endless:
            pairs = zip(self._endless, calls, strict=False)
            calls = [now for _, now in itertools.takewhile(lambda pair: pair[0] is pair[1], pairs)]
        self._endless = calls

    def _path(self, frame: FrameType | None) -> str:
        """Which functions are running, in words that mean the same to the next worker."""
        codes = [call.f_code for call in self._calls(frame)]
        names = [f"{code.co_filename}:{code.co_qualname}" for code in codes]
        return hashlib.sha256("\n".join(names).encode()).hexdigest()

    def _calls(self, frame: FrameType | None) -> Iterator[FrameType]:
        """The calls under test, innermost first."""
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
