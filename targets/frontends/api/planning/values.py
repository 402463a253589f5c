"""Changes single values of a request: to edge cases, to words, and to what the server expected."""

from __future__ import annotations

import contextlib
import datetime
import random
import re
import string
from collections.abc import Iterable, Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.api.slots import ABSENT
from fuzzfarm.targets.toolkit import vocabulary

_NUMBER: Final = re.compile(r"-?\d{1,30}(\.\d{1,10})?")
_DATE: Final = re.compile(r"(\d{4}-\d\d-\d\d)(.*)", re.DOTALL)
_INTEGERS: Final = (0, -1, 1, 2, 100, 10**4, 10**6, 2**31, 2**63, -(10**20))
_FRACTIONS: Final = (0, -1, 0.001, 0.5, 100, 1e9, 1e308)
_TEXTS: Final = ("", " ", "a", "0", "é", "\0", "a b", "a,b", "A" * 300, "\ud800", "名")
_MARKS: Final = (*"'\"%{}()[*\\/,.:;-_=+@#$ \n\t", "%s", "{0}", "..", "😀", "ß")
_DAYS: Final = ("0001-01-01", "9999-12-31", "2000-01-01", "2040-02-29", "2040-01-31", "2040-12-31")
_MOST_PAIRS: Final = 400


def edge_cases(value: Any) -> list[Any]:
    """Return the values that code most often forgets, in place of this one."""
    if type(value) is bool:
        return [not value]
    if (number := _number(value)) is not None:
        others = _INTEGERS if type(number) is int else _FRACTIONS
        return [str(it) if type(value) is str else it for it in others]
    if type(value) is list:
        return [[], value + value[:1], value[::-1], value * 10]
    if type(value) is not str:
        return [{}] if type(value) is dict else [0, "a"]
    if date := _DATE.fullmatch(value):
        zones = (value[:19], f"{value[:19]}+14:00") if date[2] else ()
        return [*(day + date[2] for day in _DAYS), *zones]
    return [*_TEXTS, value.upper(), *(f"{value[:3]}{it}{value[3:]}" for it in "'{%(")]


def mutated(rng: random.Random, value: Any, others: list[Any]) -> Any:
    """Return another value. `others` are the values of the sequence and of its responses."""
    chance, number = rng.random(), _number(value)
    if chance < 0.06:
        return rng.choice((None, None, ABSENT, ABSENT, [value], {}, "a", 1.5, True))
    if chance < 0.3:
        return rng.choice(edge_cases(value))
    alike = [it for it in others if it != value and _kind(it) == _kind(value)]
    if chance < 0.5 and alike:
        other = rng.choice(alike)
        return other + rng.choice((0, 0, 1, -1)) if type(other) is int else other
    if number is not None:
        near = (number + 1, number - 1, number * 2, -number, number * 10, rng.randrange(200))
        return str(rng.choice(near)) if type(value) is str else rng.choice(near)
    if type(value) is not str:
        return rng.choice(edge_cases(value))
    if date := _DATE.fullmatch(value):
        with contextlib.suppress(ValueError, OverflowError):
            days = rng.choice((1, 2, 7, 14, 30, 90, 365, 8000)) * rng.choice((1, -1))
            return f"{datetime.date.fromisoformat(date[1]) + datetime.timedelta(days)}{date[2]}"
    return _text(rng, value)


def _text(rng: random.Random, value: str) -> str:
    words = vocabulary.words()
    part = rng.choice(_MARKS) if rng.random() < 0.5 else str(rng.choice(_INTEGERS))
    if words and rng.random() < 0.5:
        part = rng.choice(words).decode(errors="replace")
    at = rng.choice((0, len(value), rng.randint(0, len(value))))
    inserted = value[:at] + part + value[at:]
    return rng.choice((part, inserted, inserted, value[:at] + part, value[:at], value * 2))


def renewed(rng: random.Random, value: Any) -> Any:
    """Return a value of the same shape that is probably unused, or else the value itself.

    >>> renewed(random.Random(1), "AB-12@example.com")
    'ES-14@example.com'
    """
    if type(value) is int:
        return rng.randrange(1, 1000 if value < 100 else 10 * value)
    if type(value) is not str or _DATE.fullmatch(value):
        return value
    is_hexadecimal = re.fullmatch(r"[0-9a-f-]{16,}", value)
    letters = "abcdef" if is_hexadecimal else string.ascii_lowercase
    classes = (letters, string.ascii_uppercase, string.digits)
    start, own, end = re.split(r"^((?:\w+://)?)([^@]*)", value, maxsplit=1)[1:]
    new = (rng.choice(next((it for it in classes if char in it), char)) for char in own)
    return f"{start}{''.join(new)}{end}"


def expected(pairs: Iterable[tuple[Any, Any]]) -> dict[str, list[str]]:
    """Return, for the text of each compared value, the texts that it was compared with."""
    found: dict[str, dict[str, None]] = {}
    for one, other in [*dict.fromkeys(it for pair in pairs for it in _texts(pair))][:_MOST_PAIRS]:
        if one != other:
            found.setdefault(one, {})[other] = found.setdefault(other, {})[one] = None
    return {text: [*others] for text, others in found.items()}


def replacements(value: Any, compared: dict[str, list[str]]) -> Iterator[Any]:
    """Yield the values that would change the result of a comparison with this one, or a part."""
    if (number := _number(value)) is not None:
        for other in map(_number, compared.get(str(value), ())):
            for new in () if other is None else (other, other + (1 if other > number else -1)):
                yield str(new) if type(value) is str else new
    if type(value) is str:
        for text, others in compared.items():
            is_whole = text in (value, value.lower(), value.upper()) and _number(text) is None
            if is_whole or (len(text) > 1 and text in value and not text.isdigit()):
                yield from (it if is_whole else value.replace(text, it, 1) for it in others)
    if type(value) in (str, list) and len(value) > 0:
        for size in map(_number, compared.get(str(len(value)), ())):
            if size is not None and 0 < size <= 300:
                yield (value * (int(size) + 1))[: int(size) + (size > len(value))]


def _texts(pair: tuple[Any, Any]) -> Iterator[tuple[str, str]]:
    """Yield the readings of two operands. A server reports integers as little-endian bytes."""
    one, other = pair
    if type(one) is not bytes:
        if all(type(it) is not int or abs(it) < 1 << 128 for it in pair):
            yield str(one), str(other)
        return
    if len(one) == len(other) and len(one) in (1, 2, 4, 8):
        left, right = (int.from_bytes(it, "little", signed=len(it) == 8) for it in pair)
        yield str(left), str(right)
    with contextlib.suppress(UnicodeDecodeError):
        yield one.decode(), other.decode()


def _number(value: Any) -> float | None:
    if type(value) is str and (found := _NUMBER.fullmatch(value)):
        return float(value) if found[1] else int(value)
    return value if type(value) in (int, float) else None


def _kind(value: Any) -> object:
    return "date" if type(value) is str and _DATE.fullmatch(value) else type(value)
