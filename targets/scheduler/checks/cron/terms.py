"""Splits a field of a cron expression into its comma-separated terms, for any dialect."""

from __future__ import annotations

import dataclasses
import enum
import re
from typing import Final


class CronField(enum.Enum):
    """A field of an expression, with the lowest and highest number that it can hold."""

    SECOND = ("second", 0, 59)
    MINUTE = ("minute", 0, 59)
    HOUR = ("hour", 0, 23)
    DAY = ("day", 1, 31)
    MONTH = ("month", 1, 12)
    WEEKDAY = ("weekday", 0, 7)
    YEAR = ("year", 1970, 2099)

    @property
    def low(self) -> int:
        """The lowest value of the field."""
        return int(self.value[1])

    @property
    def high(self) -> int:
        """The highest value of the field."""
        return int(self.value[2])


FIVE: Final = (CronField.MINUTE, CronField.HOUR, CronField.DAY, CronField.MONTH, CronField.WEEKDAY)
WEEKDAYS: Final = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
MONTHS: Final = (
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


@dataclasses.dataclass(frozen=True, slots=True)
class Term:
    """One comma-separated part of a field.

    `kind` is one of those in `_FORMS`, or `invalid`.
    """

    kind: str
    first: str = ""
    last: str = ""
    step: str | None = None


_VALUE: Final = r"[0-9]+|[a-z]{3}"
_FORMS: Final = tuple(
    (kind, re.compile(rf"(?:{pattern})(?:/(?P<step>[0-9]+))?"))
    for kind, pattern in (
        ("star", r"\*"),
        ("question", r"\?"),
        ("value", rf"(?P<first>{_VALUE})"),
        ("range", rf"(?P<first>{_VALUE})-(?P<last>{_VALUE})"),
        ("last", r"l|last"),
        ("last-workday", r"lw"),
        ("workday", r"(?P<first>[0-9]+)w"),
        ("workday", r"w(?P<first>[0-9]+)"),
        ("before-last", r"l-(?P<first>[0-9]+)"),
        ("to-last", r"(?P<first>[0-9]+)-l"),
        ("last-weekday", rf"(?P<first>{_VALUE})#?l"),
        ("last-weekday", r"l(?P<first>[0-9]+)"),
        ("nth", rf"(?P<first>{_VALUE})#(?P<last>[0-9]+)"),
        ("hash", r"[hr](?:\((?P<first>[0-9]+)-(?P<last>[0-9]+)\))?"),
    )
)
"""The kinds of terms that Debian's cron, croner, croniter, cronsim or APScheduler accepts."""


def cut(field: str) -> tuple[Term, ...]:
    """Split a field into terms by syntax alone, ignoring case. Values are not validated."""
    return tuple(_term(part) for part in field.lower().split(","))


def _term(text: str) -> Term:
    for kind, form in _FORMS:
        if found := form.fullmatch(text):
            parts = found.groupdict()
            return Term(kind, parts.get("first") or "", parts.get("last") or "", parts["step"])
    return Term("invalid")
