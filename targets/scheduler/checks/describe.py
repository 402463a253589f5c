"""The check `describe`: every valid expression must get a complete description.

English descriptions are compared with the expression: fixed times, names of months and weekdays,
numbers of days and years, and steps. In other languages, the description must not be empty or
contain an unfilled placeholder.
"""

from __future__ import annotations

import calendar
import re
from collections.abc import Iterator
from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import SearchStrategy

from fuzzfarm.targets.scheduler.checks import crash_keys
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import ACCEPT, OPEN, read
from fuzzfarm.targets.scheduler.checks.cron.terms import (
    FIVE,
    MONTHS,
    WEEKDAYS,
    CronField,
    Term,
    cut,
)
from fuzzfarm.targets.scheduler.checks.cron.values import DAYS
from fuzzfarm.targets.scheduler.checks.wording import violation
from fuzzfarm.targets.scheduler.inputs import expressions
from fuzzfarm.targets.scheduler.inputs.description_options import Wording, wordings
from fuzzfarm.targets.scheduler.interface import Cron, Options, Refused
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Holds

DescribeCase = tuple[str, Wording]
_FLAWS: Final = (
    ("a place left unfilled", re.compile(r"[{}]|\[grThen|\bNone\b|%[sd]")),
    ("two commas in a row", re.compile(r",\s*,")),
    ("two blanks in a row", re.compile(r"\S  +\S")),
    ("a blank before a comma", re.compile(r"\S ,")),
    ("a comma at the end", re.compile(r", ?$")),
    ("a sign instead of words", re.compile(r"\b(\d+[LW]|[LW]\d*|LW)\b|#")),
    ("a number below zero", re.compile(r"(?<!\S)-\d")),
    ("two beginnings", re.compile(r"(?i)\bat every \d+ (second|minute|hour)s")),
)
_MONTHS: Final = [name.lower() for name in calendar.month_name]
_DAYS: Final = ["sunday", *(name.lower() for name in calendar.day_name[:6])]
_WEEKS: Final = ("", "first", "second", "third", "fourth", "fifth")
_TEXTS: Final = st.one_of(
    expressions.LONE,
    expressions.DAILY,
    expressions.SPARSE,
    expressions.FIVE_FIELDS,
    expressions.PROPER,
    expressions.DAMAGED,
)
_OPEN: Final = ("*", "?")
TO_SPEAK: Final = Options(seconds_first=True)
"""The options under which an expression is read for its description."""
RESULT: Final = "result"
"""The name of the description in the conditions that violations owe."""


def strategy() -> SearchStrategy[DescribeCase]:
    """Return a strategy for a mostly valid expression and the options for describing it."""
    return st.tuples(_TEXTS, wordings())


def check(case: DescribeCase, subject: Cron) -> None:
    """Check that only documented errors occur and that valid expressions are described in full."""
    text, wording = case
    attempts.record(case)
    if subject.describe is None:
        return
    if "wording" not in subject.offers:
        _is_explained(text, subject)
        return
    reading = read(text, subject.dialect, TO_SPEAK)
    proper = reading.verdict == ACCEPT and (_zero_based(wording) or not _has_zero(text))
    try:
        words = subject.describe(text, wording)
    except Refused as refused:
        if proper and wording.part == "FULL":
            raise violation(
                f"describe: refuses {crash_keys.kinds(_field_texts(text))}",
                f"{text!r}, {wording}: {refused}",
                owed=Answers(),
            ) from refused
        return
    except (IndexError, ValueError, KeyError, TypeError, AttributeError):
        if not proper and reading.verdict == OPEN and wording.part != "FULL":
            return  # the subject validates values only when it describes the whole expression
        raise
    if proper or set(reading.reasons) == {"extra in a list"}:
        _is_sound(words, text, wording)
    if proper and wording.locale_code == "en_US" and wording.part == "FULL":
        _require_all_values(words.lower(), text, wording)
        _same_as_spelled(words, text, wording, subject)


def _is_explained(text: str, subject: Cron) -> None:
    """Check that a subject without wording options describes every expression that it accepts."""
    assert subject.describe is not None
    try:
        words = subject.describe(text, None)
    except Refused:
        return
    _is_sound(words, text, Wording())


def _zero_based(wording: Wording) -> bool:
    return wording.day_of_week_start_index_zero


def _has_zero(text: str) -> bool:
    """Return whether the weekday field has a step or one of the digits 0, 8 and 9.

    Such a field has no defined meaning when weekdays are numbered from 1 to 7.
    """
    week = _field_texts(text).get(CronField.WEEKDAY, "*")
    return re.search(r"[08-9/]", week) is not None


def _is_sound(words: str, text: str, wording: Wording) -> None:
    if not words.strip() and wording.part in ("FULL", "TIMEOFDAY"):
        raise Violation(
            "describe: the description is empty",
            f"{text!r}, {wording}",
            key="describe: no words at all",
            owed=Holds(f"{RESULT}.strip()", wording="a description"),
        )
    for flaw, sign in _FLAWS:
        spoken = wording.locale_code == "en_US" or flaw == _FLAWS[0][0]
        if spoken and wording.part == "FULL" and (found := sign.search(words)):
            owed = _without(sign.pattern, found[0])
            raise violation(f"describe: {flaw}", f"{text!r}, {wording}", actual=words, owed=owed)


def _without(pattern: str, found: str) -> Holds:
    """Return the outcome that is owed instead of a description in which a pattern has matched."""
    condition = f"not re.search({pattern!r}, {RESULT})"
    return Holds(condition, wording=f"a description without {found!r}")


def _field_texts(text: str) -> dict[CronField, str]:
    fields = text.split()
    order: tuple[CronField, ...] = (
        FIVE if len(fields) == 5 else (CronField.SECOND, *FIVE, CronField.YEAR)
    )
    if len(fields) == 6 and (re.search(r"\d{4}$", fields[5]) or "?" in (fields[2], fields[4])):
        order = (*FIVE, CronField.YEAR)
    return dict(zip(order, fields, strict=False))


def _require_all_values(words: str, text: str, wording: Wording) -> None:
    """Check that an English description mentions the values of the expression and no others."""
    field_texts = _field_texts(text)
    placed = {field: "*" if _is_whole(field, part) else part for field, part in field_texts.items()}
    if any(placed[field] == "*" and field_texts[field] not in _OPEN for field in DAYS):
        # A day is due if either restricted day field matches, and this field matches every day.
        placed |= dict.fromkeys(DAYS, "*")
    wanted = [
        *_of_months(placed[CronField.MONTH]),
        *_of_weekdays(placed[CronField.WEEKDAY], wording),
        *_of_days(placed[CronField.DAY]),
        *_of_clock(placed, wording),
    ]
    for what, word in wanted:
        if word not in words:
            # This text is a crash key, which `wording.py` turns into the message.
            raise violation(
                f"describe: {what} is not told",
                f"{text!r}, {wording}",
                expected=word,
                actual=words,
                owed=Holds(f"{word!r} in {RESULT}.lower()", wording=f"a description with {word!r}"),
            )
    _joins(words, placed, text)
    for what, word in _strange(placed, wording):
        if re.search(rf"\b{word}\b", words):
            owed = _without(rf"(?i)\b{word}\b", word)
            raise violation(
                f"describe: {what} too much", f"{text!r}, {wording}", actual=words, owed=owed
            )


def _joins(words: str, placed: dict[CronField, str], text: str) -> None:
    """Check that the description joins two restricted day fields correctly.

    Either field is enough for a match, unless one of them begins with a star.
    """
    day, week = (placed[field] for field in DAYS)
    terms = (*cut(day), *cut(week))
    if day in _OPEN or week in _OPEN or any(int(term.step or 2) == 1 for term in terms):
        return
    if any(term.kind in ("nth", "last-weekday") for term in cut(week)):
        return
    either = not (day.startswith(_OPEN) or week.startswith(_OPEN))
    if (", or on " in words) != either:
        description = "both" if either else "either"
        raise violation(
            f"describe: {description} of two day fields must match", repr(text), actual=words
        )


def _is_whole(field: CronField, part: str) -> bool:
    """Return whether one term selects every value, so that the other terms need no mention."""
    lowest = ("value", str(field.low))
    return any(
        int(term.step or "1") == 1
        and (term.kind in ("star", "question") or (term.step and (term.kind, term.first) == lowest))
        for term in cut(part)
    )


def _of_months(field: str) -> Iterator[tuple[str, str]]:
    for term in cut(field):
        if term.kind in ("value", "range") and term.step is None:
            for value in filter(None, (term.first, term.last)):
                number = int(value) if value.isdigit() else MONTHS.index(value) + 1
                yield f"a month of a {term.kind}", _MONTHS[number]


def _of_weekdays(field: str, wording: Wording) -> Iterator[tuple[str, str]]:
    for term in cut(field):
        if term.step is not None or term.kind not in ("value", "range", "nth", "last-weekday"):
            continue
        yield f"a weekday of a term {term.kind}", _DAYS[_weekday(term.first, wording)]
        if term.kind == "range":
            yield "the end of a range of weekdays", _DAYS[_weekday(term.last, wording)]
        if term.kind == "nth" and "," not in field:
            yield "which weekday of the month", _WEEKS[int(term.last)]
        if term.kind == "last-weekday" and "," not in field:
            yield "the last weekday of the month", "last"


def _weekday(value: str, wording: Wording) -> int:
    if not value.isdigit():
        return WEEKDAYS.index(value)
    number = int(value) if wording.day_of_week_start_index_zero else int(value) - 1
    return number % 7


def _of_days(field: str) -> Iterator[tuple[str, str]]:
    terms = cut(field)
    for term in terms:
        if term.kind in ("value", "range") and term.step is None:
            yield f"a day of a {term.kind}", str(int(term.first))
            if term.last:
                yield "the end of a range of days", str(int(term.last))
        if len(terms) > 1:
            continue
        match term.kind:
            case "last":
                yield "the last day", "last day"
            case "last-workday":
                yield "the last weekday", "last weekday"
            case "workday":
                day = int(term.first)
                yield "the nearest weekday", "first weekday" if day == 1 else f"day {day}"


def _of_clock(placed: dict[CronField, str], wording: Wording) -> Iterator[tuple[str, str]]:
    """Yield the words required for a fixed time of day, or for the minute in a range of hours."""
    hours = cut(placed[CronField.HOUR])
    if placed[CronField.MINUTE].isdigit() and [term.kind for term in hours] == ["range"]:
        if hours[0].step is None:
            yield "the minute of a range of hours", f"{int(placed[CronField.MINUTE])} minute"
        return
    if not all(placed[field].isdigit() for field in (CronField.MINUTE, CronField.HOUR)):
        return
    if not placed.get(CronField.SECOND, "0").isdigit():
        return
    hour, minute = int(placed[CronField.HOUR]), int(placed[CronField.MINUTE])
    second = int(placed.get(CronField.SECOND, "0"))
    seconds = f":{second:02d}" if placed.get(CronField.SECOND, "0") not in ("0",) else ""
    if seconds == ":00":
        seconds = ""
    if wording.use_24hour_time_format:
        yield "the time of day", f"at {hour:02d}:{minute:02d}{seconds}"
    else:
        half = "pm" if hour >= 12 else "am"
        shown = (hour - 1) % 12 + 1
        yield "the time of day", f"at {shown:02d}:{minute:02d}{seconds}"
        yield "the half of the day", half


def _strange(placed: dict[CronField, str], wording: Wording) -> Iterator[tuple[str, str]]:
    """Yield the names of the months and weekdays that the expression does not select."""
    for field, names in ((CronField.MONTH, _MONTHS[1:]), (CronField.WEEKDAY, _DAYS)):
        terms: tuple[Term, ...] = cut(placed[field])
        if all(term.kind == "value" and term.step is None for term in terms):
            text = {
                word
                for _, word in (
                    *_of_months(placed[CronField.MONTH]),
                    *_of_weekdays(placed[CronField.WEEKDAY], wording),
                )
            }
            for name in names:
                if name not in text:
                    yield f"a {field.value[0]}", name


def _same_as_spelled(words: str, text: str, wording: Wording, subject: Cron) -> None:
    """Check that the description stays the same when month names are replaced by numbers."""
    assert subject.describe is not None
    placed = _field_texts(text)
    month = placed[CronField.MONTH].lower()
    for number, name in enumerate(MONTHS, 1):
        month = month.replace(name, str(number))
    other = " ".join(month if field is CronField.MONTH else part for field, part in placed.items())
    if other == text:
        return
    try:
        answer = subject.describe(other, wording)
    except Refused as refused:
        raise Violation(
            "describe: rejects an expression once its month names are replaced by numbers",
            repr(text),
            key="describe: refuses the same with months as numbers",
        ) from refused
    if answer != words:
        raise Violation(
            "describe: months as numbers are described differently",
            f"{text!r} and {other!r}",
            expected=words,
            actual=answer,
        )
