"""The state machine for a function that returns the next time of an expression."""

from __future__ import annotations

import dataclasses
import datetime
from collections.abc import Callable, Sequence
from typing import Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.cron.answers import is_match, skips_match
from fuzzfarm.targets.scheduler.checks.due.crash_keys import blamed, rejected
from fuzzfarm.targets.scheduler.checks.due.model import next_candidates, slots
from fuzzfarm.targets.scheduler.inputs import invalid_expressions, portable_expressions
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.interface import Parts
from fuzzfarm.targets.toolkit import revisions, stories
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Holds, Owed
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.rules import depends_on

FAR: Final = datetime.timedelta(days=3650)
"""A time that is further away, or in the past, may be the code's way to return "never"."""
_NEVER: Final = Holds("not answer", may_reject=True, wording="a rejection, or None")


@dataclasses.dataclass(frozen=True)
class OwedTime(Owed):
    """One of the times that are `right`. If there are too many to list, any but `actual`."""

    right: Sequence[datetime.datetime]
    actual: datetime.datetime | None = None

    def answer(self) -> str:
        """Return the times."""
        texts = (text_of(moment.timestamp(), str(moment.tzinfo)) for moment in self.right)
        return " or ".join(dict.fromkeys(texts))


class ValidNextTimes(RuleBasedStateMachine):
    """A machine that asks for the next time, and asks again from around each answer.

    These are all rules of version 0.2, which replay the test cases that it has stored.
    """

    parts: Parts

    def __init__(self, parts: Parts | None = None, log: StepLog[Action] | None = None) -> None:
        super().__init__()
        self.parts = parts or self.parts
        self.log = log or StepLog()
        self.expression = "* * * * *"
        self.zone = "UTC"
        self.answer_s = 0.0

    @rule(data=st.data())
    def ask(self, data: st.DataObject) -> None:
        """Ask about a new expression. The answer must not depend on earlier questions."""
        self.expression, self.zone = data.draw(portable_expressions.jobs(self.parts.features))
        start = data.draw(portable_expressions.starts(self.parts.features))
        self.check(portable_expressions.seconds_of(start))

    @precondition(lambda self: 0 < self.answer_s < portable_expressions.END_S)
    @rule(delay_s=portable_expressions.DELAYS)
    def ask_again(self, delay_s: float) -> None:
        """Ask about the same expression at, or near, the previous answer."""
        self.check(self.answer_s + delay_s)

    def check(self, after_s: float) -> None:
        """Raise a violation unless the subject returns the first match after this time."""
        after = moment_of(after_s, self.zone)
        name = self.parts.names["next_time"]
        when = text_of(after_s, self.zone)
        if self.zone != "UTC":
            when += f" in {self.zone}"
        portable_expressions.note_features(self.expression, self.zone)
        rules.NEXT_TIME.count()
        self.log.append(Action("next_time", after_s, expression=self.expression, zone=self.zone))
        call = f"{name}({self.expression!r})"
        outcome = ""
        try:
            answer = self.answer(after)
            actual = None if answer is None else text_of(answer.timestamp(), self.zone)
            outcome = f" returns {actual}"
        except RejectionError as rejection:
            raise rejected("a valid expression is rejected", call, rejection) from rejection
        except Violation as no_time:
            no_time.owed = self._owed(after)
            raise
        finally:
            stories.add(when, call + outcome)
        if answer is None or not self.is_right(after, answer):
            expected = next(slots(self.expression, self.zone, self.parts.features, after_s))
            summary = "the next time is wrong"
            if self.needs_zone(after, self.is_right):
                summary += ", but not in UTC"
            violation = Violation(
                summary,
                repr(self.expression),
                expected=text_of(expected.at_s, self.zone),
                actual=actual,
                check="due",
                owed=self._owed(after),
            )
            raise rules.NEXT_TIME.broken(blamed(self.parts, self.expression, violation))
        self.answer_s = answer.timestamp()

    def _owed(self, after: datetime.datetime) -> OwedTime:
        """Return the next match, and the others that a clock change makes acceptable."""
        coming = slots(self.expression, self.zone, self.parts.features, after.timestamp())
        times = next_candidates(coming, self.zone)
        return OwedTime([moment for moment in times if self.is_right(after, moment)])

    def answer(self, after: datetime.datetime, expression: str = "") -> datetime.datetime | None:
        """Return the subject's answer, which it gives while the clock shows `after`."""
        assert self.parts.next_time is not None
        with self.parts.timeline(after.timestamp()) as timeline:
            return self.parts.next_time(timeline)(expression or self.expression, after)

    def is_right(self, after: datetime.datetime, answer: datetime.datetime) -> bool:
        """Return whether an answer is the first match after a time."""
        schedule = portable_expressions.schedule_of(self.expression, self.parts.features)
        if answer.timestamp() <= after.timestamp():
            return False
        return is_match(schedule, answer) and not skips_match(schedule, after, answer)

    def needs_zone(self, after: datetime.datetime, is_right: Callable[..., bool]) -> bool:
        """Return whether the answer is right for the same wall-clock time in UTC."""
        if self.zone == "UTC":
            return False
        plain = after.replace(tzinfo=datetime.UTC, fold=0)
        try:
            answer = self.answer(plain)
        except Exception:  # this is a different bug, which other inputs will report
            return False
        return answer is not None and is_right(plain, answer)


class NextTimes(ValidNextTimes):
    """A machine that also asks about invalid and impossible expressions."""

    uses_invalid = False

    @initialize(data=st.data())
    def start(self, data: st.DataObject) -> None:
        """Choose whether this test case has such expressions."""
        revisions.mark(data)
        self.uses_invalid = invalid_expressions.is_used(data, self.parts)

    @precondition(lambda self: self.uses_invalid)
    @rule(expression=invalid_expressions.expressions(), data=st.data())
    def ask_invalid(self, expression: str, data: st.DataObject) -> None:
        """Ask about an expression that the code may reject."""
        start = data.draw(portable_expressions.starts(self.parts.features))
        self.check_invalid(portable_expressions.seconds_of(start), expression)

    def check_invalid(self, after_s: float, expression: str) -> None:
        """Raise the error of an accident, or a violation if an impossible expression is due."""
        self.expression = expression
        self.zone = "UTC"
        self.answer_s = 0.0
        if self.parts.features.validates:
            depends_on("validates")
        rules.IMPOSSIBLE.count()
        self.log.append(Action("next_time", after_s, expression=expression, is_valid=False))
        stories.add(text_of(after_s), f"{self.parts.names['next_time']}({expression!r})")
        after = moment_of(after_s)
        rejections: tuple[type[Exception], ...] = (RejectionError, Violation)
        rejections += self.parts.rejections or ()
        try:
            answer = self.answer(after)
        except rejections:
            return  # the violation is for a result that is no time, such as False
        if answer is None or not after < answer < after + FAR:
            return
        if invalid_expressions.is_impossible(expression):
            violation = Violation(
                "an impossible expression has a next time",
                repr(expression),
                expected=_NEVER.words,
                actual=text_of(answer.timestamp()),
                check="due",
                owed=_NEVER,
            )
            raise rules.IMPOSSIBLE.broken(violation)
