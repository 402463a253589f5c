"""Writes the history of an object as Python statements with a fake clock."""

from __future__ import annotations

import dataclasses
import datetime
import inspect
import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import clock_use, comparing, story_scripts, writing
from fuzzfarm.targets.kit.api import expectations
from fuzzfarm.targets.kit.api.inputs import WAIT
from fuzzfarm.targets.kit.api.judging import Call, Case
from fuzzfarm.targets.kit.api.kit import KitSubject
from fuzzfarm.targets.kit.api.playing import Player, Shape
from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.kit.story_scripts import FakeClock, Story
from fuzzfarm.targets.kit.timeline import BEGIN_S, UPTIME_S
from fuzzfarm.targets.toolkit import source_lines
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Owed
from fuzzfarm.targets.toolkit.program.operations import CLOSE, NEW
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of
from fuzzfarm.targets.toolkit.scripts import Step, block

LONGEST_SLEEP_MS: Final = 70_000
"""The real time that a test may wait for code whose clock it cannot replace."""
FEWEST_ROUNDS: Final = 4
"""The number of equal calls from which on they are written as a loop."""
_BEGIN: Final = datetime.datetime.fromtimestamp(BEGIN_S, datetime.UTC).strftime("%Y-%m-%d %H:%M:%S")


def _spelled(name: str, arguments: Sequence[object], more: Sequence[str] = ()) -> str:
    return f"{name}({', '.join((*map(literal, arguments), *more))})"


def transcript(
    subject: KitSubject, variable: str, steps: Sequence[Operation]
) -> list[comparing.Step]:
    """Play a history, and return its lines with their answers, up to the first accident."""
    shape: Shape = subject.shape
    case = Case("", declared=None)
    lines: list[comparing.Step] = []
    with shape.timeline() as timeline:
        player = Player(shape, case, timeline)
        for step in steps:
            error = error_of(player.play, step)
            call = case.calls[-1]
            if step.name == WAIT:
                line = f"# {step.arguments[0] / 1000:g} s pass"
            elif call.step != case.steps:
                continue
            elif step.name == NEW:
                line = f"{variable} = {_spelled(subject.code.name.qualname, step.arguments)}"
            else:
                line = _spelled(f"{variable}.{shape.methods[step.name]}", step.arguments)
            if error is not None:
                return [*lines, comparing.Step(line, Ending.EXCEPTION, error)]
            if step.name != WAIT and isinstance(call.error, RejectionError):
                lines.append(comparing.Step(line, Ending.REJECTION, call.error.error))
            elif step.name in (NEW, WAIT):
                lines.append(comparing.Step(line))
            else:
                lines.append(comparing.Step(line, Ending.RESULT, call.result))
    return lines


class StoryWriter:
    """The writer of one history, which ends with a failure."""

    def __init__(
        self,
        subject: KitSubject,
        variable: str,
        steps: Sequence[Operation],
        case: Case,
        error: BaseException,
    ) -> None:
        self._subject = subject
        self._shape: Shape = subject.shape
        self._variable = variable
        self._error = error
        facts = getattr(error, "facts", None)
        count = case.steps
        if isinstance(error, Violation):  # a reduced history ends with the call that matters
            count = (facts if isinstance(facts, Call) else case.calls[-1]).step
        self._steps = [*steps, Operation(CLOSE)][:count]
        self._calls = {call.step: call for call in case.calls}
        self._spelling = Spelling(subject.code)
        self._setting = self._spelling.setting()
        self._waited_ms = sum(step.arguments[0] for step in self._steps if step.name == WAIT)
        self._value: object = None
        self._observe()

    def _observe(self) -> None:
        """Play the steps again, for the clocks that they read and the line of the last answer."""
        code = self._subject.code
        with (
            clock_use.observing(code) as (use, kind),
            self._shape.timeline(kind) as timeline,
        ):
            player = Player(self._shape, Case("", declared=None), timeline)
            for step in self._steps[:-1]:
                player.play(step)
            with source_lines.watching(code.modules) as tracer:
                if can_repeat(self._error) and self._steps[-1].name != CLOSE:
                    error_of(player.play, self._steps[-1])
            self._value = player.instance and player.instance.value
            has_timers = timeline.thread_wakeups > 0
            error_of(player.close)
        self._line = story_scripts.raising_line(self._error, code.modules) or tracer.found
        reads_clock = bool(use.places or use.parameters or use.reads_dates)
        self._sleeps = not reads_clock and (has_timers or use.has_other_clock)
        if not (reads_clock or self._sleeps) and self._waited_ms:
            # The bug may be that it reads no clock, so a fix may read any.
            places = clock_use.places_of(code)
            use = ClockUse([place for place in places if place.function in clock_use.USUAL])
        # These sums are those of the timeline, so that the readings are rounded in the same way.
        clock = FakeClock(use=use, wall=f"{BEGIN_S:_} + now", monotonic=f"{UPTIME_S} + now")
        if self._shape.is_asynchronous:
            now = story_scripts.LOOP_TIME
            clock = FakeClock(use=use, wall=f"{BEGIN_S - UPTIME_S:_} + {now}", monotonic=now)
        self._clock = FakeClock() if self._sleeps else dataclasses.replace(clock, date=_BEGIN)
        self._has_now = bool(self._clock.places or self._clock.arguments)
        self._has_now &= not self._shape.is_asynchronous

    def replay(self) -> None:
        """Make the calls of the story on a new object."""
        with self._shape.timeline() as timeline:
            player = Player(self._shape, Case("", declared=None), timeline)
            for step in self._steps:
                player.play(step)

    def explanation(self) -> Explanation:
        """Return the finding."""
        error = self._error
        call = self._calls.get(len(self._steps))
        *before, source = self._statements(self._steps[-1]) or ["pass"]
        ending: writing.Calls = source
        owed: Owed = Answers(error, may_reject=True, wording="a result, or a rejection")
        outcome = writing.failure_of(error)
        names: dict[Call, str] = {}
        if isinstance(error, Violation) and call is not None:
            names = dict.fromkeys(expectations.linked(call, error.owed), "earlier")
            others = (each for each in self._calls.values() if each.operation == call.operation)
            sample = next((each.result for each in others if each.result is not None), None)
            ending, owed = expectations.translated(error.owed, call, source, names, sample)
            outcome = writing.outcome_of(call.record())
        found = Explanation(
            function=self._spelling.function, expected=owed.words, replay=self.replay
        )
        values = expectations.values_in(self._calls.values(), getattr(error, "owed", None))
        imports = expectations.imports_for(values)
        if imports is None or (self._sleeps and self._waited_ms > LONGEST_SLEEP_MS):
            return found
        is_open = len(self._steps) > 1 and self._steps[-1].name != CLOSE and can_repeat(error)
        opening = self._statements(self._steps[0]) if len(self._steps) > 1 else []
        story = Story(
            imports=(*self._setting.imports, *imports),
            definitions=self._setting.definitions,
            clock=self._clock,
            variables=["now = 0.0"] if self._has_now else [],
            opening=[*map(Step, opening)],
            closing=self._statements(Operation(CLOSE)) if is_open else [],
            steps=[*self._earlier(names), *map(Step, before)],
            last=Step(source, outcome),
            check=writing.check(self._setting, ending, owed),
            line=self._line,
            is_asynchronous=self._shape.is_asynchronous,
            has_virtual_loop=self._shape.is_asynchronous and not self._sleeps,
        )
        return dataclasses.replace(found, script=story.script())

    def _earlier(self, names: dict[Call, str]) -> Iterator[Step]:
        """Yield the steps between the creation and the last one, with their outcomes."""
        written = []
        for number, step in enumerate(self._steps[1:-1], 2):
            call = self._calls.get(number)
            for statement in self._statements(step):
                if call is None:
                    written.append(Step(statement))
                elif call in names:
                    written += (
                        Step(f"{names[call]} = {statement}"),
                        Step(names[call], writing.outcome_of(call.record())),
                    )
                elif call.error is not None:
                    written.append(Step(writing.unless_rejected(self._setting, statement)))
                else:
                    written.append(
                        Step(
                            statement,
                            "" if call.result is None else writing.outcome_of(call.record()),
                        )
                    )
        for same, group in itertools.groupby(written):
            count = len([*group])
            if count < FEWEST_ROUNDS:
                yield from [same] * count
            elif same.outcome and "await " not in same.code:
                yield Step(f"[{same.code} for _ in range({count})]", _repeated(same.outcome, count))
            else:
                yield Step(block(f"for _ in range({count}):", same.code))

    def _statements(self, step: Operation) -> list[str]:
        life = self._shape.life
        if step.name == WAIT:
            return [*self._waiting(f"{step.arguments[0] / 1000:.15g}")]
        if step.name == CLOSE:
            return (
                life.spelled_closing(self._value, self._variable) if self._value is not None else []
            )
        if step.name == NEW:
            more = [*life.spelled_arguments(), *self._clock.arguments]
            made = _spelled(self._spelling.bound(), step.arguments, more)
            if self._subject.code.is_asynchronous:
                made = f"await {made}"
            opening = (
                life.spelled_opening(self._value, self._variable) if self._value is not None else []
            )
            return [f"{self._variable} = {made}", *opening]
        method = self._shape.methods.get(step.name)
        if method is None:
            return []
        source = _spelled(f"{self._variable}.{method}", step.arguments)
        is_awaited = inspect.iscoroutinefunction(getattr(self._value, method))
        return [f"await {source}" if is_awaited else source]

    def _waiting(self, seconds: str) -> Iterator[str]:
        if self._clock.use.reads_dates:
            yield f"_ = frozen.tick({seconds})"
        if self._shape.is_asynchronous:
            yield f"await asyncio.sleep({seconds})"
        elif self._has_now:
            yield f"now += {seconds}"
        elif self._sleeps:
            yield f"time.sleep({seconds})"


def _repeated(outcome: str, count: int) -> str:
    return f"[{', '.join([outcome] * count)}]"
