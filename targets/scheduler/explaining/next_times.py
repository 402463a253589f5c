"""Writes the script for a function that returns the next time."""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Sequence
from typing import Any

from fuzzfarm.targets.kit import story_scripts
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.scheduler.checks.due.machines import machine
from fuzzfarm.targets.scheduler.checks.due.model import slots
from fuzzfarm.targets.scheduler.checks.due.next_times import NextTimes
from fuzzfarm.targets.scheduler.checks.expressions import WrongTime
from fuzzfarm.targets.scheduler.explaining.calls import CallWriter
from fuzzfarm.targets.scheduler.explaining.endings import Ending
from fuzzfarm.targets.scheduler.explaining.observing import Outcome
from fuzzfarm.targets.scheduler.explaining.times import number_literal, time_literal
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.subjects.code import LONGEST_DELAY_S, OwnParts
from fuzzfarm.targets.scheduler.subjects.code_samples import SAMPLE, SAMPLE_S
from fuzzfarm.targets.scheduler.subjects.code_times import Form
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.scripts import Step


class NextTimeWriter:
    """The writer of questions to a function."""

    def __init__(self, parts: OwnParts, calls: CallWriter, sampled: Sequence[Outcome]) -> None:
        self._parts = parts
        self._calls = calls
        self._example = sampled[0].calls[-1].value

    @staticmethod
    def sample(_parts: OwnParts) -> list[Operation]:
        """Return a story that shows the type of an answer."""
        return [Operation("next_time", (SAMPLE_S, SAMPLE, "UTC"))]

    def call(self, operation: Operation) -> str:
        """Return the call for a question."""
        after_s, expression, zone = operation.arguments
        values = {"expression": expression, "now": moment_of(after_s, zone), "zone": zone}
        return self._calls.next_time(values)

    def preparation(self, _operation: Operation) -> list[Step]:
        """Return no statements, because a question needs none."""
        return []

    def steps(self, operation: Operation, outcome: Outcome) -> list[Step]:
        """Return a question that precedes the failure."""
        return [story_scripts.earlier_step(self.call(operation), outcome.calls[-1])]

    def wrong_answer(self, story: Sequence[Operation], outcome: Outcome, facts: object) -> Ending:
        """Return the last question, with the times that the oracle accepts."""
        after_s, _, zone = story[-1].arguments
        call = self.call(story[-1])
        made = outcome.calls[-1]
        if story[-1].name == "next_invalid":
            return _no_answer(call, made)
        example = self._example
        last = Step(call, story_scripts.outcome_of(made))
        if isinstance(facts, WrongTime) and facts.lacks_zone:
            return Ending("a time with a zone", last, [f"answer = {call}", "assert answer.tzinfo"])
        if isinstance(facts, WrongTime):
            times = [*(facts.right or filter(None, [facts.actual]))]
        else:
            times = [*self._right_times(*story[-1].arguments)]
        result = call
        answers = [self._answer(moment, after_s, example) for moment in times]
        if isinstance(example, datetime.datetime) and example.tzinfo and zone != "UTC":
            # Around a clock change, `==` on two times says nothing about their instants.
            operand = f"({call})" if call.startswith("await") else call
            result = f"{operand}.timestamp()"
            answers = [f"{answer}.timestamp()" for answer in answers]
        listed = ", ".join(answers)
        relation = f"== {listed}" if len(answers) == 1 else f"in ({listed})"
        expected = " or ".join(text_of(moment.timestamp(), zone) for moment in times)
        if isinstance(facts, WrongTime) and not facts.right:
            is_past = facts.actual is not None and facts.actual.timestamp() <= after_s
            expected = "a later time" if is_past else "the next match in some dialect"
            if facts.example is not None:
                expected += f", such as {text_of(facts.example.timestamp(), zone)}"
            relation = f"!= {listed}" if listed else "is not None"
        return Ending(expected, last, [f"answer = {result}", f"assert answer {relation}"])

    def _right_times(
        self, after_s: float, expression: str, zone: str
    ) -> Iterator[datetime.datetime]:
        """Yield the next match, and the others that a clock change makes acceptable."""
        oracle = machine(self._parts)()
        assert isinstance(oracle, NextTimes)
        oracle.expression = expression
        for slot in slots(expression, zone, self._parts.features, after_s):
            moment = moment_of(slot.at_s, zone)
            if oracle.is_right(moment_of(after_s, zone), moment):
                yield moment
            if slot.is_required:
                return

    def _answer(self, moment: datetime.datetime, after_s: float, example: Any) -> str:
        """Return a time in the type of an example of the function's answers."""
        delay_s = moment.timestamp() - after_s
        if isinstance(example, datetime.timedelta):
            return f"timedelta(seconds={delay_s:.15g})"
        if not isinstance(example, int | float):
            is_aware = getattr(example, "tzinfo", None) is not None
            return time_literal(moment if is_aware else moment.replace(tzinfo=None))
        scale = 1000 if self._parts.form is Form.MILLISECONDS else 1
        if example < LONGEST_DELAY_S * scale:
            return f"pytest.approx({delay_s * scale:.15g}, abs={scale / 1000:g})"
        return number_literal(moment, moment.timestamp() * scale)


def _no_answer(call: str, made: Call) -> Ending:
    script = scripts.asserting(scripts.Setting(()), {"answer": call}, "not answer", may_reject=True)
    return Ending("a rejection, or None", Step(call, story_scripts.outcome_of(made)), script.test)
