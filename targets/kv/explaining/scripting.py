"""Writes the creation of the user's store, its fake clock and operations on it as statements."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import clock_use, story_scripts
from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.kit.story_scripts import FakeClock, Story
from fuzzfarm.targets.kit.timeline import BEGIN_S, UPTIME_S
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, keys_of
from fuzzfarm.targets.kv.explaining.observing import Observation
from fuzzfarm.targets.kv.interface import LISTINGS, REOPENINGS
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Step, indented
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine

LONGEST_SLEEP_S: Final = 70
"""The real seconds that a test may wait for a store whose clock it cannot replace."""
OPERATORS: Final = {
    "__getitem__": "store[{0}]",
    "__setitem__": "store[{0}] = {1}",
    "__delitem__": "del store[{0}]",
    "__contains__": "{0} in store",
    "__len__": "len(store)",
    "__iter__": "store",
    "__aiter__": "store",
}
_COPY: Final = (
    'folder = shutil.copytree(folder, folder.with_name(folder.name + "2"))  # as after a kill'
)


class StoreScript:
    """The statements for some operations on a store, whose variable is `store`.

    `seen` is an observation of these operations, or of all but the last.
    """

    def __init__(
        self, subject: OwnStore, operations: Sequence[Operation], seen: Observation
    ) -> None:
        self._subject = subject
        self._shape = subject.shape
        self._seen = seen
        self._spelling = Spelling.of(subject.shape.code)
        names = [name for name, _ in operations]
        self._waited_s = sum(arguments[0] for name, arguments in operations if name == "wait")
        self._copies_folder = "reopen_unclosed" in names
        self._ends_closed = "close" in names
        given = [*self._shape.make.args, *self._shape.make.keywords.values()]
        self._is_given_clock = any(map(callable, given))
        use = seen.use
        has_hidden_clock = use.has_other_clock and not (use.parameters or self._is_given_clock)
        self._sleeps = has_hidden_clock or subject.runs_timers
        self._goes_back = "clock_back" in names
        self._is_timed = bool(self._waited_s) or self._goes_back or names[-1:] == ["ttl"]
        self._has_virtual_loop = subject.is_asynchronous and self._is_timed and not self._sleeps
        self.clock, self.variables = self._fake_clock()
        self._has_now = bool(self.variables)
        if self._goes_back and self.clock.wall != "now":
            self.clock = dataclasses.replace(self.clock, wall=f"{self.clock.wall} - behind")
            self.variables.append("behind = 0")

    @property
    def is_possible(self) -> bool:
        """Whether a test can let the time pass. A real clock cannot stop exactly at a deadline."""
        is_exact = self._is_timed and not self._subject.features.precision
        can_sleep = self._waited_s <= LONGEST_SLEEP_S and not (is_exact or self._goes_back)
        return can_sleep or not self._sleeps

    def story(
        self,
        steps: Sequence[Step],
        last: Step,
        check: Sequence[str],
        *,
        line: SourceLine | None = None,
        imports: Sequence[str] = (),
        definitions: Sequence[str] = (),
    ) -> Story:
        """Return the story that makes the store, and goes on with these steps."""
        is_deadlock = line is not None and line.part is Part.WAITS
        needs_closing = not (self._ends_closed or is_deadlock)
        return Story(
            imports=[
                *self._spelling.imports,
                *(f"import {module}" for module in ("datetime", "shutil")),
                *imports,
            ],
            definitions=definitions,
            clock=self.clock,
            variables=self.variables,
            opening=self.creation(),
            closing=self.closing() if needs_closing else [],
            steps=steps,
            last=last,
            check=check,
            line=line,
            is_asynchronous=self._subject.is_asynchronous,
            has_virtual_loop=self._has_virtual_loop,
        )

    def _fake_clock(self) -> tuple[FakeClock, list[str]]:
        """Return the clock, and the assignment of its variable if it has one."""
        if not self._is_timed or self._sleeps:
            return FakeClock(wall="time.time()"), []
        use = self._seen.use
        is_passed = bool(use.parameters) or self._is_given_clock
        if not (use.places or use.reads_dates or is_passed or self._has_virtual_loop):
            # The bug is that it reads no clock, so a fix may read any.
            places = clock_use.places_of(self._shape.code)
            use = ClockUse([place for place in places if place.function in clock_use.USUAL])
        now = story_scripts.LOOP_TIME if self._has_virtual_loop else "now"
        clock = FakeClock(use=use, wall=f"{BEGIN_S:_} + {now}", monotonic=now, date="2024-01-01")
        if self._has_virtual_loop or not (clock.places or is_passed):
            return clock, []
        functions = {*(place.function for place in use.places), *use.parameters.values()}
        if functions <= {"time", "time_ns"}:
            return dataclasses.replace(clock, wall=now), [f"now = {BEGIN_S:_}.0"]
        return clock, [f"now = {UPTIME_S}.0"]  # code that mixes the two clocks must notice that

    def creation(self) -> list[Step]:
        """Return the steps that make and open the first store."""
        lines = self._opening()
        if self._copies_folder:
            lines = ['folder = tmp_path / "store"', "folder.mkdir()", *lines]
        return [*map(Step, lines)]

    def _opening(self) -> list[str]:
        def spelled(value: object) -> str:
            return self.clock.reader("time") if callable(value) else literal(value)

        make = self._shape.make
        spelling = self._spelling
        life = self._shape.life
        own = [
            *map(spelled, make.args),
            *life.spelled_arguments("folder" if self._copies_folder else "tmp_path"),
            *(f"{name}={spelled(value)}" for name, value in make.keywords.items()),
        ]
        clocks = self.clock.arguments
        if spelling.is_method:
            call = f"{spelling.bound(*clocks)}({', '.join(own)})"
        else:
            call = f"{spelling.qualname}({', '.join([*own, *clocks])})"
        if spelling.is_awaited:
            call = f"await {call}"
        opening = life.spelled_opening(self._seen.store, "store")
        return [f"store = {call}", *(f"_ = {statement}" for statement in opening)]

    def closing(self) -> list[str]:
        """Return the statement, if any, that closes the store."""
        life = self._shape.life
        return [
            self._awaited(life.closing, line)
            for line in life.spelled_closing(self._seen.store, "store")
        ]

    def steps(self, story: Sequence[Loop]) -> Iterator[Step]:
        """Yield the steps, with their outcomes, for a story with which the operations begin."""
        start = 0
        for loop in story:
            size = len(loop.body)
            made = self._seen.calls[start : start + size * loop.rounds]
            start += size * loop.rounds
            steps: list[Step] = []
            for index, operation in enumerate(loop.body):
                call = _shown_call(operation, made[index::size])
                steps += (story_scripts.earlier_step(line, call) for line in self.lines(operation))
            if loop.rounds == 1:
                yield from steps
            else:
                variable = "number" if NUMBERED in keys_of(loop.body[0]) else "_"
                head = f"for {variable} in {numbers(loop.first, loop.rounds)}:"
                yield Step("\n".join([head, *indented([step.code for step in steps])]))

    def lines(self, operation: Operation) -> list[str]:
        """Return the statements for an operation."""
        if operation.name == "wait":
            return [*self._waiting(f"{operation.arguments[0]:.15g}")]
        if operation.name == "clock_back":
            seconds = f"{operation.arguments[0]:.15g}"
            change = "now -=" if self.clock.wall == "now" else "behind +="
            ticks = [f"_ = frozen.tick(-{seconds})"] if self.clock.use.reads_dates else []
            return [*ticks, f"{change} {seconds}  # the clock goes back"]
        if operation.name == "close":
            return self.closing()
        if operation.name not in REOPENINGS:
            return [self.call(operation)]
        lines = []
        if "commit" in self._shape.methods:
            lines.append(self.call(Operation("commit")))
        if operation.name == "reopen_unclosed":
            lines.append(_COPY)
        return [*lines, *self.closing(), *self._opening()]

    def _waiting(self, seconds: str) -> Iterator[str]:
        if self.clock.use.reads_dates:
            yield f"_ = frozen.tick({seconds})"
        if self._subject.is_asynchronous:
            yield f"await asyncio.sleep({seconds})"
        elif self._has_now:
            yield f"now += {seconds}"
        elif self._sleeps:
            yield f"time.sleep({seconds})"

    def key(self, key: str) -> str:
        """Return the expression for a key."""
        if key != NUMBERED:
            return literal(self._shape.key(key))
        if self._shape.key_type is bytes:
            return 'b"k%d" % number'
        return 'f"k{number}"'

    def call(self, operation: Operation, key: str = "") -> str:
        """Return the call for an operation. `key` is an expression to take the place of its key."""
        name = operation.name
        method = self._shape.methods[operation.name]
        bound = self._shape.bind(print, name, *operation.arguments)  # only to get the arguments
        arguments = [*map(literal, bound.args)]
        if key or operation.arguments[:1] == (NUMBERED,):
            arguments[0] = key or self.key(NUMBERED)
        arguments += (f"{keyword}={literal(value)}" for keyword, value in bound.keywords.items())
        if method in OPERATORS and len(arguments) <= 2:
            call = OPERATORS[method].format(*arguments)
        else:
            call = self._awaited(method, f"store.{method}({', '.join(arguments)})")
        if self._seen.is_iterated_asynchronously(method):
            return f"[item async for item in {call}]"
        if name in LISTINGS or self._is_read_later(method):
            return f"list({call})"
        return call

    def _is_read_later(self, method: str) -> bool:
        """Return whether a batch of reads returns an iterator."""
        is_batch = method == self._shape.methods.get("get_many")
        return is_batch and any(call.function is list for made in self._seen.calls for call in made)

    def _awaited(self, method: str, call: str) -> str:
        if call.startswith("await ") or not self._seen.is_awaited(method):
            return call
        return f"await {call}"


def numbers(first: int, count: int) -> str:
    """Return the expression for some consecutive numbers."""
    if first == 0:
        return f"range({count})"
    return f"range({first}, {first + count})"


def _shown_call(operation: Operation, rounds: Sequence[Sequence[Call]]) -> Call | None:
    """Return the call that stands for all rounds of an operation: one that raised, or the first."""
    if operation.name in REOPENINGS:
        return None
    last_calls = [calls[-1] for calls in rounds if calls]
    raised = [call for call in last_calls if call.ending is not Ending.RESULT]
    return next(iter(raised or last_calls), None)
