"""Writes the fake clock of a script, and the statements that advance it."""

from __future__ import annotations

import datetime
from typing import Final

from fuzzfarm.targets.kit import clock_use, story_scripts
from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.story_scripts import FakeClock
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.subjects.code import OwnParts

_LOOP_WITH_DATES: Final = """\
class VirtualTime(selectors.DefaultSelector):
    now, frozen = 5000.0, None

    def select(self, timeout=None):
        if timeout:  # the event loop skips the time for which it would wait
            self.now += timeout
            self.frozen.tick(timeout)
        return super().select(0)"""
_THREAD_CLOCK: Final = """\
class ThreadClock:
    def __init__(self):
        self.now, self.deadlines = 5000.0, {}

    def wait(self, condition, timeout):
        woken = queue.SimpleQueue()
        if timeout is not None:
            self.deadlines[woken] = self.now + max(timeout, 1e-6)
        condition._waiters.append(waiter := mock.Mock(release=lambda: woken.put(True)))
        condition.release()
        is_notified = woken.get()
        condition.acquire()
        if waiter in condition._waiters:
            condition._waiters.remove(waiter)
        return is_notified

    def advance(self, seconds):
        end = self.now + seconds
        while select.select([], [], [], 0.02) and self.now < end:  # the threads work meanwhile
            later = min([end, *self.deadlines.values()])
            self.frozen.tick(later - self.now)
            self.now = later
            for woken, deadline in [*self.deadlines.items()]:
                if deadline <= later and self.deadlines.pop(woken):
                    woken.put(False)"""
_MOVING_DATES: Final = "            self.frozen.tick(later - self.now)\n"
_THREAD_PATCHES: Final = {
    "threading.Thread.daemon": "True",
    "threading.Condition.wait": "lambda it, timeout=None: clock.wait(it, timeout)",
}
_SLEEP: Final = "lambda seconds: threading.Event().wait(seconds)"
_ELAPSED: Final = f"{story_scripts.LOOP_TIME} - 5000"


class VariableClock:
    """The clock for code without timers, which is the variable `now`."""

    now = "now"
    """The expression for the current time as an aware datetime."""
    definitions: tuple[str, ...] = ()
    virtual_time = story_scripts.VIRTUAL_TIME
    has_virtual_loop = False

    def __init__(self, parts: OwnParts, use: ClockUse, begin_s: float) -> None:
        self._use = use
        self._now_s = begin_s
        monotonic = "now.timestamp() - 1e9"  # code that mixes the two clocks must notice that
        self.fake = FakeClock(
            use=use, wall="now.timestamp()", monotonic=monotonic, date=text_of(begin_s)
        )
        takes_clock = parts.calls["create"].takes("clock")
        self._has_variable = bool(self.fake.places or use.parameters or takes_clock)
        self.variables = self._assignment("now")
        """The statements that precede the fake clocks."""
        self.opening: list[str] = []
        """The statements that follow them."""

    def _assignment(self, name: str) -> list[str]:
        if not self._has_variable:
            return []
        return [f"{name} = {time_literal(moment_of(self._now_s))}"]

    def advance(self, now_s: float) -> list[str]:
        """Return the statements that move the clocks which the code reads."""
        if now_s <= self._now_s:
            return []
        seconds = now_s - self._now_s
        self._now_s = now_s
        return self._passing(seconds)

    def settling(self) -> list[str]:
        """Return the statements that let tasks and threads react to a call."""
        return []

    def _passing(self, _seconds: float) -> list[str]:
        lines = self._assignment("now")
        if self._use.reads_dates:
            lines.append(f'frozen.move_to("{text_of(self._now_s)}")')
        return lines


class TimerClock(VariableClock):
    """The clock for a scheduler with timers, which fire as it advances."""

    now = f"(start + timedelta(seconds={_ELAPSED}))"

    def __init__(self, parts: OwnParts, use: ClockUse, begin_s: float) -> None:
        super().__init__(parts, use, begin_s)
        self.variables = self._assignment("start")
        patches: dict[str, str] = {}
        if parts.is_asynchronous:
            self.has_virtual_loop = True
            if use.reads_dates:
                self.virtual_time = _LOOP_WITH_DATES
        else:
            self.variables.append("clock = ThreadClock()")
            definition = _THREAD_CLOCK
            if not use.reads_dates:
                definition = definition.replace(_MOVING_DATES, "")
            self.definitions = (definition,)
            patches |= _THREAD_PATCHES
            for name in sorted(use.waits):
                if name == "time.sleep":
                    patches |= dict.fromkeys(clock_use.names_of_sleep(parts.code), _SLEEP)
                else:
                    patches[name] = f"lambda: {story_scripts.LOOP_TIME}"
        if use.reads_dates:
            self.opening = ["clock.frozen = frozen"]
        self.fake = FakeClock(
            use=use,
            wall=f"start.timestamp() + {_ELAPSED}",
            monotonic=story_scripts.LOOP_TIME,
            date=text_of(begin_s),
            more=tuple(patches.items()),
        )

    def settling(self) -> list[str]:
        """Return a wait that is too short to move a date."""
        if self.has_virtual_loop:
            return ["await asyncio.sleep(1e-8)"]
        return ["clock.advance(0)"]

    def _passing(self, seconds: float) -> list[str]:
        call = "await asyncio.sleep" if self.has_virtual_loop else "clock.advance"
        return [f"{call}({round(seconds, 6):.15g})  # to {text_of(self._now_s)}"]


def time_literal(moment: datetime.datetime) -> str:
    """Return the source of a time.

    >>> time_literal(datetime.datetime(2024, 1, 1, 12, tzinfo=datetime.UTC))
    'datetime(2024, 1, 1, 12, 0, tzinfo=UTC)'
    """
    numbers = [*moment.timetuple()[:6], moment.microsecond]
    while len(numbers) > 5 and not numbers[-1]:  # the minute is always shown
        numbers.pop()
    words = [*map(str, numbers)]
    if moment.fold:
        words.append("fold=1")
    if moment.tzinfo is datetime.UTC:
        words.append("tzinfo=UTC")
    elif moment.tzinfo is not None:
        words.append(f'tzinfo=ZoneInfo("{moment.tzinfo}")')
    return f"datetime({', '.join(words)})"
