"""Finds the clock changes of a time zone, that is, the changes of its UTC offset."""

from __future__ import annotations

import dataclasses
import datetime
import functools
import zoneinfo
from typing import Final

UTC: Final = datetime.UTC
_WEEK_S: Final = 7 * 24 * 3600
NEAR: Final = datetime.timedelta(hours=36)
"""The greatest distance at which a clock change may still affect an instant."""
FIRST_YEAR: Final = 1
LAST_YEAR: Final = 9999


@dataclasses.dataclass(frozen=True, slots=True)
class Change:
    """A clock change: the first instant of the new UTC offset, and the offsets before and after."""

    at: datetime.datetime
    before: datetime.timedelta
    after: datetime.timedelta


@functools.lru_cache(maxsize=8192)
def changes(zone: datetime.tzinfo, year: int) -> tuple[Change, ...]:
    """Return the clock changes of a UTC year in ascending order, accurate to the second.

    The offset is sampled once a week, so two changes that cancel out within a week are missed.
    """
    if not FIRST_YEAR < year < LAST_YEAR:
        return ()
    begin = datetime.datetime(year, 1, 1, tzinfo=UTC)
    size_s = int((datetime.datetime(year + 1, 1, 1, tzinfo=UTC) - begin).total_seconds())
    found: list[Change] = []
    low_s, low = 0, difference(begin, zone)
    while low_s < size_s:
        high_s = min(low_s + _WEEK_S, size_s)
        high = difference(_later(begin, high_s), zone)
        while low != high:
            found.append(_first_change(begin, (low_s, high_s), zone))
            low_s, low = int((found[-1].at - begin).total_seconds()), found[-1].after
        low_s = high_s
    return tuple(found)


def zone_changes(name: str, year: int) -> tuple[Change, ...]:
    """Return the clock changes of a year for the time zone with this name."""
    return changes(zoneinfo.ZoneInfo(name), year)


def difference(moment: datetime.datetime, zone: datetime.tzinfo) -> datetime.timedelta:
    """Return the UTC offset of the zone at this instant."""
    return moment.astimezone(zone).utcoffset() or datetime.timedelta(0)


def _later(begin: datetime.datetime, seconds: int) -> datetime.datetime:
    return begin + datetime.timedelta(seconds=seconds)


def _first_change(
    begin: datetime.datetime, ends_s: tuple[int, int], zone: datetime.tzinfo
) -> Change:
    """Find a clock change by bisection between two instants whose UTC offsets differ."""
    low_s, high_s = ends_s
    old = difference(_later(begin, low_s), zone)
    while high_s - low_s > 1:
        middle_s = (low_s + high_s) // 2
        if difference(_later(begin, middle_s), zone) == old:
            low_s = middle_s
        else:
            high_s = middle_s
    at = _later(begin, high_s)
    return Change(at, old, difference(at, zone))
