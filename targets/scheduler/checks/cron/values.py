"""Interprets one field of an expression, with every kind of term that some dialect accepts."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.scheduler.checks.cron.schedule import Rule
from fuzzfarm.targets.scheduler.checks.cron.terms import MONTHS, WEEKDAYS, CronField, Term, cut

DAYS: Final = (CronField.DAY, CronField.WEEKDAY)
SUNDAYS: Final = {"sunday": 0, "monday": 6}
"""The number of Sunday for each value of the promise `weekday-zero`."""
_FIELD_OF_RULE: Final = {
    "last": CronField.DAY,
    "last-workday": CronField.DAY,
    "workday": CronField.DAY,
    "before-last": CronField.DAY,
    "to-last": CronField.DAY,
    "last-weekday": CronField.WEEKDAY,
    "nth": CronField.WEEKDAY,
}
"""The kinds of terms that are valid in only one field, each with that field."""
_MOST_DIGITS: Final = 9
_SHORTEST_MONTH: Final = 28


@dataclasses.dataclass(slots=True)
class Meaning:
    """The meaning of one field, which is built up term by term."""

    numbers: set[int] = dataclasses.field(default_factory=set)
    rules: set[Rule] = dataclasses.field(default_factory=set)
    is_unknown: bool = False
    """Whether dialects differ on the meaning of a term, or choose one by a hash."""
    wraps: bool = False
    """Whether a range wraps around to the lowest value."""


class InvalidField(Exception):
    """No dialect accepts a field."""


def meaning(text: str, field: CronField, sunday: int) -> Meaning:
    """Return the meaning of one field's text, given the number of Sunday. Raise InvalidField."""
    reader = _Reader(field, sunday)
    for term in cut(text):
        reader.read(term)
    return reader.into


class _Reader:
    """An interpreter that collects the terms of one field into a `Meaning`."""

    def __init__(self, field: CronField, sunday: int) -> None:
        self.field = field
        self.sunday = sunday
        self.last_distinct = 6 if field is CronField.WEEKDAY else field.high
        """The highest value that is not another spelling of the lowest."""
        self.into = Meaning()

    def read(self, term: Term) -> None:
        step = 1 if term.step is None else _amount(term.step)
        if not step:
            raise InvalidField
        match term.kind:
            case "star" | "question":
                self.span(self.field.low, self.last_distinct, step)
            case "value":
                first = self.number(term.first)
                self.span(first, first if term.step is None else self.field.high, step)
            case "range":
                self.span(self.number(term.first), self.number(term.last), step)
            case "hash":
                if term.first and self.number(term.first) >= self.number(term.last):
                    raise InvalidField
                self.into.is_unknown = True
            case kind if _FIELD_OF_RULE.get(kind) is self.field and term.step is None:
                self.rule(term)
            case _:
                raise InvalidField

    def span(self, first: int, last: int, step: int) -> None:
        values = [*range(first, last + 1)]
        if first > last:
            if self.field is CronField.YEAR:
                raise InvalidField
            self.into.wraps = True
            values = [*range(first, self.last_distinct + 1), *range(self.field.low, last + 1)]
        self.into.numbers.update(values[::step])

    def number(self, text: str) -> int:
        """Return the number that a value stands for."""
        if text.isdigit() and self.field.low <= _amount(text) <= self.field.high:
            return int(text)
        if self.field is CronField.MONTH and text in MONTHS:
            return MONTHS.index(text) + 1
        if self.field is CronField.WEEKDAY and text in WEEKDAYS:
            return (WEEKDAYS.index(text) + self.sunday) % 7
        raise InvalidField

    def rule(self, term: Term) -> None:
        rules = self.into.rules
        match term.kind:
            case "last" | "last-workday":
                rules.add((term.kind, 0, 0))
            case "workday":
                day = self.number(term.first)
                rules.add(("nearest-workday", day, 0))
                self.into.is_unknown |= day > _SHORTEST_MONTH
            case "to-last":
                self.span(self.number(term.first), self.field.high, 1)
            case "before-last" if _amount(term.first) < self.field.high:
                self.into.is_unknown = True
            case "last-weekday":
                rules.add(("last-weekday", self.weekday(term.first), 0))
            case "nth" if 1 <= _amount(term.last) <= 5:
                rules.add(("nth", self.weekday(term.first), int(term.last)))
            case _:
                raise InvalidField

    def weekday(self, text: str) -> int:
        """Return a weekday as a rule has it, where Sunday is 0."""
        return (self.number(text) - self.sunday) % 7


def _amount(digits: str) -> int:
    """Return a number. One with too many digits counts as beyond the range of every field."""
    if len(digits) > _MOST_DIGITS:
        return int("9" * _MOST_DIGITS) if digits.strip("0") else 0
    return int(digits)
