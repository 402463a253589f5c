"""Writes the creation of the user's store, its fake clock and operations on it as statements."""

from __future__ import annotations

import dataclasses
import inspect
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import clock_use, life_cycle, story_scripts, writing
from fuzzfarm.targets.kit.call_writer import Awaiting, CallWriter, collected
from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.story_scripts import FakeClock, Story
from fuzzfarm.targets.kit.timeline import BEGIN_S, UPTIME_S
from fuzzfarm.targets.kit.value_code import class_name
from fuzzfarm.targets.kv.checks.operation_table import LISTINGS
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, keys_of
from fuzzfarm.targets.kv.explaining.observing import observe
from fuzzfarm.targets.kv.interface import REOPENINGS
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Source
from fuzzfarm.targets.toolkit.scripts import Script, Setting, Step, block
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine

LONGEST_SLEEP_S: Final = 70
"""The real seconds that a test may wait for a store whose clock it cannot replace."""
COPY: Final = (
    'folder = shutil.copytree(folder, folder.with_name(folder.name + "2"))  # as after a kill'
)


class StoreScript:
    """The statements for some operations on a store, whose variable is `store`."""

    def __init__(
        self, subject: OwnStore, operations: Sequence[Operation], *, can_repeat: bool = True
    ) -> None:
        """Observe the operations. A last one that has hung or exhausted the memory is left out."""
        self._subject = subject
        self._shape = subject.shape
        self._can_repeat = can_repeat
        self.seen = observe(subject, operations if can_repeat else operations[:-1])
        self._readers = {
            operation.name: call.function
            for operation, made in zip(operations, self.seen.calls, strict=False)
            for call in made
            if call.function in (list, collected)
        }
        awaiting = Awaiting.AWAIT if subject.is_asynchronous else Awaiting.RUN
        self._writer = CallWriter(self._shape.code, awaiting=awaiting)
        self._setting = self._writer.spelling.setting()
        self._imports = [*self._setting.imports]
        self.definitions = [*self._setting.definitions]
        names = [name for name, _ in operations]
        self._waited_s = sum(arguments[0] for name, arguments in operations if name == "wait")
        self._copies_folder = "reopen_unclosed" in names
        self._ends_closed = "close" in names
        use = self.seen.use
        has_hidden_clock = use.has_other_clock and not (
            use.parameters or self._shape.is_given_clock
        )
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
    def _is_possible(self) -> bool:
        """Whether a test can let the time pass. A real clock cannot stop exactly at a deadline."""
        is_exact = self._is_timed and not self._subject.features.precision
        can_sleep = self._waited_s <= LONGEST_SLEEP_S and not (is_exact or self._goes_back)
        return can_sleep or not self._sleeps

    def script(
        self, steps: Sequence[Step], last: Step, check: Sequence[str], line: SourceLine | None
    ) -> Script | None:
        """Return the script that makes the store and goes on with these steps, if there is one."""
        if not self._is_possible:
            return None
        # A store that hangs may also hang in `close`.
        may_hang = not self._can_repeat or (line is not None and line.part is Part.WAITS)
        opening = self._opening()
        if self._copies_folder:
            opening = ['folder = tmp_path / "store"', "folder.mkdir()", *opening]
        return Story(
            imports=self._imports,
            definitions=self.definitions,
            clock=self.clock,
            variables=self.variables,
            opening=[*map(Step, opening)],
            closing=[] if self._ends_closed or may_hang else self.closing(),
            steps=steps,
            last=last,
            check=check,
            line=line,
            is_asynchronous=self._subject.is_asynchronous,
            has_virtual_loop=self._has_virtual_loop,
        ).script()

    def setting(self, excused: Iterable[type]) -> Setting:
        """Return the setting in which some errors count as rejections, as they do in a replay."""
        names = ", ".join(class_name(kind, self._imports) for kind in dict.fromkeys(excused))
        if not names:
            return self._setting
        rejecting = f"{self._setting.rejecting}, contextlib.suppress({names})"
        return dataclasses.replace(self._setting, rejecting=rejecting)

    def _fake_clock(self) -> tuple[FakeClock, list[str]]:
        """Return the clock, and the assignment of its variable if it has one."""
        if not self._is_timed or self._sleeps:
            return FakeClock(wall="time.time()"), []
        use = self.seen.use
        is_passed = bool(use.parameters) or self._shape.is_given_clock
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

    def _opening(self) -> list[str]:
        """Return the statements that make and open a store."""
        code = self._shape.code
        life = self._shape.life
        make = self._shape.make
        if life.parameter is not None:
            folder = "folder" if self._copies_folder else "tmp_path"
            make = life.given(make, Source(life.spelled_path(folder)))

        def written(value: object) -> object:
            return Source(self.clock.reader("time")) if callable(value) else value

        parameters = self.clock.use.parameters
        clocks = {name: Source(self.clock.reader(clock)) for name, clock in parameters.items()}
        keywords = {name: written(value) for name, value in make.keywords.items()}
        receiver = ""
        if code.is_method:
            receiver = self._writer.expression(Call("", (), clocks, function=code.owner))
        else:
            keywords |= clocks
        method = code.name.qualname.rpartition(".")[2]
        creation = Call(method, tuple(map(written, make.args)), keywords, function=code.function)
        opening = life.spelled_opening(self.seen.store, "store")
        made = self._writer.expression(creation, receiver)
        return [f"store = {made}", *(f"_ = {statement}" for statement in opening)]

    def closing(self) -> list[str]:
        """Return the statement, if any, that closes the store."""
        method = self._shape.life.closing
        if not method:
            return []
        arguments = life_cycle.bound(self.seen.store, method).args
        call = Call(method, arguments, {}, is_awaited=self.seen.is_awaited(method))
        return [self._writer.expression(call, "store")]

    def steps(self, story: Sequence[Loop], start: int = 0) -> Iterator[Step]:
        """Yield the steps, with their outcomes, for a story that follows `start` operations."""
        for loop in story:
            size = len(loop.body)
            made = self.seen.calls[start : start + size * loop.rounds]
            start += size * loop.rounds
            steps: list[Step] = []
            for index, operation in enumerate(loop.body):
                call = _shown_call(operation, made[index::size])
                is_excused = call is not None and call.ending is Ending.EXCEPTION
                setting = self.setting([type(call.value)] if call and is_excused else ())
                lines = self.lines(operation)
                steps += (writing.earlier_step(setting, line, call) for line in lines)
            if loop.rounds == 1:
                yield from steps
            else:
                variable = "number" if NUMBERED in keys_of(loop.body[0]) else "_"
                head = f"for {variable} in {numbers(loop.first, loop.rounds)}:"
                yield Step(block(head, *(step.code for step in steps)))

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
            lines.append(COPY)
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
        call = self._shape.call_for(operation.name, *operation.arguments)
        arguments = call.arguments
        if key or NUMBERED in operation.arguments[:1]:
            arguments = (Source(key or self.key(NUMBERED)), *arguments[1:])
        is_awaited = self.seen.is_awaited(call.operation)
        made = [dataclasses.replace(call, arguments=arguments, is_awaited=is_awaited)]
        reader = self._readers.get(operation.name)
        if reader is None and operation.name in LISTINGS:  # a fix may return any iterable
            is_generator = inspect.isasyncgenfunction(getattr(self.seen.store, call.operation))
            reader = collected if is_generator else list
        if reader is not None:
            made.append(Call.of(reader, (), None))
        return self._writer.written(made, "store")[-1].code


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
