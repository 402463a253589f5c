"""The check `match`: the subject must report correctly whether a given time is due."""

from __future__ import annotations

import contextlib
import datetime
from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import DrawFn, SearchStrategy

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.dialects import CRONITER
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import ACCEPT, REFUSE, read
from fuzzfarm.targets.scheduler.checks.parse import refusal
from fuzzfarm.targets.scheduler.checks.wording import violation
from fuzzfarm.targets.scheduler.inputs import expressions, queries, start_times
from fuzzfarm.targets.scheduler.interface import (
    Cron,
    Options,
    Question,
    Refused,
    supported_query,
)
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Rejects, Returns

_YEAR: Final = datetime.timedelta(days=366)
_OTHERS: Final = ("cron_bug", "from_start", "hash_id", "max_years")
"""The options that no subject's `match` function accepts."""
_BESIDE_S: Final = st.sampled_from((None, 0, 0, 0, 1, 30, 59, 60, -1, None, 1e-6, 0.999999, 3600))
"""The offset in seconds from a time that is due. None leaves the drawn start unchanged."""


@st.composite
def cases(draw: DrawFn) -> Question:
    """Draw an expression and a time that is often at or near one of its matches."""
    chosen = draw(queries.OPTIONS)
    if draw(queries.NIGHT):
        return Question(
            draw(expressions.DAILY), draw(start_times.AWARE).replace(microsecond=0), 1, chosen
        )
    text = draw(expressions.walked())
    start = draw(start_times.STARTS)
    beside_s = draw(_BESIDE_S)
    if beside_s is not None:
        with contextlib.suppress(OverflowError):  # the end of the calendar was reached
            start = _due_after(text, chosen, start) + datetime.timedelta(seconds=beside_s)
    return Question(text, start, 1, chosen)


def strategy() -> SearchStrategy[Question]:
    """Return the strategy for the test cases of this check."""
    return cases()


def check(question: Question, subject: Cron) -> None:
    """Check that the subject returns True exactly within a minute, or second, that is due."""
    if subject.matches is None:
        return
    question = supported_query(question, subject, _OTHERS)
    attempts.record(question)
    reading = read(question.text, subject.dialect, question.options, question.start)
    near_end = not 60 < question.start.year < 9939
    try:
        answer = subject.matches(question)
    except Refused as refused:
        if reading.verdict == ACCEPT:
            raise refusal(question, subject, refused) from refused
        return
    except (OverflowError, ValueError):
        if near_end:
            return
        raise
    if reading.verdict == REFUSE:
        raise violation(f"parse: accepts {reading.reasons[0]}", repr(question), owed=Rejects())
    if reading.schedule is None:
        return
    if question.start.tzinfo is not None and _at_change(question.start):
        if subject.dialect.gap == "after":
            _follows_rule(question, reading.schedule, answer)
        return
    wall = question.start.replace(tzinfo=None)
    if not subject.to_the_second:
        wall = wall.replace(microsecond=0)
        if len(question.text.split()) <= 5:
            wall = wall.replace(second=0)
    right = reading.schedule.due_at(wall)
    if answer != right:
        field = reading.schedule.misses(wall)
        seconds = " with seconds" if len(question.text.split()) > 5 else ""
        what = f"true though the {field} is not due" if answer else "false though it is due"
        raise _wrong(f"{what}{seconds}", question, right)


def _follows_rule(question: Question, schedule: DueTimes, answer: bool) -> None:
    """Check the subject's answer near a clock change against the rule of Debian's cron."""
    zone = question.start.tzinfo
    assert zone is not None
    moment = question.start.astimezone(datetime.UTC)
    wall = instants.wall_of(moment, zone)
    right = not schedule.misses(wall) and moment in instants.due(schedule, wall, zone)
    if not right and not schedule.by_clock:
        right = any(first == moment for first, _ in instants.put_off(schedule, moment, zone))
    if answer != right:
        text = "true though it is not due" if answer else "false though it is due"
        raise _wrong(f"{text} at a change of the clock", question, right)


def _wrong(key: str, question: Question, right: bool) -> Violation:
    owed = Returns((right,))
    return violation(f"match: {key}", repr(question), expected=right, actual=not right, owed=owed)


def _at_change(start: datetime.datetime) -> bool:
    """Return whether a clock change is near. The checks `next` and `prev` cover such times."""
    return start.tzinfo is not None and bool(instants.spread(start, start, start.tzinfo))


def _due_after(text: str, chosen: Options, start: datetime.datetime) -> datetime.datetime:
    """Return the next wall-clock time that is due within five years, or `start` if there is
    none."""
    schedule = read(text, CRONITER, chosen).schedule
    if schedule is None or not 2 < start.year < 9990:
        return start
    low = start.replace(tzinfo=None)
    for wall in instants.walls_between(schedule, low, low + 5 * _YEAR):
        return wall.replace(tzinfo=start.tzinfo)
    return start
