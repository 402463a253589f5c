"""Finds the next match of a cron expression.

Matches are wall-clock minutes in one time zone, UTC by default. Clock changes follow the rule of
Debian's cron:

- If the minute or hour begins with `*` or `?`, every matching minute that the clock shows is due.
  Skipped minutes never run, and repeated minutes run twice.
- Otherwise each match runs once. A skipped time runs at the first moment after the gap, and a
  repeated time runs at its first occurrence.
"""

from __future__ import annotations

import bisect
import calendar
import datetime
import itertools
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.scheduler.reference.errors import NeverDue, NoMatch
from fuzzfarm.targets.scheduler.reference.fields import parsed
from fuzzfarm.targets.toolkit import faults

UTC: Final = datetime.UTC
LAST_YEAR: Final = 4999
"""The last year of a forward search."""
_CYCLE_YEARS: Final = range(2000, 2400)
"""One full cycle of the calendar. An expression without a match in it never matches."""
_CYCLE_MONTHS: Final = len(_CYCLE_YEARS) * 12
_CALENDARS: Final = 28
"""The number of years at the start of the cycle that have all 14 possible calendars."""
_DAY: Final = datetime.timedelta(days=1)
_SIX_HOURS: Final = datetime.timedelta(hours=6)
_TIMES: Final = {
    (hour, minute): datetime.timedelta(hours=hour, minutes=minute)
    for hour, minute in itertools.product(range(24), range(60))
}
"""The time since midnight that a clock shows at each minute."""
_KEPT_DAYS: Final = 8
_SATURDAY: Final = 5

Moment = datetime.datetime
Month = tuple[int, int]


class Schedule:
    """A cron expression in a time zone.

    The constructor raises CronError if the expression is invalid or can never match.
    """

    def __init__(self, text: str, zone: datetime.tzinfo = UTC) -> None:
        minutes, hours, self._days, self._months, self._weekdays = parsed(text)
        self.text = text
        self.zone = zone
        pairs = itertools.product(sorted(hours.values), sorted(minutes.values))
        self._times = list(map(_TIMES.__getitem__, pairs))
        self._by_clock = minutes.starred or hours.starred
        self._shapes: dict[tuple[int, int], tuple[int, ...]] = {}
        self._moments: dict[datetime.date, tuple[Moment, ...]] = {}
        if not faults.on("searches-on"):
            months = itertools.product(_CYCLE_YEARS[:_CALENDARS], self._months.values)
            if not any(self._matching(month) for month in months):
                raise NeverDue(f"no day of any year matches {text!r}")

    def next(self, after: Moment) -> Moment:
        """Return the first match after an instant, in the schedule's zone, or raise NoMatch."""
        later = _shown(after, UTC)
        best: Moment | None = None
        best_day = datetime.date.max
        for day in self._upwards(_shifted(_shown(after, self.zone).date(), -_DAY)):
            if best is not None and day > _shifted(best_day, _DAY):
                break
            moments = self._of_day(day)
            found = bisect.bisect_right(moments, later)
            if faults.on("start-counts"):
                found = bisect.bisect_left(moments, later)
            if found < len(moments) and (best is None or moments[found] < best):
                best_day = min(best_day, day)
                best = moments[found]
        if best is None:
            raise NoMatch(f"{self.text!r} has no match up to the year {LAST_YEAR}")
        if faults.on("keeps-seconds"):
            best = best.replace(second=later.second)
        return best.astimezone(self.zone)

    def _upwards(self, first: datetime.date) -> Iterator[datetime.date]:
        """Yield the matching days from `first` onward, up to the limit of the search."""
        searched = 0
        month: Month = (first.year, first.month)
        last = datetime.MAXYEAR + 1 if faults.on("searches-on") else LAST_YEAR
        while searched <= _CYCLE_MONTHS or last > LAST_YEAR:
            if month[0] > last:
                return
            for day in self._matching(month):
                searched = 0
                date = datetime.date(*month, day)
                if date >= first:
                    yield date
            searched += 1
            month = self._behind(month)

    def _behind(self, month: Month) -> Month:
        if month[1] < 12:
            return month[0], month[1] + 1
        return month[0] + 1, 2 if faults.on("skips-january") else 1

    def _matching(self, month: Month) -> tuple[int, ...]:
        """Return the matching days of a month in order, cached by its length and first weekday."""
        if month[1] not in self._months.values:
            return ()
        if faults.on("searches-on") and month[0] > datetime.MAXYEAR:
            datetime.date(*month, 1)  # raises ValueError, as an unbounded search would
        first, length = calendar.monthrange(*month)
        known = self._shapes.get((first, length))
        if known is None:
            known = tuple(day for day in range(1, length + 1) if self._is_day(day, first, length))
            self._shapes[first, length] = known
        return known

    def _is_day(self, day: int, first: int, length: int) -> bool:
        """Return whether a day matches in a month that begins on weekday `first` (Monday is 0)."""
        by_day = self._is_day_of_month(day, first, length)
        by_weekday = self._is_weekday_of_month(day, first, length)
        if self._days.whole:
            return by_weekday
        if self._weekdays.whole:
            return by_day
        if faults.on("days-both"):
            return by_day and by_weekday
        return by_day or by_weekday

    def _is_day_of_month(self, day: int, first: int, length: int) -> bool:
        return (
            day in self._days.values
            or (self._days.last and day == length)
            or any(
                day == self._nearest(target, first, length)
                for target in self._days.nearest
                if target <= length
            )
        )

    def _nearest(self, target: int, first: int, length: int) -> int:
        """Return the day from Monday to Friday that is nearest to `target` within the month."""
        weekday = (first + target - 1) % 7
        if weekday < _SATURDAY:
            return target
        if weekday == _SATURDAY:
            return target - 1 if target > 1 else target + 2
        return target + 1 if target < length else target - 2

    def _is_weekday_of_month(self, day: int, first: int, length: int) -> bool:
        weekday = (first + day) % 7  # Sunday is 0
        which = (day - 1) // 7 + 1
        chosen = self._weekdays
        return (
            weekday in chosen.values
            or (weekday in chosen.last_weekdays and day + 7 > length)
            or (weekday, which) in chosen.nth_weekdays
        )

    def _of_day(self, day: datetime.date) -> tuple[Moment, ...]:
        """Return the distinct matches of a local day as UTC instants in ascending order."""
        known = self._moments.get(day)
        if known is None:
            if len(self._moments) >= _KEPT_DAYS:
                self._moments.clear()
            known = self._moments[day] = tuple(self._computed(day))
        return known

    def _computed(self, day: datetime.date) -> list[Moment]:
        midnight, offset = datetime.datetime.combine(day, datetime.time()), self._steady(day)
        if offset is not None and (not offset or day.year not in (1, datetime.MAXYEAR)):
            return list(map((midnight.replace(tzinfo=UTC) - offset).__add__, self._times))
        moments = {moment for time in self._times for moment in self._of_wall(midnight + time)}
        return sorted(moments)

    def _steady(self, day: datetime.date) -> datetime.timedelta | None:
        """Return the zone's UTC offset if it is constant around this day, and None otherwise."""
        if self.zone is UTC:
            return datetime.timedelta(0)
        try:
            midnight = datetime.datetime.combine(day, datetime.time(), UTC)
            offsets = {
                (midnight + hours * _SIX_HOURS).astimezone(self.zone).utcoffset()
                for hours in range(-6, 11)
            }
        except OverflowError:
            return None
        return offsets.pop() if len(offsets) == 1 else None

    def _of_wall(self, wall: Moment) -> list[Moment]:
        """Return the instants at which a wall-clock time runs: one, or at a clock change zero or
        two.
        """
        first, second = _instant(wall, self.zone), _instant(wall.replace(fold=1), self.zone)
        if first is None or second is None:
            return []  # the time is outside the range of `datetime` in UTC
        if first.astimezone(self.zone).replace(tzinfo=None) != wall:
            if self._by_clock:
                return []
            return [_change(second, first, self.zone)]
        if first != second and self._by_clock:
            return [first, second]
        return [first]


def _instant(wall: Moment, zone: datetime.tzinfo) -> Moment | None:
    try:
        return wall.replace(tzinfo=zone).astimezone(UTC)
    except OverflowError:
        return None


def _shown(instant: Moment, zone: datetime.tzinfo) -> Moment:
    """Convert an instant to a zone, clamping it to the range of `datetime`."""
    try:
        return instant.astimezone(zone)
    except OverflowError:
        end = datetime.datetime.min if instant.year == datetime.MINYEAR else datetime.datetime.max
        return end.replace(tzinfo=zone)


def _change(before: Moment, behind: Moment, zone: datetime.tzinfo) -> Moment:
    """Return the first second of the new UTC offset between two instants around a clock change."""

    def is_new(seconds: int) -> bool:
        moment = before + datetime.timedelta(seconds=seconds)
        return moment.astimezone(zone).utcoffset() != old

    old = before.astimezone(zone).utcoffset()
    seconds = int((behind - before).total_seconds())
    found = bisect.bisect_left(range(seconds + 1), True, key=is_new)
    return before + datetime.timedelta(seconds=found)


def _shifted(day: datetime.date, by: datetime.timedelta) -> datetime.date:
    """Return `day + by`, clamped to the range of `date`."""
    try:
        return day + by
    except OverflowError:
        return datetime.date.max if by > datetime.timedelta(0) else datetime.date.min
