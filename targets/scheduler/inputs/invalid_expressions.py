"""Strategies for expressions that most dialects reject, and for those that match no day."""

from __future__ import annotations

import functools
import re
from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.scheduler.checks.cron.terms import FIVE
from fuzzfarm.targets.scheduler.inputs import invalid_fragments, portable_expressions
from fuzzfarm.targets.scheduler.interface import Features, Parts

_MOST_DIGITS: Final = 4
"""A parser may expand a range before it tests the bounds, which is slow only for huge numbers."""
_FRAGMENTS: Final = st.sampled_from([text for text in invalid_fragments.WRONG if len(text) < 30])
_VALID: Final = portable_expressions.jobs(Features()).map(lambda job: job[0].split())
_ONE_IN: Final = 4


def is_used(data: st.DataObject, parts: Parts) -> bool:
    """Draw whether a test case has such expressions.

    Few do, because a search that fails takes long, and a hang keeps a run from other findings.
    Half of them do if `validates` asks for them, so that a short trial of it means something.
    """
    drawn = data.draw(st.integers(1, 1 if parts.rejections is None else _ONE_IN))
    if parts.features.validates:
        return drawn > _ONE_IN // 2
    return drawn == _ONE_IN


@functools.cache
def expressions() -> st.SearchStrategy[str]:
    """Return a strategy for a valid expression with one change. Some dialect may still read it."""
    return st.one_of(
        _at_a_bound(), _impossible(), _with_wrong_step(), _with_fragment(), _with_other_length()
    )


def is_impossible(expression: str) -> bool:
    """Return whether an expression asks for a day that none of its months has.

    >>> is_impossible("0 0 31 2,4 *"), is_impossible("0 0 31 2,5 *")
    (True, False)
    """
    found = re.fullmatch(r"[-*/,0-9]+ [-*/,0-9]+ (3[01]) ([0-9,]+) \*", expression)
    if found is None:
        return False
    day, months = found.groups()
    return {*months.split(",")} <= {*_months_without(int(day))}


def _months_without(day: int) -> list[str]:
    return [str(month) for month in range(1, 13) if portable_expressions.last_day_of(month) < day]


@st.composite
def _impossible(draw: st.DrawFn) -> str:
    minute, hour, *_ = draw(_VALID)
    day = draw(st.integers(30, 31))
    months = draw(st.lists(st.sampled_from(_months_without(day)), min_size=1, unique=True))
    return f"{minute} {hour} {day} {','.join(sorted(months, key=int))} *"


@st.composite
def _at_a_bound(draw: st.DrawFn) -> str:
    """Put a number that is out of range, or 0, into a term of any kind."""
    fields = draw(_VALID)
    index = draw(st.integers(0, len(FIVE) - 1))
    field = FIVE[index]
    beyond = [text for text in invalid_fragments.beyond(field) if len(text) <= _MOST_DIGITS]
    wrong = draw(st.just("0") | st.sampled_from(beyond))
    template = draw(st.sampled_from(invalid_fragments.DAMAGES))
    fields[index] = template.format(draw(st.integers(field.low, field.high)), wrong)
    return " ".join(fields)


@st.composite
def _with_wrong_step(draw: st.DrawFn) -> str:
    """Give a field a step that does not advance, that is missing, or that exceeds every field."""
    fields = draw(_VALID)
    index = draw(st.integers(0, len(FIVE) - 1))
    step = draw(st.sampled_from(("0", "-1", "", "100")))
    fields[index] = f"{fields[index].partition('/')[0]}/{step}"
    return " ".join(fields)


@st.composite
def _with_fragment(draw: st.DrawFn) -> str:
    fields = draw(_VALID)
    fields[draw(st.integers(0, len(FIVE) - 1))] = draw(_FRAGMENTS)
    return " ".join(fields)


@st.composite
def _with_other_length(draw: st.DrawFn) -> str:
    fields = draw(_VALID) * 2
    count = draw(st.sampled_from((4, 6, 0, 1, 3, 8)))
    return " ".join(fields[:count])
