"""Mutates single values (numbers, strings and bytes), using words from the code under test."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.byte_mutation.operand_forms import binary_forms
from fuzzfarm.harness.engines.choices.feedback import Operands
from fuzzfarm.harness.engines.choices.trees import Value

_SMALL: Final = 0.3
"""The probability that a new byte is a small number, as type tags and lengths usually are."""
_NUMBERS: Final = ("0", "1", "2", "10", "99", "100", "255", "256", "1000", "65536")
"""Numeric strings to insert in addition to the words from the code."""
_NUMBER: Final = 0.25
"""The probability of inserting one of `_NUMBERS` instead of a word."""
_DIGITS: Final = "0123456789"
_KNOWN_CHARACTER: Final = 0.3
"""The probability that a new character or byte is a digit or comes from the words of the code."""
_ANEW: Final = 0.25
"""The probability that a value is redrawn. For strings and bytes it is a third of this."""
_KNOWN: Final = 0.25
"""The probability that a comparison operand or a word from the code replaces a value or is inserted
into it.
"""
_LONGEST: Final = 7000
"""The most items by which a string may grow, because Hypothesis discards test cases over 8 KiB."""
_COMMON: Final = 256
"""The number of characters at the start of an alphabet that are drawn more often than the rest."""


class Values:
    """A mutator of single values. `words` are strings and numbers from the code under test."""

    def __init__(self, rng: random.Random, words: Sequence[Value]) -> None:
        self._rng = rng
        self._words: dict[type, list[Value]] = {}
        for word in words:
            self._words.setdefault(type(word), []).append(word)
        known: Any = self._words
        self._characters = sorted({*_DIGITS, *"".join(known.get(str, ()))})
        self._bytes = sorted({*_DIGITS.encode(), *b"".join(known.get(bytes, ()))})

    def changed(self, constraints: Any, value: Value, operands: Sequence[Operands]) -> Value | None:
        """Return a mutated value for this choice, or None if it should be redrawn."""
        rng = self._rng
        if isinstance(value, bool):
            return not value
        chance = rng.random()
        if chance < (_ANEW / 3 if isinstance(value, str | bytes) else _ANEW):
            return None
        known = self._known(operands, type(value)) if rng.random() < _KNOWN else []
        if known and (rng.random() < 0.5 or not isinstance(value, str | bytes)):
            return rng.choice(known)
        if known and isinstance(value, str | bytes):
            position = gap(len(value), rng)
            inserted: Any = rng.choice(known)
            longer: Value = value[:position] + inserted + value[position:]
            return longer
        match value:
            case int():
                return _integer(value, constraints, rng)
            case float():
                return _float(value, rng)
            case str():
                alphabet = constraints["intervals"]
                items = [*value]
                return "".join(_sequence(items, lambda: self._character(alphabet), rng))
            case _:
                return bytes(_sequence([*value], self._byte, rng))

    def with_words(self, text: Any) -> Any:
        """Return the text with a few words from the code, or numbers, inserted at one position."""
        rng = self._rng
        numbers: Any = _NUMBERS if isinstance(text, str) else [one.encode() for one in _NUMBERS]
        words: Any = self._words.get(type(text)) or numbers
        position = gap(len(text), rng)
        count = 1 + int(rng.expovariate(1.0))
        some = [rng.choice(numbers if rng.random() < _NUMBER else words) for _ in range(count)]
        return text[:position] + text[:0].join(some) + text[position:]

    def _known(self, operands: Sequence[Operands], kind: type) -> list[Value]:
        """Return the comparison operands and a sample of the code's words that have this type."""
        found: list[Any] = [word for pair in operands for word in pair if type(word) is kind]
        words = self._words.get(kind, [])
        return found + self._rng.sample(words, min(len(words), 8))

    def _character(self, alphabet: Any) -> str:
        rng = self._rng
        if rng.random() < _KNOWN_CHARACTER or not len(alphabet):
            return str(rng.choice(self._characters))
        few = min(len(alphabet), _COMMON) if rng.random() < 0.8 else len(alphabet)
        return str(alphabet.char_in_shrink_order(rng.randrange(few)))

    def _byte(self) -> int:
        rng = self._rng
        if rng.random() < _KNOWN_CHARACTER:
            return int(rng.choice(self._bytes))
        return rng.randrange(16 if rng.random() < _SMALL else 256)


def replaced(value: Value, old: Value, new: Value, rng: random.Random) -> list[Value]:
    """Return the variants of `value` in which `new` replaces `old`, as the whole value or as a
    part.

    Strings also match in UTF-8, and integers match as digits or as bytes.
    """
    if type(old) is int and type(new) is int and isinstance(value, str | bytes):
        return [*_rewritten(value, old, new)]
    if type(value) is str and isinstance(old, bytes) and isinstance(new, bytes):
        old, new = old.decode("utf-8", "replace"), new.decode("utf-8", "replace")
    elif type(value) is bytes and isinstance(old, str) and isinstance(new, str):
        old, new = old.encode("utf-8", "replace"), new.encode("utf-8", "replace")
    if type(value) is not type(old):
        return []
    if value == old:
        return [new]
    if not isinstance(value, str | bytes):
        return []
    part: Any = old
    whole: Any = value
    if not part:  # an empty operand means that the text ended too early or has a gap
        position = gap(len(whole), rng)
        return [whole[:position] + new + whole[position:]]
    return [whole.replace(part, new, 1)] if part in whole else []


def moved(value: Any, by: int) -> Any:
    """Add `by` to an integer, or change a string's length by `by`, repeating or truncating it.

    Return None if the string would be too long to be drawn.
    """
    if type(value) is int:
        return value + by
    if by > _LONGEST:
        return None
    if by < 0:
        return value[:by]
    more = value or (b"0" if isinstance(value, bytes) else "0")
    return value + (more * (by // len(more) + 1))[:by]


def _rewritten(whole: str | bytes, old: int, new: int) -> Iterator[str | bytes]:
    """Yield `whole` with one integer replaced by another, as digits or as bytes in either byte
    order.
    """
    if isinstance(whole, str):
        if str(old) in whole:
            yield whole.replace(str(old), str(new), 1)
        return
    if old < 0 or new < 0:
        return
    for part, other in binary_forms(old, new):
        if part in whole:
            yield whole.replace(part, other, 1)


def _integer(value: int, constraints: Any, rng: random.Random) -> int:
    least, most = constraints["min_value"], constraints["max_value"]
    match rng.randrange(6):
        case 0:
            value += rng.choice((-1, 1)) * rng.randrange(1, 17)
        case 1:
            value ^= 1 << rng.randrange(value.bit_length() + 1)
        case 2:
            value = -value
        case 3:
            value = rng.choice([bound for bound in (least, most) if bound is not None] or [0])
        case 4:
            value = 2 * value + rng.randrange(2)
        case _:
            value //= 2
    if least is not None:
        value = max(value, least)
    return value if most is None else min(value, most)


def _float(value: float, rng: random.Random) -> float:
    whole = float(round(value)) if math.isfinite(value) else 0.0
    return rng.choice((value + 1, value - 1, -value, 2 * value, value / 2, whole, 0.0))


def gap(length: int, rng: random.Random) -> int:
    """Return a random insertion position, favouring the start and the end."""
    return rng.choice((0, length, length, rng.randrange(length + 1)))


def _sequence(items: list[Any], some: Callable[[], Any], rng: random.Random) -> list[Any]:
    """Insert, delete or replace one item, or duplicate a slice, and return the list."""
    way = rng.randrange(4)
    if way == 0 or not items:
        items.insert(gap(len(items), rng), some())
    elif way == 1:
        del items[rng.randrange(len(items))]
    elif way == 2:
        items[rng.randrange(len(items))] = some()
    else:
        begin = rng.randrange(len(items))
        end = rng.randrange(begin, len(items)) + 1
        items[begin:begin] = items[begin:end]
    return items
