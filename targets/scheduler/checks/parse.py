"""The check `parse`: a subject must accept and reject expressions as its dialect specifies."""

from __future__ import annotations

import calendar
import datetime
from collections.abc import Callable
from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import SearchStrategy

from fuzzfarm.targets.scheduler.checks import crash_keys
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import ACCEPT, REFUSE, read
from fuzzfarm.targets.scheduler.checks.wording import violation
from fuzzfarm.targets.scheduler.inputs import expressions, queries
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, Refused, offered
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Rejects

ParseCase = tuple[str, Options]
_ANY_START: Final = datetime.datetime(2020, 1, 1)
_LEAP_YEAR: Final = 2020


def strategy() -> SearchStrategy[ParseCase]:
    """Return a strategy for a valid or invalid expression and its options."""
    return st.tuples(expressions.texts(), queries.OPTIONS)


def check(case: ParseCase, subject: Cron) -> None:
    """Check that the subject agrees with the strict grammar and raises only documented errors."""
    text = case[0]
    options = offered(case[1], subject)
    attempts.record((text, options))
    reading = read(text, subject.dialect, options)
    try:
        subject.parse(text, options)
    except Refused as refused:
        if reading.verdict == ACCEPT:
            question = Question(text, _ANY_START, options=options)
            raise refusal(question, subject, refused) from refused
        return
    if reading.verdict == REFUSE:
        raise violation(
            f"parse: accepts {reading.reasons[0]}", f"{text!r} {options!r}", owed=Rejects()
        )
    if subject.possible is not None and reading.schedule is not None:
        there = _is_possible(reading.schedule)
        if subject.possible(text, options) != there:
            wrong = "refuses days that there are" if there else "accepts days that no month has"
            verdict = "rejects a possible date" if there else "accepts an impossible date"
            raise Violation(
                f"parse: strict validation {verdict}",
                f"{text!r} {options!r}",
                key=f"parse: when strict, {wrong}",
            )


def _is_possible(schedule: DueTimes) -> bool:
    """Return whether a selected month contains a selected day. A day rule always counts as one."""
    return bool(schedule.day_rules) or any(
        min(schedule.days) <= calendar.monthrange(year, month)[1]
        for year in schedule.years or (_LEAP_YEAR,)
        for month in schedule.months
    )


def accepting(subject: Cron, options: Options) -> Callable[[str], bool]:
    """Return a function that reports whether the subject accepts an expression."""

    def accepts(text: str) -> bool:
        try:
            subject.parse(text, options)
        except Refused:
            return False
        return True

    return accepts


def refusal(question: Question, subject: Cron, refused: Refused) -> Violation:
    """Return the violation for a subject that rejected an expression that is valid in its
    dialect."""
    text, options = question.text, question.options
    blame = crash_keys.refused(text, subject.dialect, options, accepting(subject, options))
    return violation(f"parse: refuses {blame}", f"{question!r}: {refused}", owed=Answers())
