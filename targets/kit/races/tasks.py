"""Runs two lists of calls in asyncio tasks, and holds a task at the chosen `await`.

Holding a task is what a slow reply does to it, so every such schedule can really happen.
"""

from __future__ import annotations

import asyncio
import threading
import time
import types
from collections.abc import Callable, Coroutine, Generator, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.races.interleavings import Interleaving, Pause
from fuzzfarm.targets.kit.races.threads import DEADLOCK_S
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine

Calls = Sequence[Callable[[], Coroutine[Any, Any, None]]]

HOLD_S: Final = 0.1
"""The virtual seconds after which a held task goes on, because the other one may wait for it."""
STUCK_S: Final = 30
"""The least virtual seconds after which a task counts as stuck."""
LONGEST_WAIT_S: Final = 86_400
MOST_TIMERS: Final = 20_000
"""The virtual seconds for which a task may wait, unless that takes more timers than these."""
_POLLS: Final = 20
"""The number of real waits that add up to `DEADLOCK_S`."""


class Tasks:
    """One run. `gaps` has the number of suspensions that pass before each switch."""

    def __init__(
        self, is_own: Callable[[object], bool], gaps: Sequence[int], timeline: Timeline
    ) -> None:
        self._is_own = is_own
        self._timeline = timeline
        self._gaps = list(gaps)
        self._passed = 0
        self._turns = (asyncio.Event(), asyncio.Event())
        self._running: dict[int, tuple[int, Coroutine[Any, Any, None]]] = {}
        """The position and the coroutine of each caller's unfinished call."""
        self._done: set[int] = set()
        self._course = Interleaving()

    async def run(self, calls: tuple[Calls, Calls]) -> Interleaving:
        """Make the calls, which must not raise, and return when they have ended or are stuck."""
        self._turns[0].set()
        tasks = [asyncio.create_task(self._work(*numbered)) for numbered in enumerate(calls)]
        began_s = self._timeline.elapsed_s
        _, pending = await asyncio.wait(tasks, timeout=STUCK_S)
        # Virtual time passes at once, but a task may wait for a real thread, as with aiosqlite.
        for _ in range(_POLLS):
            if pending and threading.active_count() > 1:
                time.sleep(DEADLOCK_S / _POLLS)
                _, pending = await asyncio.wait(pending, timeout=HOLD_S)
        most_timers = self._timeline.timer_count + MOST_TIMERS
        while pending and self._timeline.timer_count < most_timers:
            waited_s = self._timeline.elapsed_s - began_s
            if waited_s >= LONGEST_WAIT_S:
                break
            _, pending = await asyncio.wait(pending, timeout=waited_s)
        self._course.passed_s = self._timeline.elapsed_s - began_s
        self._course.stuck = [self._place_of(number, Part.WAITS) for number in self._running]
        for task in pending:
            task.cancel()
        await asyncio.wait(tasks, timeout=STUCK_S)
        return self._course

    async def _work(self, number: int, calls: Calls) -> None:
        await self._turns[number].wait()
        for position, call in enumerate(calls):
            coroutine = call()
            self._running[number] = position, coroutine
            await self._stepped(number, coroutine)
            del self._running[number]
        self._done.add(number)
        self._turns[1 - number].set()

    @types.coroutine
    def _stepped(
        self, number: int, coroutine: Coroutine[Any, Any, None]
    ) -> Generator[Any, None, None]:
        """Run a coroutine like `await`, with a switch point at each suspension."""
        error: BaseException | None = None
        while True:
            try:
                awaited = _resumed(coroutine, error)
            except StopIteration:
                return
            is_held = self._switches(number)
            error = None
            try:
                yield awaited
                if is_held:
                    yield from self._held(number).__await__()
            except BaseException as thrown:  # like `await`, pass a cancellation or a failure on
                error = thrown

    def _switches(self, number: int) -> bool:
        """Count a switch point. If it is chosen, give the turn away and return True."""
        if number == 0:
            self._course.points += 1
        is_chosen = bool(self._gaps) and self._passed == self._gaps[0]
        self._passed += 1
        if not is_chosen:
            return False
        del self._gaps[0]
        self._passed = 0
        if 1 - number in self._done:
            return False
        self._course.switches.append(self._place_of(number, Part.SWITCH))
        self._turns[number].clear()
        self._turns[1 - number].set()
        return True

    async def _held(self, number: int) -> None:
        timer = asyncio.get_running_loop().call_later(HOLD_S, self._turns[number].set)
        try:
            await self._turns[number].wait()
        finally:
            timer.cancel()

    def _place_of(self, number: int, part: Part) -> Pause:
        """Return the innermost line under test at which a caller is suspended."""
        position, coroutine = self._running[number]
        line = None
        awaiting: Any = coroutine
        while (frame := getattr(awaiting, "cr_frame", None)) is not None:
            if self._is_own(frame.f_globals.get("__name__")):
                line = SourceLine.of(frame, frame.f_lineno, part)
            awaiting = awaiting.cr_await
        return Pause(number, position, line)


def _resumed(coroutine: Coroutine[Any, Any, None], error: BaseException | None) -> Any:
    """Run a coroutine up to its next suspension, and return what it waits for."""
    if error is None:
        return coroutine.send(None)
    return coroutine.throw(error)
