"""Passes that lower numbers in an input, alone or together with the bytes that they count.

A length or count field must match the data, so neither can change alone. These passes change both.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Iterator
from typing import Literal

from fuzzfarm.triage.minimize.passes.sequences import lowest
from fuzzfarm.triage.minimize.problem import Problem

DIGITS = re.compile(rb"[0-9]+")
MAX_DIGITS = 20
"""The most digits of a number. Longer runs of digits are treated as text."""
NEAR = 12
"""The maximum distance, in bytes, between a length and the data that it counts."""
MAX_LENGTHS = 64
"""The most numbers in an input on which the `ascii_lengths` pass runs."""
COUNTED_UP_TO = 256
"""The largest input, in bytes, on which the `ascii_counts` pass runs."""
MAX_ITEM = 16
"""The most bytes that make up one counted item."""
BINARY_UP_TO = 1024
"""The largest input, in bytes, on which the `binary_lengths` pass runs."""
FIELDS: tuple[tuple[int, Literal["big", "little"]], ...] = (
    (1, "big"),
    (2, "big"),
    (2, "little"),
    (4, "big"),
    (4, "little"),
)
"""The widths in bytes and the byte orders of the binary length fields that are tried."""


def ascii_numbers(problem: Problem[bytes]) -> None:
    """Lower every decimal number as far as possible, from the last to the first."""
    for start, stop in reversed(_runs(problem.current)):
        case = problem.current
        high = int(case[start:stop])
        lowest(problem, functools.partial(_with, case, start, stop), high)


def ascii_lengths(problem: Problem[bytes]) -> None:
    """Remove bytes shortly after a decimal number, and lower the number by the same amount."""
    _repeat(problem, _shorter_by_ascii)


def ascii_counts(problem: Problem[bytes]) -> None:
    """Decrement a decimal number, and remove a few bytes anywhere after it."""
    _repeat(problem, _one_item_less)


def binary_lengths(problem: Problem[bytes]) -> None:
    """Remove bytes after a binary length field, and lower the field by the same amount."""
    _repeat(problem, _shorter_by_binary)


def _repeat(problem: Problem[bytes], ideas: Callable[[bytes], Iterator[bytes]]) -> None:
    while problem.first(ideas(problem.current)) is not None:
        pass


def _runs(case: bytes) -> list[tuple[int, int]]:
    return [found.span() for found in DIGITS.finditer(case) if len(found[0]) <= MAX_DIGITS]


def _with(case: bytes, start: int, stop: int, number: int) -> bytes:
    return case[:start] + b"%d" % number + case[stop:]


def _halving(number: int) -> Iterator[int]:
    """Yield the number, and then halve it repeatedly down to 1."""
    while number > 0:
        yield number
        number //= 2


def _shorter_by_ascii(case: bytes) -> Iterator[bytes]:
    runs = _runs(case)
    for start, stop in runs if len(runs) <= MAX_LENGTHS else []:
        number = int(case[start:stop])
        if number > len(case) - stop:
            continue
        for less in _halving(number):
            for at in range(stop, min(stop + NEAR, len(case) - less) + 1):
                yield case[:start] + b"%d" % (number - less) + case[stop:at] + case[at + less :]


def _one_item_less(case: bytes) -> Iterator[bytes]:
    if len(case) > COUNTED_UP_TO:
        return
    for start, stop in _runs(case):
        number = int(case[start:stop])
        if number == 0 or number > len(case) - stop:
            continue
        for at in range(stop, len(case)):
            for size in range(1, min(MAX_ITEM, len(case) - at) + 1):
                yield case[:start] + b"%d" % (number - 1) + case[stop:at] + case[at + size :]


def _shorter_by_binary(case: bytes) -> Iterator[bytes]:
    for start in range(len(case) if len(case) <= BINARY_UP_TO else 0):
        for width, order in FIELDS:
            stop = start + width
            number = int.from_bytes(case[start:stop], order)
            if not 0 < number <= len(case) - stop:
                continue
            for less in _halving(number):
                field = case[:start] + (number - less).to_bytes(width, order)
                yield field + case[stop:-less]
                yield field + case[stop + less :]
