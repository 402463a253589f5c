"""Converts between wall-clock times and instants, including skipped and repeated times."""

from __future__ import annotations

import calendar
import datetime
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.scheduler.checks.cron import clock_changes
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes

UTC: Final = datetime.UTC
_DAY: Final = datetime.timedelta(days=1)
_MINUTE: Final = datetime.timedelta(minutes=1)
_YEAR: Final = datetime.timedelta(days=370)

Moment = datetime.datetime


def wall_of(moment: Moment, zone: datetime.tzinfo | None) -> Moment:
    """Return the naive wall-clock time of an instant in `zone`.

    If `zone` is None, `moment` is already a wall-clock time that is labelled as UTC.
    """
    return (moment if zone is None else moment.astimezone(zone)).replace(tzinfo=None, fold=0)


def instants_of(wall: Moment, zone: datetime.tzinfo | None) -> tuple[Moment, ...]:
    """Return the zero, one or two UTC instants at which the clock shows `wall`, in order."""
    if zone is None:
        return (wall.replace(tzinfo=UTC),)
    found = []
    for fold in (0, 1):
        instant = wall.replace(tzinfo=zone, fold=fold).astimezone(UTC)
        if instant not in found and wall_of(instant, zone) == wall:
            found.append(instant)
    return tuple(sorted(found))


def behind_gap(wall: Moment, zone: datetime.tzinfo) -> tuple[Moment, Moment]:
    """Return two instants to which a wall-clock time that the clock skips may be postponed.

    They are the first instant after the gap, and the requested time plus the length of the gap.
    """
    early, late = sorted(wall.replace(tzinfo=zone, fold=fold).astimezone(UTC) for fold in (0, 1))
    new = late.astimezone(zone).utcoffset()
    low, high = 0, int((late - early).total_seconds())
    while low < high:
        middle = (low + high) // 2
        if (early + datetime.timedelta(seconds=middle)).astimezone(zone).utcoffset() == new:
            high = middle
        else:
            low = middle + 1
    return early + datetime.timedelta(seconds=low), late


def spread(first: Moment, last: Moment, zone: datetime.tzinfo | None) -> datetime.timedelta:
    """Return how much the zone's UTC offset varies around two instants, or zero if it does not."""
    if zone is None:
        return datetime.timedelta(0)
    if not clock_changes.FIRST_YEAR + 1 < first.year <= last.year < clock_changes.LAST_YEAR - 1:
        return datetime.timedelta(0)
    ends = (
        (first - clock_changes.NEAR, min(last, first + _YEAR) + clock_changes.NEAR),
        (last - clock_changes.NEAR, last + clock_changes.NEAR),
    )
    differences = [clock_changes.difference(first, zone)]
    for low, high in ends if last - first > _YEAR else ends[:1]:
        for year in range(low.year, high.year + 1):
            for change in clock_changes.changes(zone, year):
                if low <= change.at <= high:
                    differences += (change.before, change.after)
    return max(differences) - min(differences)


def walls_between(schedule: DueTimes, low: Moment, high: Moment) -> Iterator[Moment]:
    """Yield the wall-clock times from `low` to `high` that are due, in order."""
    for day in _days(schedule, low.date(), high.date()):
        yield from schedule.walls(day, low, high)


def _days(schedule: DueTimes, low: datetime.date, high: datetime.date) -> Iterator[datetime.date]:
    """Yield the days that are due, skipping unselected years and months in one step."""
    day = low
    years, months = schedule.years, schedule.months
    while day <= high:
        if years is not None and day.year not in years:
            day = day.replace(month=12, day=31)
        elif day.month not in months:
            last = calendar.monthrange(day.year, day.month)[1]
            day = day.replace(day=last)
        elif schedule.due_on(day):
            yield day
        try:
            day += _DAY
        except OverflowError:
            return


def put_off(
    schedule: DueTimes, found: Moment, zone: datetime.tzinfo
) -> Iterator[tuple[Moment, Moment]]:
    """Yield the result of `behind_gap` for each match that a gap just before `found` skipped."""
    around = spread(found, found, zone)
    if around:
        wall = wall_of(found, zone)
        for skipped in walls_between(schedule, wall - around - _MINUTE, wall):
            if not instants_of(skipped, zone):
                yield behind_gap(skipped, zone)
