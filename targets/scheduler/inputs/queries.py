"""Strategies for queries: an expression, a start time that suits it, and API options."""

from __future__ import annotations

import datetime
from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import DrawFn, SearchStrategy

from fuzzfarm.targets.scheduler.checks.cron.dialects import CRONITER
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import read
from fuzzfarm.targets.scheduler.inputs import expressions, start_times
from fuzzfarm.targets.scheduler.interface import LIBRARIES, Options, Question

ROUTES: Final = ("", "", "", "all", "iter", "start", "set", "peek", "turn", "float start")
_ROUTE: Final = st.sampled_from(ROUTES)
_LIBRARY: Final = st.sampled_from(LIBRARIES)
_RARELY: Final = st.sampled_from((False, False, False, False, False, False, False, True))
_OFTEN: Final = st.booleans()
_HASH_ID: Final = st.sampled_from((None, None, None, None, "hello", "x", "job-2", "", "a"))
_YEARS: Final = st.sampled_from((None, None, None, None, 1, 5, 100))
_COUNT: Final = st.sampled_from((1, 2, 3, 1, 2, 4, 9, 24))
"""The number of consecutive matches to request. Long runs cost little more and reach rare days."""


@st.composite
def _plain(draw: DrawFn) -> Options:
    """Draw the default options with any call sequence and any time zone library."""
    return Options(zones=draw(_LIBRARY), route=draw(_ROUTE))


@st.composite
def _special(draw: DrawFn) -> Options:
    """Draw each option independently."""
    return Options(
        day_or=not draw(_RARELY),
        seconds_first=draw(_OFTEN),
        hash_id=draw(_HASH_ID),
        cron_bug=draw(_RARELY),
        from_start=draw(_OFTEN),
        floats=draw(_RARELY),
        zones=draw(_LIBRARY),
        route=draw(_ROUTE),
        max_years=draw(_YEARS),
    )


OPTIONS: Final = st.one_of(_plain(), _plain(), _special())
"""The strategy for options, which mostly yields the defaults."""
NIGHT: Final = st.sampled_from((False, False, True))
"""The strategy for whether a query is about a clock change."""
_MOVES: Final = st.sampled_from((None, 0, 1, -1, 3, -3, 14, None, -14, 28))
_FROM_MONTH: Final = st.sampled_from((1, 3))
"""January or March. A backward search from March enters February, whose length varies."""


@st.composite
def _questions(draw: DrawFn) -> Question:
    """Draw an expression and a start, which may be moved into one of the selected months."""
    chosen = draw(OPTIONS)
    if draw(NIGHT):
        return Question(draw(expressions.DAILY), draw(start_times.AWARE), draw(_COUNT), chosen)
    text = draw(expressions.walked())
    start = draw(start_times.STARTS)
    if start.tzinfo is None:
        days = draw(_MOVES)
        start = start if days is None else _near(text, chosen, start, (draw(_FROM_MONTH), days))
    return Question(text, start, draw(_COUNT), chosen)


_QUESTIONS: Final = _questions()


def _near(
    text: str, chosen: Options, start: datetime.datetime, move: tuple[int, int]
) -> datetime.datetime:
    """Move the start into a selected month and then by some days.

    `move` holds the month from which to look for a selected month, and the number of days.
    """
    first, days = move
    schedule = read(text, CRONITER, chosen).schedule
    if schedule is None or not schedule.months or not 2 < start.year < 9990:
        return start
    month = min(schedule.months, key=lambda month: (month < first, month))
    start = start.replace(month=month, day=min(start.day, 28))
    return start + datetime.timedelta(days=days)


def strategy() -> SearchStrategy[Question]:
    """Return the strategy for queries."""
    return _QUESTIONS
