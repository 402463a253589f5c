"""Parses the five fields of a cron expression into the values that they select.

An expression is one of `@yearly @annually @monthly @weekly @daily @hourly`, or five fields that are
separated, and may be surrounded, by spaces or tabs. The fields are minute 0-59, hour 0-23, day
1-31, month 1-12 and weekday 0-7, where 0 and 7 are Sunday. Case is ignored. A field is a
comma-separated list of parts:

- `*` or `?` selects all values, `n` selects one, and `a-b` selects a range, which must not be
  reversed.
- `/step` after one of these selects every step-th value, starting with the first. After `n`, it
  continues to the largest value of the field (7 for weekdays). A step is at least 1 and may be
  wider than the field.
- The names jan to dec are valid only for the month, and sun to sat only for the weekday.
- In the day field, `L` is the last day of the month. `15W` is the day from Monday to Friday that is
  nearest to the 15th in the same month, if the month has that day.
- In the weekday field, `5L` and `5#L` are the last Friday of the month, and `5#1` to `5#5` are the
  first to the fifth.

A day field is restricted unless it is a lone `*` or `?`. If both are restricted, a day is due if
either field matches.
"""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.scheduler.reference.errors import CronError
from fuzzfarm.targets.toolkit import faults

NICKNAMES: Final = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@hourly": "0 * * * *",
}
_MONTHS: Final = (
    "jan",
    "feb",
    "mar",
    "apr",
    "may",
    "jun",
    "jul",
    "aug",
    "sep",
    "oct",
    "nov",
    "dec",
)
_WEEKDAYS: Final = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
_BLANKS: Final = re.compile(r"[ \t]+")
_DIGITS: Final = re.compile(r"[0-9]+")
_WIDEST: Final = 1000
"""The value that stands in for all larger numbers. It is out of range for every field."""
_ALL: Final = ("*", "?")


@dataclasses.dataclass(frozen=True, slots=True)
class FieldRange:
    """One of the five fields, with its range and the names of its values."""

    name: str
    lowest: int
    highest: int
    names: dict[str, int] = dataclasses.field(default_factory=dict)


MINUTE: Final = FieldRange("minute", 0, 59)
HOUR: Final = FieldRange("hour", 0, 23)
DAY: Final = FieldRange("day", 1, 31)
MONTH: Final = FieldRange("month", 1, 12, {name: at for at, name in enumerate(_MONTHS, 1)})
WEEKDAY: Final = FieldRange("weekday", 0, 7, {name: at for at, name in enumerate(_WEEKDAYS)})
KINDS: Final = (MINUTE, HOUR, DAY, MONTH, WEEKDAY)


@dataclasses.dataclass(slots=True)
class Selection:
    """The values that one field selects, including those that depend on the month."""

    values: set[int] = dataclasses.field(default_factory=set)
    last: bool = False
    """Whether the last day of the month is selected."""
    nearest: set[int] = dataclasses.field(default_factory=set)
    """The days whose nearest weekday (Monday to Friday) is selected."""
    last_weekdays: set[int] = dataclasses.field(default_factory=set)
    nth_weekdays: set[tuple[int, int]] = dataclasses.field(default_factory=set)
    """The pairs of a weekday and its ordinal within the month."""
    whole: bool = False
    """Whether the field is a lone `*` or `?`."""
    starred: bool = False
    """Whether the field begins with `*` or `?`."""


def parsed(text: str) -> tuple[Selection, ...]:
    """Return the selections of the five fields. Raise CronError if the expression is invalid."""
    if not text.isascii():
        raise CronError("an expression is made of ASCII")
    lowered = text.strip(" \t").lower()
    if lowered.startswith("@"):
        if lowered not in NICKNAMES:
            raise CronError(f"no nickname is spelled {lowered!r}")
        lowered = NICKNAMES[lowered]
    words = _BLANKS.split(lowered)
    if len(words) != len(KINDS):
        raise CronError(f"an expression has {len(KINDS)} fields, not {len(words)}")
    return tuple(_field(word, kind) for word, kind in zip(words, KINDS, strict=True))


def _field(word: str, kind: FieldRange) -> Selection:
    if faults.on("weekday-seven") and kind.name == WEEKDAY.name:
        kind = dataclasses.replace(kind, highest=6)
    selection = Selection(whole=word in _ALL, starred=word.startswith(_ALL))
    for part in word.split(","):
        _part(part, kind, selection)
    if kind.name == WEEKDAY.name:
        selection.values = {value % 7 for value in selection.values}
    return selection


def _part(part: str, kind: FieldRange, selection: Selection) -> None:
    if kind.name == DAY.name and _of_month(part, kind, selection):
        return
    if kind.name == WEEKDAY.name and _of_weekday(part, kind, selection):
        return
    span, slash, stride = part.partition("/")
    step = _number(stride) if slash else 1
    if step < 1:
        raise CronError(f"{kind.name}: a step is at least 1")
    low, high = _bounds(span, kind)
    if slash and not span.startswith(_ALL) and "-" not in span:
        high = kind.highest
        if faults.on("step-from-lowest"):
            low += -(low - kind.lowest) % step
    if "-" in span and slash and faults.on("step-leaves-range"):
        high = kind.highest
    selection.values.update(range(low, high + 1, step))


def _bounds(span: str, kind: FieldRange) -> tuple[int, int]:
    """Return the first and last value of the range that precedes the step."""
    if span in _ALL:
        return kind.lowest, kind.highest
    first, dash, last = span.partition("-")
    low = _value(first, kind)
    high = _value(last, kind) if dash else low
    if low > high:
        raise CronError(f"{kind.name}: a range goes upwards")
    return low, high


def _of_month(part: str, kind: FieldRange, selection: Selection) -> bool:
    """Add an `L` or `W` part of the day field to `selection`, and return whether it was one."""
    if part == "l":
        selection.last = True
        return True
    if part.endswith("w"):
        selection.nearest.add(_value(part[:-1], kind))
        return True
    return False


def _of_weekday(part: str, kind: FieldRange, selection: Selection) -> bool:
    """Add an `L` or `#` part of the weekday field to `selection`, and return whether it was one."""
    name, sharp, which = part.partition("#")
    if not sharp and part.endswith("l"):
        name, which = part[:-1], "l"
    elif not sharp:
        return False
    weekday = _value(name, kind) % 7
    if which == "l":
        selection.last_weekdays.add(weekday)
    elif which in ("1", "2", "3", "4", "5"):
        selection.nth_weekdays.add((weekday, int(which)))
    else:
        raise CronError(f"{kind.name}: a month has the weekdays #1 to #5, and #L")
    return True


def _value(text: str, kind: FieldRange) -> int:
    """Parse one value of the field, given as a number or a name."""
    value = kind.names.get(text)
    if value is None:
        value = _number(text)
    if not kind.lowest <= value <= kind.highest:
        raise CronError(f"{kind.name}: values are {kind.lowest} to {kind.highest}")
    return value


def _number(text: str) -> int:
    """Parse a number of any length in linear time, capping it at `_WIDEST`."""
    if not _DIGITS.fullmatch(text):
        raise CronError("a number is made of the digits 0 to 9")
    digits = text.lstrip("0")
    return int(digits or "0") if len(digits) <= 3 else _WIDEST
