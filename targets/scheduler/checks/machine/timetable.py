"""The schedule of a job in the state machine, with both its cron text and its selected values.

The model uses the values and never the text, so it does not depend on a parser. It finds matches by
brute force, day by day or minute by minute, so it does not depend on a search algorithm either.
"""

from __future__ import annotations

import dataclasses
import datetime
import functools
import zoneinfo
from collections.abc import Iterator
from typing import Final

UTC: Final = datetime.UTC
_EPOCH: Final = datetime.datetime(1970, 1, 1, tzinfo=UTC)
_MINUTE: Final = datetime.timedelta(minutes=1)
_AROUND: Final = datetime.timedelta(hours=36)
_QUARTER: Final = datetime.timedelta(minutes=15)
_SEARCHED_DAYS: Final = 366 * 13
"""The number of days to search. It is enough to find a 29 February, even around the year 2100."""
_SEARCHED_MINUTES: Final = 15 * 24 * 60


@dataclasses.dataclass(frozen=True, slots=True)
class Part:
    """One field, with its text and the values that it selects."""

    text: str
    values: frozenset[int] = dataclasses.field(repr=False)

    @property
    def whole(self) -> bool:
        """Whether the field is a lone `*`."""
        return self.text == "*"

    @property
    def starred(self) -> bool:
        """Whether the field begins with `*`, so that the job follows the clock instead of a fixed
        time.
        """
        return self.text.startswith("*")


@dataclasses.dataclass(frozen=True, slots=True)
class Timetable:
    """A five-field schedule in a time zone. Sunday is weekday 0."""

    minutes: Part
    hours: Part
    days: Part
    months: Part
    weekdays: Part
    zone: str = "UTC"

    @property
    def text(self) -> str:
        """The cron expression."""
        parts = (self.minutes, self.hours, self.days, self.months, self.weekdays)
        return " ".join(part.text for part in parts)

    @property
    def describe(self) -> str:
        """The cron expression and the time zone, as text."""
        return f"{self.text} in {self.zone}"

    # A mutated test case asks most of the questions of its parent again.
    @functools.lru_cache(1024)  # noqa: B019 - the cache is bounded, and timetables are values
    def after(self, after_s: int, *, either: bool = True) -> int | None:
        """Return the first match after a timestamp, or None if the bounded search finds none.

        If both day fields are restricted, a day must match one of them with `either`, and both
        without.
        """
        moment = _EPOCH + datetime.timedelta(seconds=after_s)
        if self.zone == "UTC":
            found = self._in_utc(moment, either)
        elif self.minutes.starred or self.hours.starred:
            found = self._by_clock(moment, either)
        else:
            found = self._fixed(moment, either)
        return None if found is None else int((found - _EPOCH).total_seconds())

    def _is_due_on(self, day: datetime.date, either: bool) -> bool:
        by_day = day.day in self.days.values
        by_weekday = day.isoweekday() % 7 in self.weekdays.values
        if either and not self.days.whole and not self.weekdays.whole:
            due = by_day or by_weekday
        else:
            due = by_day and by_weekday
        return due and day.month in self.months.values

    def _times(self) -> Iterator[datetime.time]:
        for hour in sorted(self.hours.values):
            for minute in sorted(self.minutes.values):
                yield datetime.time(hour, minute)

    def _in_utc(self, after: datetime.datetime, either: bool) -> datetime.datetime | None:
        # 29 February falls on a given weekday only once in 28 years.
        for ahead in range(_SEARCHED_DAYS if either else 4 * _SEARCHED_DAYS):
            day = after.date() + datetime.timedelta(days=ahead)
            if self._is_due_on(day, either):
                for time in self._times():
                    found = datetime.datetime.combine(day, time, UTC)
                    if found > after:
                        return found
        return None

    def _by_clock(self, after: datetime.datetime, either: bool) -> datetime.datetime | None:
        """Find the next match by testing the local time of each following minute."""
        zone = zoneinfo.ZoneInfo(self.zone)
        minute = after.replace(second=0)
        for _ in range(_SEARCHED_MINUTES):
            minute += _MINUTE
            wall = minute.astimezone(zone)
            if (
                wall.minute in self.minutes.values
                and wall.hour in self.hours.values
                and self._is_due_on(wall.date(), either)
            ):
                return minute
        return None

    def _fixed(self, after: datetime.datetime, either: bool) -> datetime.datetime | None:
        """Find the next fixed time, which is due when the clock first reaches or passes it."""
        zone = zoneinfo.ZoneInfo(self.zone)
        today = after.astimezone(zone).date()
        for ahead in range(-1, _SEARCHED_DAYS):
            day = today + datetime.timedelta(days=ahead)
            if self._is_due_on(day, either):
                walls = [datetime.datetime.combine(day, time) for time in self._times()]
                if _first_shown(walls[-1], zone) <= after:  # no earlier time is reached later
                    continue
                for wall in walls:
                    found = _first_shown(wall, zone)
                    if found > after:
                        return found
        return None


@functools.lru_cache(4096)
def _first_shown(wall: datetime.datetime, zone: zoneinfo.ZoneInfo) -> datetime.datetime:
    """Return the first minute at which the zone's clock shows `wall` or a later time.

    This assumes UTC offsets of at most 15 hours, and clock changes on a quarter of an hour.
    """
    about = wall.replace(tzinfo=UTC)
    ahead, later = ((about + by).astimezone(zone).utcoffset() for by in (-_AROUND, _AROUND))
    if ahead is not None and ahead == later:
        return about - ahead
    moment = wall.replace(tzinfo=UTC) - datetime.timedelta(hours=15, minutes=wall.minute % 15)
    while moment.astimezone(zone).replace(tzinfo=None) + _QUARTER <= wall:
        moment += _QUARTER
    while moment.astimezone(zone).replace(tzinfo=None) < wall:
        moment += _MINUTE
    return moment
