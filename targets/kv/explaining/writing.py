"""Writes a reduced story as calls to the user's store."""

from __future__ import annotations

import dataclasses
import inspect
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject import clock_use, story_scripts
from fuzzfarm.targets.frontends.pyfunction.as_subject.clock_use import ClockUse
from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation, can_replay
from fuzzfarm.targets.frontends.pyfunction.as_subject.spelling import Spelling
from fuzzfarm.targets.frontends.pyfunction.as_subject.story_scripts import FakeClock, Story
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import BEGIN_S, UPTIME_S
from fuzzfarm.targets.kv.explaining import assertions
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, key_of, unfolded
from fuzzfarm.targets.kv.explaining.observing import observe, written_keys
from fuzzfarm.targets.kv.subjects.code import OwnStore
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Script, Step, indented
from fuzzfarm.targets.toolkit.source_lines import SourceLine

LONGEST_SLEEP_S: Final = 70
"""The real seconds that a test may wait for a store whose clock it cannot replace."""
_SUBSCRIPTS: Final = {
    "__getitem__": "store[{0}]",
    "__setitem__": "store[{0}] = {1}",
    "__delitem__": "del store[{0}]",
}


class Writer:
    """The writer of one story, which ends with `error`."""

    def __init__(self, subject: OwnStore, story: Sequence[Loop], error: BaseException) -> None:
        self._subject, self._shape, self._story, self._error = subject, subject.shape, story, error
        self._operations = [*unfolded(story)]
        self._seen = observe(subject, self._operations[: None if can_replay(error) else -1])
        self._spelling = Spelling.of(subject.shape.code)
        self._waited_s = sum(it.arguments[0] for it in self._operations if it.name == "wait")
        use = self._seen.use
        given = [*self._shape.make.args, *self._shape.make.keywords.values()]
        self._is_given_clock = any(map(callable, given))
        self._sleeps = use.has_other_clock and not (use.parameters or self._is_given_clock)
        self._is_timed = bool(self._waited_s) or self._operations[-1].name == "ttl"
        self._has_virtual_loop = subject.is_asynchronous and self._is_timed and not self._sleeps
        self._clock, self._variables = self._fake_clock()

    def write(self) -> tuple[str, Script | None]:
        """Return the right outcome in words, and the script."""
        last, imports = self._operations[-1], [*self._spelling.imports, "import datetime"]
        call = self._statement(last)
        if not isinstance(self._error, Violation):
            raising = story_scripts.surviving(call, self._error, may_reject=last.name == "incr")
            imports += raising.imports
            demand, outcome = (
                assertions.Demand(story_scripts.instead_of(self._error), raising.test),
                raising.session[-1][1],
            )
        elif (made := self._seen.calls[-1]) is None:
            demand = assertions.within_capacity(call, self._subject.features.capacity)
            outcome = str(self._seen.kept)
        else:
            raises = self._raises_for_missing(last.name)
            demand = assertions.of(
                self._shape, call, last.name, self._error, made.value, missing_raises=raises
            )
            outcome = story_scripts.outcome_of(made)
        # A real clock cannot stop exactly at a deadline.
        is_exact = self._is_timed and not self._subject.features.precision
        if self._sleeps and (self._waited_s > LONGEST_SLEEP_S or is_exact):
            return demand.words, None
        story = Story(
            imports=imports,
            definitions=[self._finder()],
            clock=self._clock,
            variables=self._variables,
            steps=[Step(f"store = {self._creation()}"), *self._steps()],
            last=Step(call, outcome),
            check=demand.statements,
            line=self._line(),
            is_asynchronous=self._subject.is_asynchronous,
            has_virtual_loop=self._has_virtual_loop,
        )
        return demand.words, story.script()

    def _line(self) -> SourceLine | None:
        raised = story_scripts.raising_line(self._error, self._shape.code.modules)
        return raised or (self._seen.line if can_replay(self._error) else None)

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

    def _creation(self) -> str:
        def spelled(value: object) -> str:
            return self._clock.reader("time") if callable(value) else literal(value)

        make, spelling = self._shape.make, self._spelling
        own = [*map(spelled, make.args), *(f"{k}={spelled(v)}" for k, v in make.keywords.items())]
        clocks = self._clock.arguments
        if spelling.is_method:
            call = f"{spelling.bound(*clocks)}({', '.join(own)})"
        else:
            call = f"{spelling.qualname}({', '.join([*own, *clocks])})"
        return f"await {call}" if spelling.is_awaited else call

    def _steps(self) -> Iterator[Step]:
        start = 0
        for loop in self._story[:-1]:
            size = len(loop.body)
            made = self._seen.calls[start : start + size * loop.rounds]
            start += size * loop.rounds
            steps: list[Step] = []
            for index, operation in enumerate(loop.body):
                rounds = [call for call in made[index::size] if call is not None]
                raised = [call for call in rounds if call.ending is not Ending.RESULT]
                call = next(iter(raised or rounds), None)
                steps += (story_scripts.earlier_step(it, call) for it in self._lines(operation))
            if loop.rounds == 1:
                yield from steps
            else:
                variable = "number" if key_of(loop.body[0]) == NUMBERED else "_"
                head = f"for {variable} in {_numbers(loop.first, loop.rounds)}:"
                yield Step("\n".join([head, *indented([step.code for step in steps])]))

    def _lines(self, operation: Operation) -> Iterator[str]:
        if operation.name != "wait":
            yield self._statement(operation)
            return
        seconds = f"{operation.arguments[0]:g}"
        if self._clock.use.reads_dates:
            yield f"_ = frozen.tick({seconds})"
        if self._subject.is_asynchronous:
            yield f"await asyncio.sleep({seconds})"
        elif self._variables:
            yield f"now += {seconds}"
        elif self._sleeps:
            yield f"time.sleep({seconds})"

    def _statement(self, operation: Operation) -> str:
        if operation.name == "count":
            return self._count()
        if operation.name == "wait":  # a timer has raised an exception
            return [*self._lines(operation)][-1]
        return self._call(operation, self._key(key_of(operation)))

    def _key(self, key: str) -> str:
        if key != NUMBERED:
            return literal(self._shape.encoded("get", key)[0])
        return 'b"k%d" % number' if self._shape.key_type is bytes else 'f"k{number}"'

    def _call(self, operation: Operation, key: str) -> str:
        name, shape = operation.name, self._shape
        values = shape.encoded(name, *operation.arguments)[1:2]
        arguments = [key, *map(literal, values)]
        if name == "set" and (ttl := operation.arguments[2]) is not None:
            bound = shape.bindings["set"].bind(print, {"ttl": shape.units["set"].of(ttl)})
            arguments += map(literal, bound.args)
            arguments += (f"{it}={literal(value)}" for it, value in bound.keywords.items())
        method = shape.methods[name]
        if method in _SUBSCRIPTS and len(arguments) <= 2:
            return _SUBSCRIPTS[method].format(*arguments)
        call = f"store.{method}({', '.join(arguments)})"
        is_awaited = inspect.iscoroutinefunction(getattr(self._seen.store, method))
        return f"await {call}" if is_awaited else call

    def _count(self) -> str:
        """Return the expression for the number of keys that the store has kept."""
        written = written_keys(self._operations)
        numbers = [int(key[1:]) for key in written if key[1:].isdigit()]
        keys = [self._key(key) for key in written if not key[1:].isdigit()]
        if numbers:
            span = _numbers(min(numbers), max(numbers) - min(numbers) + 1)
            keys.append(f"*({self._key(NUMBERED)} for number in {span})")
        read = self._call(Operation("get", ("",)), "key")
        if self._raises_for_missing("get"):
            read = "await find(store, key)" if read.startswith("await") else "find(store, key)"
        return f"sum([{read} is not None for key in [{', '.join(keys)}]])"

    def _finder(self) -> str:
        """Return the definition of a function that reads a key which may be missing."""
        read = self._call(Operation("get", ("",)), "key")
        head = f"{'async ' * read.startswith('await')}def find(store, key):"
        return f"{head}\n    with contextlib.suppress(Exception):\n        return {read}"

    def _raises_for_missing(self, name: str) -> bool:
        call = self._seen.for_missing.get(name)
        return call is not None and call.ending is not Ending.RESULT


def _numbers(first: int, count: int) -> str:
    return f"range({first}, {first + count})" if first else f"range({count})"
