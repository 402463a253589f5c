"""Writes a story of calls in virtual time as a script that needs nothing of fuzzfarm."""

from __future__ import annotations

import dataclasses
import traceback
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit.clock_use import ClockUse, Place
from fuzzfarm.targets.kit.writing import is_expression
from fuzzfarm.targets.toolkit.scripts import Script, Step, indented
from fuzzfarm.targets.toolkit.source_lines import LastLine, Part, SourceLine

MOST_LINES: Final = 40
"""The number of lines beyond which the body of a test is no short form."""
VIRTUAL_TIME: Final = """\
class VirtualTime(selectors.DefaultSelector):
    now = 5000.0

    def select(self, timeout=None):
        self.now += timeout or 0  # the event loop skips the time for which it would wait
        return super().select(0)"""
_VIRTUAL_LOOP: Final = (
    "clock = VirtualTime()",
    "loop = asyncio.SelectorEventLoop(clock)",
    "loop.time = lambda: clock.now",
)
LOOP_TIME: Final = "clock.now"
"""The expression for the seconds of a virtual event loop."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class FakeClock:
    """The replacement of the clocks that the code reads. By default, nothing is replaced."""

    use: ClockUse = dataclasses.field(default_factory=ClockUse)
    wall: str = ""
    monotonic: str = ""
    """The expressions for the seconds of the two kinds of clock."""
    date: str = ""
    """The time at which freezegun begins, as `frozen`, if the code reads dates."""
    more: tuple[tuple[str, str], ...] = ()
    """Further dotted names to patch, each with its replacement."""

    @property
    def places(self) -> list[Place]:
        """The places to patch. freezegun replaces all but the attributes of classes."""
        if not self.use.reads_dates:
            return [*self.use.places]
        return [place for place in self.use.places if "." in place.attribute]

    @property
    def arguments(self) -> list[str]:
        """The keyword arguments that pass the clock to the constructor."""
        return [f"{name}={self.reader(clock)}" for name, clock in self.use.parameters.items()]

    def reader(self, function: str) -> str:
        """Return the replacement for a function of the module `time`."""
        seconds = self.wall if function in ("time", "time_ns") else self.monotonic
        if not function.endswith("_ns"):
            return f"lambda: {seconds}"
        if " " in seconds:
            seconds = f"({seconds})"
        return f"lambda: int({seconds} * 10**9)"

    def patches(self) -> list[tuple[str, str]]:
        """Return the dotted name of each place, with its replacement."""
        found = []
        for module, attribute, function in self.places:
            reader = self.reader(function)
            if "." in attribute:  # a lambda in a class would receive `self`
                reader = f"staticmethod({reader})"
            found.append((f"{module}.{attribute}", reader))
        return [*found, *self.more]


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Story:
    """The statements that lead to a failure. Those of asynchronous code may use `await`."""

    imports: Sequence[str]
    definitions: Sequence[str] = ()
    clock: FakeClock = FakeClock()
    variables: Sequence[str] = ()
    """The assignments of the variables that the fake clocks read."""
    opening: Sequence[Step] = ()
    closing: Sequence[str] = ()
    """The statements with which the test undoes `opening`. A thread could keep pytest running."""
    steps: Sequence[Step]
    last: Step
    """The call that fails, with its outcome."""
    check: Sequence[str]
    """The statements that take the place of that call in the test."""
    line: SourceLine | None = None
    is_asynchronous: bool = False
    has_virtual_loop: bool = False
    """Whether `asyncio.sleep` returns at once, and advances `LOOP_TIME`."""
    virtual_time: str = VIRTUAL_TIME
    """The definition of the class `VirtualTime`, which is the selector of that loop."""

    def script(self) -> Script | None:
        """Return the script, unless it is too long."""
        test = self._test()
        if len("\n".join(test).splitlines()) > MOST_LINES:
            return None
        modules = [f"import {place.module}" for place in self.clock.places]
        modules += (f"import {name.partition('.')[0]}" for name, _ in self.clock.more)
        return Script(
            imports=(*self.imports, "from freezegun import freeze_time", *modules),
            definitions=(*self.definitions, self.virtual_time),
            session=self._session(),
            test=test,
            is_recorded=True,
            line=self.line,
        )

    @property
    def _freezing(self) -> str:
        if self.is_asynchronous and not self.has_virtual_loop:
            # With a frozen monotonic clock, the timers of a real event loop would never be due.
            return f'freeze_time("{self.clock.date}", real_asyncio=True)'
        return f'freeze_time("{self.clock.date}")'

    def _session(self) -> list[Step]:
        before = [*self.variables, *(f"{name} = {new}" for name, new in self.clock.patches())]
        if self.clock.use.reads_dates:
            before.append(f"frozen = {self._freezing}.start()")
        earlier = [*self.opening, *self.steps]
        if not self.is_asynchronous:
            return [*map(Step, before), *earlier, self.last]
        ending = self.last.code
        if is_expression(ending):
            ending = f"return {ending}"
        steps = _coroutine([*before, *(step.code for step in earlier), ending])
        if not self.has_virtual_loop:
            return [Step(steps), Step("asyncio.run(steps())", self.last.outcome)]
        run = Step("loop.run_until_complete(steps())", self.last.outcome)
        return [*map(Step, _VIRTUAL_LOOP), Step(steps), run]

    def _test(self) -> list[str]:
        body = [*(step.code for step in self.steps), *self.check]
        if self.closing:
            body = ["try:", *indented(body), "finally:", *indented(self.closing)]
        body = [*(step.code for step in self.opening), *body]
        if self.clock.use.reads_dates:
            body = [f"with {self._freezing} as frozen:", *indented(body)]
        patches = (f'monkeypatch.setattr("{name}", {new})' for name, new in self.clock.patches())
        body = [*self.variables, *patches, *body]
        if not self.is_asynchronous:
            return body
        if not self.has_virtual_loop:
            return [_coroutine(body), "", "asyncio.run(steps())"]
        run = [
            "with asyncio.Runner(loop_factory=lambda: loop) as runner:",
            "    runner.run(steps())",
        ]
        return [_coroutine(body), "", *_VIRTUAL_LOOP, *run]


def _coroutine(statements: Sequence[str]) -> str:
    return "\n".join(["async def steps():", *indented(statements)])


def raising_line(error: object, modules: Sequence[str]) -> SourceLine | None:
    """Return the innermost line of these modules that an exception has passed, if it is one."""
    if not isinstance(error, BaseException):
        return None
    is_own = LastLine(modules).is_own
    own = [(frame, line) for frame, line in traceback.walk_tb(error.__traceback__) if is_own(frame)]
    return SourceLine.of(*own[-1], Part.RAISED) if own else None
