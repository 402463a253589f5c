"""The meaning of a cron expression: the days and wall-clock times at which it is due."""

from __future__ import annotations

import calendar
import dataclasses
import datetime
from collections.abc import Iterator
from typing import Final

Rule = tuple[str, int, int]
"""A day rule, which selects a day that depends on the month. Sunday is weekday 0.

The rules are `("last", 0, 0)`, `("last-workday", 0, 0)`, `("nearest-workday", day, 0)`,
`("nth", weekday, n)` and `("last-weekday", weekday, 0)`.
"""

ALL_YEARS: Final[frozenset[int] | None] = None
_HOUR: Final = datetime.timedelta(hours=1) - datetime.timedelta(microseconds=1)
_MINUTE: Final = datetime.timedelta(minutes=1)
_LAST: Final = datetime.timedelta(seconds=59, microseconds=999999)
SATURDAY: Final = 6
SUNDAY: Final = 0


@dataclasses.dataclass(frozen=True, slots=True)
class DueTimes:
    """The selected values of each field.

    A wall-clock time is due if every field matches it. `either` relaxes this for the day fields.
    """

    seconds: tuple[int, ...]
    minutes: tuple[int, ...]
    hours: tuple[int, ...]
    days: frozenset[int]
    months: frozenset[int]
    weekdays: frozenset[int]
    """The weekdays, from 0 for Sunday to 6 for Saturday."""
    years: frozenset[int] | None = ALL_YEARS
    day_rules: frozenset[Rule] = frozenset()
    weekday_rules: frozenset[Rule] = frozenset()
    either: bool = False
    """Whether a day is due if one of the two day fields matches. Otherwise both must match."""
    any_hour: bool = False
    """Whether the hour field is unrestricted, so that the job has no fixed time of day."""

    def due_on(self, day: datetime.date) -> bool:
        """Return whether any time of this day is due."""
        if day.month not in self.months or (self.years is not None and day.year not in self.years):
            return False
        weekday = day.isoweekday() % 7
        by_day = day.day in self.days or any(_holds(rule, day) for rule in self.day_rules)
        by_week = weekday in self.weekdays or any(_holds(rule, day) for rule in self.weekday_rules)
        return (by_day or by_week) if self.either else (by_day and by_week)

    def due_at(self, wall: datetime.datetime) -> bool:
        """Return whether this wall-clock time is due, to the second."""
        if wall.microsecond or wall.second not in self.seconds:
            return False
        return wall.minute in self.minutes and wall.hour in self.hours and self.due_on(wall.date())

    def walls(
        self, day: datetime.date, low: datetime.datetime, high: datetime.datetime
    ) -> Iterator[datetime.datetime]:
        """Yield the scheduled times of a day between `low` and `high`, in order."""
        for hour in self.hours:
            block = datetime.datetime(day.year, day.month, day.day, hour)
            if block + _HOUR < low or block > high:
                continue
            for minute in self.minutes:
                part = block + minute * _MINUTE
                if part + _LAST < low or part > high:
                    continue
                for second in self.seconds:
                    wall = part.replace(second=second)
                    if low <= wall <= high:
                        yield wall


def _holds(rule: Rule, day: datetime.date) -> bool:
    kind, first, second = rule
    last = calendar.monthrange(day.year, day.month)[1]
    weekday = day.isoweekday() % 7
    match kind:
        case "last":
            return day.day == last
        case "last-workday":
            return day.day == _workday_near(day.year, day.month, last)
        case "nearest-workday":
            return first <= last and day.day == _workday_near(day.year, day.month, first)
        case "nth":
            return weekday == first and (day.day - 1) // 7 + 1 == second
        case "last-weekday":
            return weekday == first and day.day + 7 > last
        case _:
            raise AssertionError(f"no such rule: {rule}")


def _workday_near(year: int, month: int, day: int) -> int:
    """Return the day from Monday to Friday that is nearest to `day` within the same month."""
    last = calendar.monthrange(year, month)[1]
    weekday = datetime.date(year, month, day).isoweekday() % 7
    if weekday == SATURDAY:
        return day - 1 if day > 1 else day + 2
    if weekday == SUNDAY:
        return day + 1 if day < last else day - 2
    return day
