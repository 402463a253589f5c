"""The check `between`, which tests croniter's functions for a span of time.

`croniter_range` must list the matches of the span in the span's direction, including both ends
unless they are excluded. `match_range` must report whether the span contains a match.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import itertools
from typing import Any, Final

from hypothesis import strategies as st
from hypothesis.strategies import DrawFn, SearchStrategy

from fuzzfarm.targets.scheduler.checks import next_and_prev
from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.instants import UTC, Moment
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import ExpressionVerdict, read
from fuzzfarm.targets.scheduler.inputs import expressions, queries, start_times
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, offered
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.scheduler.subjects.croniter import error_of, library_of
from fuzzfarm.targets.scheduler.subjects.releases import known_to
from fuzzfarm.targets.toolkit.oracles import Violation

_MOST: Final = 40
_MINUTE: Final = datetime.timedelta(minutes=1)
_SECOND: Final = datetime.timedelta(seconds=1)
_OTHERS: Final = ("cron_bug", "hash_id", "max_years")
_INSTANT: Final = datetime.timedelta(microseconds=1)
_BOOLEANS: Final = st.booleans()
_MINUTES: Final = st.sampled_from((None, 0, 30))
_NUMBERS: Final = st.integers(-40, 40)
_UNITS_S: Final = st.sampled_from((60, 3600, 86_400, 86_400 * 30))

SpanCase = tuple[str, datetime.datetime, datetime.timedelta, bool, Options]


@st.composite
def cases(draw: DrawFn) -> SpanCase:
    """Draw an expression, a start, a signed span, whether to exclude the ends, and options."""
    if draw(_BOOLEANS):
        text, start = draw(expressions.DAILY), draw(start_times.AWARE)
    else:
        text, start = draw(expressions.walked()), draw(start_times.STARTS)
    minute = draw(_MINUTES)
    if minute is not None:
        start = start.replace(minute=minute, second=0, microsecond=0)
    span = datetime.timedelta(seconds=draw(_NUMBERS) * draw(_UNITS_S))
    return text, start, span, draw(_BOOLEANS), draw(queries.OPTIONS)


def strategy() -> SearchStrategy[SpanCase]:
    """Return the strategy for the test cases of this check."""
    return cases()


def check(case: SpanCase, subject: Cron) -> None:
    """Check the results of `croniter_range` and `match_range` for one span."""
    text, start, span, _, _ = case
    package: Any = subject.package
    options = offered(case[4], subject, _OTHERS)
    reading = read(text, subject.dialect, options, start)
    if reading.schedule is None or not 100 < start.year < 9900 or not span:
        return
    question = Question(text, start, _MOST, options)
    start = zones.moved(start, library_of(options, subject.release))
    stop = start + span
    if start.tzinfo is not None:
        stop = (start.astimezone(UTC) + span).astimezone(start.tzinfo)
    # Other checks cover rejected expressions and searches that reach their limit of years.
    with contextlib.suppress(error_of(package, "CroniterError", ValueError)):
        if hasattr(package, "croniter_range"):
            _lists(subject, question, reading, (start, stop), case[3])
        if hasattr(package.croniter, "match_range") and span > datetime.timedelta(0):
            plain = read(text, subject.dialect, dataclasses.replace(options, from_start=False))
            if plain.schedule is not None:
                _finds(package.croniter, plain.schedule, (start, stop), case, options)


def _lists(
    subject: Cron,
    question: Question,
    reading: ExpressionVerdict,
    ends: tuple[Moment, Moment],
    without_ends: bool,
) -> None:
    """Check that `croniter_range` lists exactly the matches of the span, in order."""
    package: Any = subject.package
    options = question.options
    wanted = {
        "day_or": options.day_or,
        "second_at_beginning": options.seconds_first,
        "expand_from_start_time": options.from_start,
        "exclude_ends": without_ends,
    }
    known = known_to(package.croniter_range, wanted)
    if options.from_start and "expand_from_start_time" not in known:
        return
    found = list(itertools.islice(package.croniter_range(*ends, question.text, **known), _MOST))
    start, stop = (_utc(end) for end in ends)
    low, high = sorted((start, stop))
    for item in found:
        at = _utc(item)
        if not low <= at <= high or (without_ends and at in (low, high)):
            shown = f"{question!r} to {stop}, exclude_ends={without_ends}"
            raise Violation(
                "between: croniter_range returns a time outside the span",
                shown,
                key="between: the list leaves the span",
                actual=str(item),
            )
    way = ("between", start < stop)
    beside = datetime.timedelta(0) if without_ends else _INSTANT if start < stop else -_INSTANT
    zone = question.start.tzinfo
    first, last = (_in(zone, moment) for moment in (start - beside, stop + beside))
    question = dataclasses.replace(question, start=first, count=len(found))
    with contextlib.suppress(next_and_prev.OtherData):
        next_and_prev.follow(question, reading, tuple(found), subject.dialect, way)
        if len(found) < _MOST:
            rest = (
                dataclasses.replace(question, start=_in(zone, _utc(found[-1])))
                if found
                else question
            )
            next_and_prev.ends_rightly(rest, reading, last, subject.dialect, way)


def _in(zone: datetime.tzinfo | None, moment: Moment) -> Moment:
    """Return an instant in the local time of `zone`, or as a naive time if `zone` is None."""
    return moment.replace(tzinfo=None) if zone is None else moment.astimezone(zone)


def _finds(
    croniter: Any,
    schedule: DueTimes,
    ends: tuple[Moment, Moment],
    case: SpanCase,
    options: Options,
) -> None:
    start, stop = ends
    if start.tzinfo is not None and instants.spread(_utc(start), _utc(stop), case[1].tzinfo):
        return
    wanted = {"day_or": options.day_or, "second_at_beginning": options.seconds_first}
    answer = croniter.match_range(case[0], start, stop, **known_to(croniter.match_range, wanted))
    precision = _SECOND if len(case[0].split()) > 5 else _MINUTE
    within = next(instants.walls_between(schedule, _wall(start), _wall(stop)), None)
    about = next(instants.walls_between(schedule, _wall(start) - precision, _wall(stop)), None)
    if answer and about is None:
        raise Violation(
            "between: match_range returns True for a span without a match",
            repr(case),
            key="between: match_range says yes to no match",
        )
    if not answer and within is not None:
        raise Violation(
            "between: match_range returns False for a span with a match",
            f"{case!r}: {within}",
            key="between: match_range says no to a match",
        )


def _utc(moment: Moment) -> Moment:
    return moment.replace(tzinfo=UTC) if moment.tzinfo is None else moment.astimezone(UTC)


def _wall(moment: Moment) -> Moment:
    return moment.replace(tzinfo=None, fold=0)
