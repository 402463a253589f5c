"""Strategies for expressions that all cron dialects read alike, plus the declared extensions.

They draw only strings and numbers, which an exported test can spell out.
"""

from __future__ import annotations

import calendar
import datetime
import functools
import re
import zoneinfo
from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.scheduler.checks.cron.clock_changes import zone_changes
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.checks.cron.terms import FIVE, MONTHS, WEEKDAYS
from fuzzfarm.targets.scheduler.checks.cron.values import SUNDAYS, meaning
from fuzzfarm.targets.scheduler.interface import Features
from fuzzfarm.targets.toolkit.rules import depends_on, watches

RANGES: Final = {
    "minute": (0, 59),
    "hour": (0, 23),
    "day": (1, 31),
    "month": (1, 12),
    "weekday": (0, 6),
}
ZONES: Final = (
    "UTC",
    "Europe/Berlin",
    "America/New_York",
    "Asia/Kolkata",
    "Australia/Sydney",
    "America/Santiago",
    "Australia/Lord_Howe",
)
END_S: Final = calendar.timegm((2090, 1, 1, 0, 0, 0))
"""The time that the clock does not pass, because some libraries end with the year 2099."""
_YEAR: Final = 2024
"""A leap year, in which each month has its greatest length."""
_BEGIN_S: Final = calendar.timegm((_YEAR, 1, 1, 0, 0, 0))
_DAY_S: Final = 86_400
_TERM: Final = re.compile("(0|[1-9][0-9]?)(?:-(0|[1-9][0-9]?))?(?:/([1-9][0-9]?))?")
_RESTRICTED: Final = st.sampled_from((False, False, True))
_MONTHS_OF_EACH_LENGTH: Final = st.sampled_from((12, 4, 2))
_SECONDS: Final = st.sampled_from((0, 1, 30, 59, 0.5, 59.75))


@functools.lru_cache(maxsize=1024)
def schedule_of(expression: str, features: Features) -> DueTimes:
    """Return the meaning of a generated expression."""
    sunday = SUNDAYS[features.weekday_zero]
    texts = expression.split()
    minutes, hours, days, months, weekdays = (
        meaning(text, field, sunday).numbers for text, field in zip(texts, FIVE, strict=True)
    )
    _, hour, day, _, weekday = texts
    return DueTimes(
        seconds=(0,),
        minutes=tuple(sorted(minutes)),
        hours=tuple(sorted(hours)),
        days=frozenset(days),
        months=frozenset(months),
        weekdays=frozenset((number - sunday) % 7 for number in weekdays),
        either="*" not in (day, weekday) and features.days != "both",
        any_hour=hour == "*",
    )


@functools.cache
def jobs(features: Features) -> st.SearchStrategy[tuple[str, str]]:
    """Return a strategy for an expression that matches at least once in four years, and a zone."""
    return st.tuples(_expressions(features), zones(features))


def zones(features: Features) -> st.SearchStrategy[str]:
    """Return a strategy for the name of a zone."""
    return st.sampled_from(ZONES if features.zones else ZONES[:1])


@st.composite
def _expressions(draw: st.DrawFn, features: Features) -> str:
    fields = dict.fromkeys(RANGES, "*")
    for field in RANGES:
        is_open = field == "weekday" and fields["day"] != "*" and not features.days
        if not is_open and draw(st.booleans() if field == "minute" else _RESTRICTED):
            fields[field] = draw(_fields(field, features))
    if fields["day"] != "*" and draw(_RESTRICTED):
        # Independent fields rarely select just the last day of a month.
        month = draw(_MONTHS_OF_EACH_LENGTH)
        fields.update(day=str(last_day_of(month)), month=str(month))
    return _with_near_match(fields, features)


@functools.lru_cache(maxsize=1024)
def portable_part(expression: str, features: Features) -> str:
    """Return an expression with stars for the fields that `jobs` could not have drawn.

    >>> portable_part("5/15 1-3 L * 2", Features())
    '* 1-3 * * 2'
    """
    fields = dict.fromkeys(RANGES, "*")
    for field, text in zip(RANGES, expression.split(" "), strict=False):
        terms = text.split(",")
        is_open = field == "weekday" and fields["day"] != "*" and not features.days
        is_list = len({*terms}) == len(terms) and (len(terms) == 1 or "*" not in text)
        if is_list and not is_open and all(_is_portable(term, field, features) for term in terms):
            fields[field] = text
    return _with_near_match(fields, features)


def _is_portable(term: str, field: str, features: Features) -> bool:
    low, high = RANGES[field]
    if term in {"month": MONTHS, "weekday": WEEKDAYS}.get(field, ()):
        return "names" in features.syntax
    if field == "weekday" and re.fullmatch("([1-6]-)?7", term):
        return "sunday-7" in features.syntax and features.weekday_zero == "sunday"
    found = _TERM.fullmatch(re.sub(r"^\*/", f"{low}-{high}/", term))
    if found is None:
        return False
    first, last, step = int(found[1]), int(found[2] or high), int(found[3] or 0)
    if not (low <= first <= high and low <= last <= high):
        return False
    if found[2] is None:
        has_syntax = "open-steps" in features.syntax and field != "weekday"
        return not step or (has_syntax and step <= high - first)
    if first > last:
        return not step and "wrapping-ranges" in features.syntax
    return max(step, 1) <= last - first


def _with_near_match(fields: dict[str, str], features: Features) -> str:
    if fields["day"] != "*" and fields["weekday"] != "*":
        fields["month"] = "*"  # a date falls on a given weekday too rarely
        schedule = schedule_of(" ".join(fields.values()), features)
        # Dialects disagree on whether a field with a star, or with every value, is restricted.
        is_full = len(schedule.days) == 31 or len(schedule.weekdays) == 7
        if is_full or "*" in fields["day"] + fields["weekday"]:
            fields["day"] = "*"
    if not has_date(schedule_of(" ".join(fields.values()), features)):
        fields["month"] = "*"
    return " ".join(fields.values())


def has_date(schedule: DueTimes) -> bool:
    """Return whether any of a schedule's months has one of its days."""
    return any(min(schedule.days) <= last_day_of(month) for month in schedule.months)


def last_day_of(month: int) -> int:
    """Return the greatest number of days that a month can have."""
    _, days = calendar.monthrange(_YEAR, month)
    return days


@functools.cache
def _fields(field: str, features: Features) -> st.SearchStrategy[str]:
    low, high = RANGES[field]
    lists = st.lists(_terms(field, features), min_size=1, max_size=3, unique=True).map(",".join)
    return lists | st.integers(1, high - low).map("*/{}".format)


@st.composite
def _terms(draw: st.DrawFn, field: str, features: Features) -> str:
    low, high = RANGES[field]
    kind = draw(st.sampled_from(("value", "range", "step", *features.syntax)))
    first = draw(st.integers(low, high))
    if kind == "names" and field in ("month", "weekday"):
        return (MONTHS if field == "month" else WEEKDAYS)[first - low]
    if kind == "sunday-7" and field == "weekday" and features.weekday_zero == "sunday":
        return f"{first}-7" if first else "7"
    if kind == "wrapping-ranges" and first > low:
        return f"{first}-{draw(st.integers(low, first - 1))}"
    # Dialects disagree on `4-4`, and on a step that is longer than its range.
    if first == high:
        return str(first)
    if kind == "open-steps" and field != "weekday":  # weekdays may end at 6 or at 7
        return f"{first}/{draw(st.integers(1, high - first))}"
    if kind not in ("range", "step"):
        return str(first)
    last = draw(st.integers(first + 1, high))
    step = f"/{draw(st.integers(1, last - first))}" if kind == "step" else ""
    return f"{first}-{last}{step}"


def note_features(expression: str, zone: str) -> None:
    """Record the features without which a job would not have been drawn."""
    if not watches:
        return
    _, _, day, _, weekday = expression.split()
    ranges = re.findall(r"(\d+)-(\d+)", expression)
    uses = {
        "zones": zone != "UTC",
        "days": "*" not in (day, weekday),
        "syntax:names": any(map(str.isalpha, expression)),
        "syntax:sunday-7": "7" in weekday,
        "syntax:open-steps": re.search(r"(?:^|[ ,])\d+/", expression) is not None,
        "syntax:wrapping-ranges": any(int(first) > int(last) for first, last in ranges),
    }
    depends_on(*(feature for feature, is_used in uses.items() if is_used))


@functools.cache
def starts(features: Features) -> st.SearchStrategy[str]:
    """Return a strategy for times in UTC, often shortly before a new month or a clock change."""
    edges_s = [
        calendar.timegm((year, month, 1, 0, 0, 0))
        for year in (_YEAR, _YEAR + 1)
        for month in range(1, 13)
    ]
    edges = st.sampled_from(edges_s)
    if features.zones:
        changes = (change for zone in ZONES for change in zone_changes(zone, _YEAR))
        edges |= st.sampled_from([int(change.at.timestamp()) for change in changes])
    before = st.integers(0, 3) | st.integers(-120, 3 * 60) | st.integers(0, 3 * 24 * 60)
    near = st.builds(lambda edge_s, minutes: edge_s - 60 * minutes, edges, before)
    anywhere = st.integers(0, 8 * 366 * 24 * 60).map(lambda minutes: _BEGIN_S + 60 * minutes)
    return st.builds(lambda at_s, more_s: text_of(at_s + more_s), near | anywhere, _SECONDS)


DELAYS: Final = st.one_of(
    st.sampled_from((0, 1, -1, 0.5, -0.25, 30, 59, 60, 61)),
    st.just(0),
    st.integers(0, 600),
    st.sampled_from((3600, _DAY_S, 7 * _DAY_S, 31 * _DAY_S)),
    st.integers(0, 3 * _DAY_S),
)
"""The strategy for the seconds from a due time, or from the previous step, to the next step."""


def text_of(at_s: float, zone: str = "UTC") -> str:
    """Return a timestamp as a story shows it. Only a zone other than UTC adds an offset.

    >>> text_of(90.5), text_of(0, "Asia/Kolkata")
    ('1970-01-01 00:01:30.500000', '1970-01-01 05:30:00+05:30')
    """
    moment = moment_of(at_s, zone)
    return str(moment.replace(tzinfo=None) if zone == "UTC" else moment)


def moment_of(at_s: float, zone: str = "UTC") -> datetime.datetime:
    """Return a timestamp as a time in a zone."""
    info = datetime.UTC if zone == "UTC" else zoneinfo.ZoneInfo(zone)
    return datetime.datetime.fromtimestamp(at_s, info)


def seconds_of(text: str) -> float:
    """Return the timestamp of a time that `starts` has drawn."""
    return datetime.datetime.fromisoformat(text).replace(tzinfo=datetime.UTC).timestamp()
