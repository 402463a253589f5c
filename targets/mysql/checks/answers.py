"""Represents the results that a client returns as plain values, and compares them."""

from __future__ import annotations

import array
import dataclasses
import datetime
import decimal
import enum
import math
from typing import Final


class _Anything:
    """A placeholder for an expected value that the contract does not specify."""

    __slots__ = ("_name",)

    def __init__(self, name: str) -> None:
        self._name = name

    def __repr__(self) -> str:
        return self._name


ANYTHING: Final = _Anything("ANYTHING")
"""A placeholder that matches any value that a client returns."""
MALFORMED: Final = _Anything("MALFORMED")
"""A placeholder for a value that is invalid for its column; the client may also reject it."""


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class Answer:
    """One result of a command as the application sees it.

    A field is None if the client does not report it.
    """

    rows: object = None
    """The rows as a tuple of tuples, or None for a result without rows."""
    names: tuple[object, ...] | None = None
    types: tuple[object, ...] | None = None
    affected: object = None
    insert_id: object = None
    warnings: object = None
    code: object = None
    """The code of the error that the server reported."""
    text: object = None
    """The message of that error."""


class Part(enum.StrEnum):
    """The parts in which two answers can differ, as crash keys name them."""

    CODE = "error code"
    TEXT = "error text"
    NAMES = "names"
    TYPES = "types"
    AFFECTED = "affected"
    INSERT_ID = "insert id"
    WARNINGS = "warnings"
    TABLE = "rows where there are none, or none"
    ROW_COUNT = "number of rows"
    ROW_LENGTH = "number of values in a row"
    VALUES = "values"

    def of(self, answer: Answer) -> object:
        """Return the field with this part, which is `rows` unless the part has its own."""
        return getattr(answer, self.name.lower(), answer.rows)


def difference(expected: Answer, actual: Answer) -> Part | None:
    """Return the first part in which two answers differ, or None if they match."""
    if expected.code is not None or actual.code is not None:
        parts = (Part.CODE, Part.TEXT)
        return next((part for part in parts if not _same(part.of(expected), part.of(actual))), None)
    for part in (Part.NAMES, Part.TYPES, Part.AFFECTED, Part.INSERT_ID, Part.WARNINGS):
        stated = part.of(actual)
        if stated is not None and not _same(part.of(expected), stated):
            return part
    return _rows(expected.rows, actual.rows)


def _rows(expected: object, actual: object) -> Part | None:
    if isinstance(expected, _Anything):
        return None
    if not isinstance(expected, tuple) or not isinstance(actual, tuple):
        return None if expected == actual else Part.TABLE
    if len(expected) != len(actual):
        return Part.ROW_COUNT
    for left, right in zip(expected, actual, strict=True):
        if isinstance(left, tuple) and isinstance(right, tuple) and len(left) != len(right):
            return Part.ROW_LENGTH
        if not _same(left, right):
            return Part.VALUES
    return None


def wrong_cell(expected: Answer, actual: Answer) -> tuple[int, object, object]:
    """Return the column, the expected value and the actual value of the first cell that differs.

    The column is -1 if no cell differs.
    """
    if isinstance(expected.rows, tuple) and isinstance(actual.rows, tuple):
        for left, right in zip(expected.rows, actual.rows, strict=False):
            for column, (one, other) in enumerate(zip(left, right, strict=False)):
                if not _same(one, other):
                    return column, one, other
    return -1, None, None


def _same(expected: object, actual: object) -> bool:
    if isinstance(expected, _Anything):
        return True
    if expected is None or actual is None:
        return actual is None and expected is None
    if isinstance(expected, tuple | list):
        return (
            isinstance(actual, tuple | list)
            and len(expected) == len(actual)
            and all(map(_same, expected, actual))
        )
    if isinstance(expected, bytes):
        return isinstance(actual, bytes | bytearray) and bytes(actual) == expected
    if type(expected) is not type(actual):
        return False
    if isinstance(expected, float) and isinstance(actual, float):
        return expected == actual or (math.isnan(expected) and math.isnan(actual))
    if isinstance(expected, decimal.Decimal) and isinstance(actual, decimal.Decimal):
        return expected.as_tuple() == actual.as_tuple()
    return bool(expected == actual)


def same(expected: object, actual: object) -> bool:
    """Return whether two values are equal and have the same type."""
    return _same(expected, actual)


def kind(value: object) -> str:
    """Return a name for the type of a value, for use in the key of a violation.

    >>> kind(datetime.timedelta(-1))
    'negative time'
    """
    if isinstance(value, datetime.timedelta):
        return "negative time" if value < datetime.timedelta(0) else "time"
    if isinstance(value, bytes | bytearray | str | array.array):
        return type(value).__name__
    return type(value).__name__
