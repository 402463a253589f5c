"""The check `triggers`, which tests APScheduler's cron, interval and combined triggers.

Fire times must advance, stay between the start and end dates and match every field, and no match
may be skipped. An interval must be kept in absolute time. `AndTrigger` must fire when both of its
triggers would, and `OrTrigger` when either would.
"""

from __future__ import annotations

import dataclasses
import datetime
from typing import Any, Final

from hypothesis import strategies as st
from hypothesis.strategies import DrawFn, SearchStrategy

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.instants import UTC, Moment
from fuzzfarm.targets.scheduler.checks.cron.terms import WEEKDAYS, CronField
from fuzzfarm.targets.scheduler.checks.wording import violation
from fuzzfarm.targets.scheduler.inputs import expressions, start_times
from fuzzfarm.targets.scheduler.interface import Cron
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.toolkit.oracles import Violation

_NAMES: Final = ("year", "month", "day", "week", "day_of_week", "hour", "minute", "second")
_POSITIONS: Final = ("1st", "2nd", "3rd", "4th", "5th", "last")
_MONDAY_FIRST: Final = (*WEEKDAYS[1:], WEEKDAYS[0])
_COUNT: Final = 4
_NEXT: Final = datetime.timedelta(microseconds=1)
_LATER: Final = datetime.timedelta(seconds=1)


@dataclasses.dataclass(frozen=True, slots=True)
class TriggerCase:
    """A trigger to test: its cron fields, interval, date bounds and kind, and the current time."""

    fields: tuple[tuple[str, str], ...]
    seconds: int
    start: datetime.datetime
    begins: int | None
    """The seconds from `start` to the trigger's start date, or None if it has no start date."""
    ends: int | None
    how: str
    jitter: int | None
    library: str


# Stored test cases import the class by its former name, and their digests contain that name.
Case = TriggerCase
TriggerCase.__qualname__ = "Case"


@st.composite
def parts(draw: DrawFn, name: str) -> str:
    """Draw the value of the trigger field with this name."""
    match name:
        case "year":
            return draw(st.sampled_from(("*", "2022", "2019-2024", "*/2", "2023,2030")))
        case "week":
            return draw(st.sampled_from(("*", "1", "53", "*/2", "13", "44", "52-53")))
        case "day":
            position = draw(st.sampled_from(_POSITIONS))
            occurrence = f"{position} {draw(st.sampled_from(_MONDAY_FIRST))}"
            return draw(
                st.sampled_from(("*", "1", "last", occurrence, occurrence, "31", "*/5", "28-31"))
            )
        case "day_of_week":
            return draw(st.sampled_from(("*", "mon", "mon-fri", "6", "0-4/2", "sat,sun", "fri")))
        case "month":
            return draw(st.sampled_from(("*", "3", "2", "*/3", "jan-mar", "10,11", "feb")))
        case "hour":
            return draw(
                expressions.VALUES[CronField.HOUR] | st.sampled_from(("*", "*/6", "1-3", "2,3"))
            )
        case _:
            return draw(
                expressions.VALUES[CronField.MINUTE] | st.sampled_from(("*", "*/15", "0,30"))
            )


@st.composite
def cases(draw: DrawFn) -> TriggerCase:
    """Draw a trigger of any kind."""
    names = draw(st.lists(st.sampled_from(_NAMES), min_size=1, max_size=4, unique=True))
    return TriggerCase(
        fields=tuple((name, draw(parts(name))) for name in _NAMES if name in names),
        seconds=draw(st.sampled_from((1, 60, 90, 3600, 86400, 7)) | st.integers(1, 100_000)),
        start=draw(start_times.AWARE),
        begins=draw(st.none() | st.integers(-100_000, 100_000)),
        ends=draw(st.none() | st.integers(0, 5_000) | st.integers(0, 10_000_000)),
        how=draw(st.sampled_from(("cron", "cron", "cron", "interval", "and", "or", "calendar"))),
        jitter=draw(st.sampled_from((None, None, None, 60, 5000))),
        library=draw(st.sampled_from(("zoneinfo", "pytz"))),
    )


def strategy() -> SearchStrategy[TriggerCase]:
    """Return the strategy for the test cases of this check."""
    return cases()


def check(case: TriggerCase, subject: Cron) -> None:
    """Request consecutive fire times, as a scheduler would, and check each of them."""
    library = case.library if subject.release >= (3, 11) else "pytz"
    if not zones.has(library) or not zones.key_of(case.start):
        return
    trigger = _made(case, zones.zone_in(library, zones.key_of(case.start)))
    if trigger is None:
        return
    bounds = _bounds(case)
    now = start = zones.moved(case.start, library)
    last = None
    fired = []
    for _ in range(_COUNT):
        found = trigger.get_next_fire_time(last, now)
        if found is None:
            break
        _is_right(case, (last or now, found, last is not None), bounds)
        last = now = found
        fired.append(found)
    if case.jitter and case.how == "cron":
        without_jitter = _made(dataclasses.replace(case, jitter=None), trigger.timezone)
        _is_no_oftener(case, without_jitter, start, fired)


def _is_no_oftener(
    case: TriggerCase, without_jitter: Any, start: Moment, fired: list[Moment]
) -> None:
    """Check that each jittered fire time belongs to a separate match of the unjittered trigger."""
    last, now = None, start
    for found in fired:
        if instants.spread(start.astimezone(UTC), found.astimezone(UTC), case.start.tzinfo):
            return
        last = without_jitter.get_next_fire_time(last, now)
        if last is None or found < last - datetime.timedelta(seconds=case.jitter or 0):
            shown = f"{case!r}: {found!r}, the match is {last!r}"
            raise Violation("triggers: cron with jitter fires more often than it matches", shown)
        now = last


def _made(case: TriggerCase, zone: Any) -> Any:
    """Build the trigger.

    Return None if this release lacks it or rejects the values as documented.
    """
    from apscheduler.triggers.cron import CronTrigger
    from apscheduler.triggers.interval import IntervalTrigger

    low, high = _bounds(case)
    dates = {"start_date": low and low.astimezone(zone), "end_date": high and high.astimezone(zone)}
    try:
        cron = CronTrigger(**dict(case.fields), **dates, timezone=zone)
        if case.jitter and case.how == "cron":
            cron = CronTrigger(**dict(case.fields), **dates, timezone=zone, jitter=case.jitter)
    except (ValueError, TypeError):
        return None
    interval = IntervalTrigger(seconds=case.seconds, **dates, timezone=zone)
    match case.how:
        case "cron":
            return cron
        case "interval":
            return interval
        case "calendar":
            return _calendar(case, zone)
        case how:
            try:
                from apscheduler.triggers.combining import AndTrigger, OrTrigger
            except ImportError:
                return None
            return AndTrigger([cron, cron]) if how == "and" else OrTrigger([cron, interval])


def _calendar(case: TriggerCase, zone: Any) -> Any:
    try:
        from apscheduler.triggers.calendarinterval import CalendarIntervalTrigger
    except ImportError:
        return None
    return CalendarIntervalTrigger(
        days=case.seconds % 40 + 1,
        hour=case.seconds % 24,
        start_date=case.start.date(),
        timezone=zone,
    )


def _bounds(case: TriggerCase) -> tuple[Moment | None, Moment | None]:
    start = case.start.replace(microsecond=0).astimezone(UTC)
    low = None if case.begins is None else start + datetime.timedelta(seconds=case.begins)
    high = None if case.ends is None else start + datetime.timedelta(seconds=case.ends)
    return low, high if low is None or high is None or low < high else None


def _is_right(
    case: TriggerCase,
    steps: tuple[Moment, Moment, bool],
    bounds: tuple[Moment | None, Moment | None],
) -> None:
    before, found, behind = steps[0].astimezone(UTC), steps[1].astimezone(UTC), steps[2]
    shown = f"{case!r}: {steps[1]!r} after {steps[0]!r}"
    low, high = bounds
    if case.how == "calendar":
        low = high = None
    if case.how == "calendar" and not behind:
        return  # the first fire time is the start date, even if that is in the past
    if found < before or (behind and found == before):
        raise Violation(
            f"triggers: the fire time of the {case.how!r} trigger does not advance",
            shown,
            key=f"triggers: {case.how} does not move on",
        )
    if case.jitter and case.how == "cron":
        if high is not None and found > high:
            raise Violation(
                f"triggers: the {case.how!r} trigger with jitter fires after its end date",
                shown,
                key=f"triggers: {case.how} with jitter fires behind its end",
            )
        return
    if (low is not None and found < low) or (high is not None and found > high):
        raise Violation(
            f"triggers: the {case.how!r} trigger fires outside its start and end dates",
            shown,
            key=f"triggers: {case.how} fires outside its dates",
        )
    if case.how == "interval" and behind and found - before != _seconds(case):
        raise Violation(
            "triggers: an interval is not kept",
            shown,
            expected=_seconds(case),
            actual=found - before,
        )
    if case.how in ("cron", "and"):
        _fits(case, found, shown)
        _misses_none(case, (before + (_NEXT if behind else 0 * _NEXT), found), bounds, shown)


def _seconds(case: TriggerCase) -> datetime.timedelta:
    return datetime.timedelta(seconds=case.seconds)


def _fits(case: TriggerCase, found: Moment, shown: str) -> None:
    wall = instants.wall_of(found, case.start.tzinfo)
    if instants.spread(found, found, case.start.tzinfo):
        return
    for name, text in case.fields:
        if not _holds(name, text, wall):
            raise violation(f"triggers: the {name} is not asked for", shown)


def _misses_none(
    case: TriggerCase,
    ends: tuple[Moment, Moment],
    bounds: tuple[Moment | None, Moment | None],
    shown: str,
) -> None:
    """Check that the trigger skipped no earlier matching day and no earlier time on the day."""
    zone = case.start.tzinfo
    first, found = ends
    low = bounds[0]
    first = first if low is None else max(first, low)
    if instants.spread(first, found, zone):
        return
    wall = instants.wall_of(first, zone)
    end = instants.wall_of(found, zone)
    wall = wall.replace(microsecond=0) + (_LATER if wall.microsecond else 0 * _LATER)
    day = wall.date()
    while day < end.date():
        whole = datetime.datetime.combine(day, datetime.time())
        if all(_holds(name, text, whole) for name, text in case.fields if name in _NAMES[:5]):
            after = wall.time() if day == wall.date() else datetime.time()
            if _implied(case, whole) and any(_times(case, after, datetime.time.max)):
                raise Violation(
                    "triggers: a matching day is skipped",
                    shown,
                    key="triggers: a day is passed over",
                )
        day += datetime.timedelta(days=1)
    after = wall.time() if wall.date() == end.date() else datetime.time()
    if any(time < end.time() for time in _times(case, after, end.time())):
        raise Violation(
            "triggers: a matching time of day is skipped",
            shown,
            key="triggers: a time of the day is passed over",
        )


def _implied(case: TriggerCase, day: Moment) -> bool:
    """Return whether the day matches the omitted fields, which default to their minimum.

    This default applies to fields that are less significant than every given field.
    """
    given = [_NAMES.index(name) for name, _ in case.fields]
    least = max(given)
    if least < 1 and day.month != 1:
        return False
    return not (least < 2 and day.day != 1)


def _times(case: TriggerCase, low: datetime.time, high: datetime.time) -> list[datetime.time]:
    """Return a list with the first matching time of day from `low` to `high`, or an empty list."""
    given = dict(case.fields)
    least = max(_NAMES.index(name) for name in given)
    values = []
    for name, top in (("hour", 24), ("minute", 60), ("second", 60)):
        if name in given:
            values.append([n for n in range(top) if _number(given[name], n, 0)])
        else:
            values.append([0] if _NAMES.index(name) > least else list(range(top)))
    for hour in values[0]:
        if hour < low.hour:
            continue
        for minute in values[1]:
            if (hour, minute) < (low.hour, low.minute):
                continue
            for second in values[2]:
                time = datetime.time(hour, minute, second)
                if low <= time:
                    return [time] if time <= high else []
    return []


def _holds(name: str, text: str, wall: Moment) -> bool:
    match name:
        case "week":
            return _number(text, wall.isocalendar()[1], 1)
        case "day_of_week":
            return _number(text, wall.weekday(), 0)
        case "day" if " " in text or text == "last":
            return _position(text, wall)
        case "year":
            return _number(text, wall.year, 1970)
        case "month" | "day":
            return _number(text, getattr(wall, name), 1)
        case _:
            return _number(text, getattr(wall, name), 0)


def _position(text: str, wall: Moment) -> bool:
    length = (wall.replace(day=28) + datetime.timedelta(days=4)).replace(day=1)
    last = (length - datetime.timedelta(days=1)).day
    if text == "last":
        return wall.day == last
    which, weekday = text.split()
    if _MONDAY_FIRST[wall.weekday()] != weekday:
        return False
    if which == "last":
        return wall.day + 7 > last
    return (wall.day - 1) // 7 == _POSITIONS.index(which)


def _number(text: str, value: int, low: int) -> bool:
    """Return whether a list of values, ranges and steps selects `value`."""
    for part in text.split(","):
        span, _, step = part.partition("/")
        first, _, last = span.partition("-")
        if span == "*":
            begin, end = low, value
        else:
            begin = _named(first)
            end = _named(last) if last else (value if step else begin)
        if begin <= value <= end and (value - begin) % int(step or 1) == 0:
            return True
    return False


def _named(text: str) -> int:
    if text.isdigit():
        return int(text)
    if text in _MONDAY_FIRST:
        return _MONDAY_FIRST.index(text)
    return 1 + ("jan", "feb", "mar").index(text)
