"""The strict grammar, which decides whether a dialect accepts an expression and what it means."""

from __future__ import annotations

import calendar
import dataclasses
import datetime
import functools
import re
from typing import Final

from fuzzfarm.targets.scheduler.checks.cron.dialects import Dialect
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.checks.cron.terms import FIVE, CronField
from fuzzfarm.targets.scheduler.checks.cron.values import Meaning, Phase, meaning
from fuzzfarm.targets.scheduler.interface import Options

ACCEPT: Final = "accept"
REFUSE: Final = "refuse"
OPEN: Final = "open"
_BLANKS: Final = re.compile(r"[ \t]+")
_SPACES: Final = (
    ("white space", re.compile(r"[^\S \t-\r]")),
    ("line breaks", re.compile(r"[\n-\r]")),
)
"""The characters other than space and tab that Python treats as whitespace."""
_FIRM: Final = (*(reason for reason, _ in _SPACES), "other digits")
_OTHER_DIGITS: Final = re.compile(r"(?![0-9])\d")
_ORDER: Final = (CronField.SECOND, *FIVE, CronField.YEAR)


@dataclasses.dataclass(frozen=True, slots=True)
class ExpressionVerdict:
    """The verdict on an expression: `accept`, `refuse`, or `open` if either outcome is allowed."""

    verdict: str
    reasons: tuple[str, ...] = ()
    """The reasons for a `refuse` or `open` verdict. They contain no values from the expression."""
    schedule: DueTimes | None = None
    """The meaning of the expression if it is accepted, or None if the meaning is undefined."""


def read(
    text: str,
    dialect: Dialect,
    options: Options | None = None,
    start: datetime.datetime | None = None,
) -> ExpressionVerdict:
    """Return the verdict of `dialect` on the expression `text`.

    With the option `from_start`, steps count from `start`.
    """
    options = options or Options()
    doubts: list[str] = []
    if text != text.strip() and "edge space" in dialect.unsure:
        doubts.append("edge space")
    else:
        text = text.strip(" \t")
    if text.startswith("@"):
        word = dialect.words.get(text.lower())
        if word is None:
            return _worded(text, dialect)
        if options.hash_id is not None:
            return ExpressionVerdict(OPEN, ("hash",))
        text = word
    spaces = [reason for reason, form in _SPACES if form.search(text)]
    if any(reason in dialect.unsure for reason in spaces):
        return ExpressionVerdict(OPEN, tuple(spaces))
    doubts += spaces
    if _OTHER_DIGITS.search(text):
        doubts.append("other digits")
    fields = _BLANKS.split(text.strip(" \t"))
    if len(fields) not in dialect.counts or not text.strip():
        return ExpressionVerdict(REFUSE, tuple(spaces) or ("number of fields",))
    placed = assign_fields(fields, dialect, options)
    meanings = {
        field: _meaning(part, field, dialect, _phase(field, options, start))
        for field, part in placed.items()
    }
    return _verdict(meanings, dialect, options, doubts)


_meaning: Final = functools.lru_cache(maxsize=4096)(meaning)
"""A cached `meaning`. The same few fields recur, and callers never modify the result."""


def _worded(text: str, dialect: Dialect) -> ExpressionVerdict:
    word = text.lower()
    if word in dialect.unsure or "other words" in dialect.unsure:
        return ExpressionVerdict(OPEN, ("a word",))
    return ExpressionVerdict(REFUSE, ("a word that is none",))


def assign_fields(fields: list[str], dialect: Dialect, options: Options) -> dict[CronField, str]:
    """Map each field to its text. The number of fields must be valid for the dialect."""
    first = dialect.seconds == "first" or options.seconds_first
    if len(fields) > 5 and first:
        order: tuple[CronField, ...] = _ORDER
    elif len(fields) > 5:
        order = (*FIVE, CronField.SECOND, CronField.YEAR)
    else:
        order = FIVE
    return dict(zip(order, fields, strict=False))


def _phase(field: CronField, options: Options, start: datetime.datetime | None) -> Phase | None:
    if not options.from_start or start is None:
        return None
    if field is CronField.WEEKDAY:
        return Phase(start.isoweekday() % 7)
    return Phase(int(getattr(start, field.value[0])))


def _verdict(
    meanings: dict[CronField, Meaning], dialect: Dialect, options: Options, doubts: list[str]
) -> ExpressionVerdict:
    wrong = [reason for item in meanings.values() for reason in item.wrong]
    doubts += [reason for item in meanings.values() for reason in item.doubts]
    firm = [reason for reason in doubts if reason in _FIRM]
    wrong += [reason for reason in firm if reason not in dialect.unsure]
    if "other digits" in doubts and "other digits" in dialect.unsure:
        return ExpressionVerdict(OPEN, ("other digits",))
    if any("hash" in item.doubts for item in meanings.values()) and options.hash_id is None:
        doubts.append("a hash without its name")
    if wrong:
        return ExpressionVerdict(REFUSE, tuple(wrong))
    mixed = meanings[CronField.WEEKDAY]
    if mixed.rules and mixed.numbers and not dialect.rules_join:
        if dialect.refuses_mixed and not mixed.doubts and len(mixed.numbers) < 7:
            return ExpressionVerdict(REFUSE, ("rules and numbers of weekdays",))
        doubts.append("rules and numbers of weekdays")
    schedule = None
    if not any(item.unknown for item in meanings.values()):
        schedule = _schedule(meanings, dialect, options)
    if schedule is None and not doubts:
        doubts.append("no stated meaning")
    guarded = dialect.refuses_never or "never due" in dialect.unsure
    if guarded and schedule is not None and is_never(schedule):
        return ExpressionVerdict(
            REFUSE if dialect.refuses_never else OPEN, ("never due",), schedule
        )
    verdict = OPEN if any(reason for reason in doubts) else ACCEPT
    return ExpressionVerdict(verdict, tuple(doubts), schedule)


def _schedule(
    meanings: dict[CronField, Meaning], dialect: Dialect, options: Options
) -> DueTimes | None:
    """Build the schedule, or return None if the combination of the day fields is undefined."""
    day, week = meanings[CronField.DAY], meanings[CronField.WEEKDAY]
    both = not day.open and not week.open
    joint = False
    if both and not dialect.rules_join and dialect.days == "either":
        kinds = {rule[0] for rule in day.rules | week.rules} - {"last"}
        joint = bool(kinds & dialect.both_by)
        if kinds - dialect.both_by:
            return None
    if week.rules and week.numbers and not dialect.rules_join:
        return None
    starred = day.begins_with_star or week.begins_with_star
    either = both and dialect.days != "both" and options.day_or and not joint
    if (dialect.days == "star" or options.cron_bug) and starred:
        either = False
    seconds = meanings[CronField.SECOND].numbers if CronField.SECOND in meanings else {0}
    year = meanings.get(CronField.YEAR)
    return DueTimes(
        seconds=tuple(sorted(seconds)),
        minutes=tuple(sorted(meanings[CronField.MINUTE].numbers)),
        hours=tuple(sorted(meanings[CronField.HOUR].numbers)),
        days=frozenset(day.numbers),
        months=frozenset(meanings[CronField.MONTH].numbers),
        weekdays=frozenset((number - dialect.sunday) % 7 for number in week.numbers),
        years=_years(year, dialect),
        day_rules=frozenset(day.rules),
        weekday_rules=frozenset(week.rules),
        either=either,
        goes_round=any(item.goes_round for item in meanings.values()),
        by_clock=any(
            meanings[field].begins_with_star for field in (CronField.HOUR, CronField.MINUTE)
        ),
        any_hour=meanings[CronField.HOUR].open,
    )


def _years(year: Meaning | None, dialect: Dialect) -> frozenset[int] | None:
    whole = len(range(CronField.YEAR.low, CronField.YEAR.high + 1))
    if year is not None and not year.open and len(year.numbers) < whole:
        return frozenset(year.numbers)
    if dialect.first_year > 1:
        return frozenset(range(dialect.first_year, datetime.MAXYEAR + 1))
    return None


def is_never(schedule: DueTimes) -> bool:
    """Return whether no day of any year is due, as with 30 February."""
    if schedule.years is not None:
        return False
    return not any(schedule.due_on(day) for month in schedule.months for day in _days_of(month))


@functools.lru_cache(maxsize=12)
def _days_of(month: int) -> tuple[datetime.date, ...]:
    """Return the days of this month over 28 years, which cover every calendar layout."""
    return tuple(
        datetime.date(year, month, day)
        for year in range(2000, 2028)
        for day in range(1, calendar.monthrange(year, month)[1] + 1)
    )
