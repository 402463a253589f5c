"""The check `hashes`, which tests croniter's `H` (hashed) and `R` (random) terms through `expand`.

Without a step, the term must select one value of its range, and the same value for the same name.
With a step of N, it must select every Nth value, from one of the first N to the end of the range. A
nickname such as `@daily` is hashed too, and must match once per period.
"""

from __future__ import annotations

import datetime
import itertools
import random
import re
from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final

from hypothesis import strategies as st
from hypothesis.strategies import SearchStrategy

from fuzzfarm.targets.scheduler.checks.cron.terms import FIVE, CronField
from fuzzfarm.targets.scheduler.inputs import expressions
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, offered
from fuzzfarm.targets.scheduler.subjects.croniter import error_of
from fuzzfarm.targets.toolkit.oracles import Violation

HashCase = tuple[str, str]
_HASH: Final = re.compile(r"[hr](?:\((\d{1,4})-(\d{1,4})\))?(?:/(\d{1,3}))?", re.IGNORECASE)
_PLAIN: Final = re.compile(r"[0-9*]+")
_NAMES: Final = ("hello", "a", "job-2", "x", "b", "c", "some longer name")
_FIELD_ORDER: Final = (*FIVE, CronField.SECOND, CronField.YEAR)
_DAY: Final = datetime.timedelta(days=1)
_PERIODS: Final[Mapping[str, tuple[datetime.timedelta, datetime.timedelta]]] = MappingProxyType(
    {
        "@hourly": (_DAY / 24, _DAY / 24),
        "@daily": (_DAY, _DAY),
        "@midnight": (_DAY, _DAY),
        "@weekly": (7 * _DAY, 7 * _DAY),
        "@monthly": (28 * _DAY, 31 * _DAY),
        "@yearly": (365 * _DAY, 366 * _DAY),
        "@annually": (365 * _DAY, 366 * _DAY),
    }
)
"""The shortest and longest allowed time between two matches of each nickname."""
_START: Final = datetime.datetime(2023, 3, 5, 1, 2, 3)


def strategy() -> SearchStrategy[HashCase]:
    """Return a strategy for an expression and the name (`hash_id`) that it is hashed with."""
    hashed = (
        expressions.HASHED
        | expressions.HASHED
        | expressions.HASHED
        | st.sampled_from(tuple(_PERIODS))
    )
    return st.tuples(hashed, st.sampled_from(_NAMES) | st.text(max_size=5))


def check(case: HashCase, subject: Cron) -> None:
    """Check the expansion of each field that consists of a single `H` or `R` term."""
    text, name = case
    if "hash_id" not in subject.offers or not name:
        return
    if text in _PERIODS:
        for seconds_first in (False, True):
            _comes_once(text, Options(hash_id=name, seconds_first=seconds_first), subject)
        return
    options = Options(hash_id=name)
    expanded = _expanded(text, options, subject)
    alone = all(_HASH.fullmatch(part) or _PLAIN.fullmatch(part) for part in text.split())
    if alone and any(
        (_expanded(text, Options(hash_id=other), subject) is None) != (expanded is None)
        for other in _NAMES
    ):
        raise Violation(
            "hashes: an expression is accepted for one hash_id and rejected for another",
            repr(case),
            key="hashes: accepted for one name, refused for another",
        )
    if expanded is None:
        return
    if _expanded(text, options, subject) != expanded:
        raise Violation(
            "hashes: the same hash_id expands to different values",
            repr(case),
            key="hashes: not the same for the same name",
        )
    for field, part, found in zip(_FIELD_ORDER, text.split(), expanded, strict=False):
        hashed = _HASH.fullmatch(part)
        if hashed is not None:
            _is_of_range(field, hashed, found, case)


def _comes_once(word: str, options: Options, subject: Cron) -> None:
    """Check that consecutive matches of a nickname are one period apart."""
    assert subject.following is not None
    found = subject.following(Question(word, _START, 4, offered(options, subject)))
    least, most = _PERIODS[word]
    apart = [later - earlier for earlier, later in itertools.pairwise(found)]
    if len(found) < 4 or not all(least <= time <= most for time in apart):
        shown = f"{word!r} {options!r}: {[str(moment) for moment in found]}"
        raise Violation(
            "hashes: a hashed nickname does not match once per period",
            shown,
            key="hashes: a word does not come once in its period",
        )


def _expanded(text: str, options: Options, subject: Cron) -> Sequence[Sequence[Any]] | None:
    """Return the values of each field, or None if croniter raises a documented error."""
    package: Any = subject.package
    random.seed(text)
    try:
        name = (options.hash_id or "").encode("utf-8", "surrogatepass")
        fields: Sequence[Sequence[Any]] = package.croniter.expand(text, hash_id=name)[0]
    except error_of(package, "CroniterError", ValueError):
        return None
    return fields


def _is_of_range(
    field: CronField, hashed: re.Match[str], found: Sequence[Any], case: HashCase
) -> None:
    high = 6 if field is CronField.WEEKDAY else field.high
    low = int(hashed[1]) if hashed[1] else field.low
    high = int(hashed[2]) if hashed[2] else high
    if field is CronField.WEEKDAY and high > 6:
        return  # Sunday would be both the first and the last value of the range
    values = set(range(field.low, 7 if field is CronField.WEEKDAY else field.high + 1))
    values = values if list(found) == ["*"] else set(found)
    shown = f"{case!r}: {sorted(values)} for {hashed[0]!r} as {field.value[0]}"
    if not values <= set(range(low, high + 1)):
        raise Violation(
            "hashes: a term expands to a value outside its range",
            shown,
            key="hashes: a value that is not of the range",
        )
    if hashed[3] is None:
        if len(values) != 1:
            raise Violation(
                "hashes: a term without a step expands to more than one value",
                shown,
                key="hashes: more than one value",
            )
        return
    step = int(hashed[3])
    first = min(values)
    if first >= low + step or values != set(range(first, high + 1, step)):
        raise Violation(
            "hashes: a term with a step does not select exactly one value per step",
            shown,
            key="hashes: a period is left out, or has two",
        )
