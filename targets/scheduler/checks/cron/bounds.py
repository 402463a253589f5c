"""The times at which an expression is due in every dialect, and those in at least one."""

from __future__ import annotations

import dataclasses
import functools
from typing import Final, NamedTuple

from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes, Rule
from fuzzfarm.targets.scheduler.checks.cron.terms import FIVE, CronField, cut
from fuzzfarm.targets.scheduler.checks.cron.values import DAYS, SUNDAYS, InvalidField, meaning

_MACROS: Final = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * H",  # a week may begin on any day
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
_LAYOUTS: Final[dict[int, list[tuple[CronField, ...]]]] = {
    5: [FIVE],
    6: [(CronField.SECOND, *FIVE), (*FIVE, CronField.SECOND), (*FIVE, CronField.YEAR)],
    7: [(CronField.SECOND, *FIVE, CronField.YEAR), (*FIVE, CronField.SECOND, CronField.YEAR)],
}


class Bounds(NamedTuple):
    """The meanings of an expression for one order of its fields."""

    surely: DueTimes
    possibly: DueTimes


class _Selection(NamedTuple):
    numbers: frozenset[int] = frozenset()
    rules: frozenset[Rule] = frozenset()


@functools.lru_cache(maxsize=1024)
def bounds_of(expression: str, weekday_zero: str = "sunday") -> tuple[Bounds, ...]:
    """Return the bounds for each order of fields in which an expression is well formed."""
    texts = _MACROS.get(expression.lower(), expression).split(" ")
    sunday = SUNDAYS[weekday_zero]
    found = []
    for layout in _LAYOUTS.get(len(texts), ()):
        placed = {CronField.SECOND: "0", **dict(zip(layout, texts, strict=True))}
        read = {field: _field(text, field, sunday) for field, text in placed.items()}
        valid = {field: pair for field, pair in read.items() if pair is not None}
        if len(valid) < len(read):
            continue
        # Quartz counts weekdays from 1, and a week from Monday changes ranges of names and 7.
        if (len(texts) > 5 or sunday) and placed[CronField.WEEKDAY] not in ("*", "?"):
            valid[CronField.WEEKDAY] = _unknown(CronField.WEEKDAY)
        surely, possibly = (
            _schedule({field: pair[side] for field, pair in valid.items()}, sunday)
            for side in (0, 1)
        )
        either = not {"*", "?"} & {placed[field] for field in DAYS}
        surely = dataclasses.replace(surely, any_hour=placed[CronField.HOUR] == "*")
        found.append(Bounds(surely, dataclasses.replace(possibly, either=either)))
    return tuple(found)


@functools.lru_cache(maxsize=4096)
def _field(text: str, field: CronField, sunday: int) -> tuple[_Selection, _Selection] | None:
    """Return the values that every dialect selects, and those of any. None means invalid."""
    sure: set[int] = set()
    if not text.isascii():
        return None
    try:
        whole = meaning(text, field, sunday)
    except InvalidField:
        return None
    is_doubtful = field is CronField.WEEKDAY and bool(whole.rules and whole.numbers)
    for part, term in zip(text.split(","), cut(text), strict=True):
        read = meaning(part, field, sunday)
        ends = meaning(part.partition("/")[0], field, sunday).numbers
        is_long_step = term.step is not None and len(read.numbers) < 2
        is_single = term.kind == "range" and len(ends) < 2
        # `?` may stand for the time of the start, and a reversed range may be turned around.
        is_start = term.kind == "question" and field not in DAYS
        if read.is_unknown or read.wraps or is_long_step or is_single or is_start:
            is_doubtful = True
        elif term.kind == "value":
            sure |= ends  # some dialects ignore the step of `5/15`
        else:
            sure |= read.numbers
    rules = frozenset(whole.rules)
    if is_doubtful or (field is CronField.YEAR and "/" in text):
        return _unknown(field)
    return _Selection(frozenset(sure), rules), _Selection(frozenset(whole.numbers), rules)


def _unknown(field: CronField) -> tuple[_Selection, _Selection]:
    return _Selection(), _Selection(frozenset(range(field.low, field.high + 1)))


def _schedule(fields: dict[CronField, _Selection], sunday: int) -> DueTimes:
    day, weekday = (fields[field] for field in DAYS)
    times = (CronField.SECOND, CronField.MINUTE, CronField.HOUR)
    seconds, minutes, hours = (tuple(sorted(fields[field].numbers)) for field in times)
    is_empty = not all(numbers or rules for numbers, rules in fields.values())
    return DueTimes(
        seconds,
        minutes,
        hours,
        days=day.numbers,
        # A search skips a whole month in one step.
        months=frozenset() if is_empty else fields[CronField.MONTH].numbers,
        weekdays=frozenset((number - sunday) % 7 for number in weekday.numbers),
        years=fields[CronField.YEAR].numbers if CronField.YEAR in fields else None,
        day_rules=day.rules,
        weekday_rules=weekday.rules,
    )
