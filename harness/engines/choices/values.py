"""Values changed one by one: numbers, texts and bytes, with the words that the code knows."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, Literal

from fuzzfarm.harness.engines.choices.feedback import Operands
from fuzzfarm.harness.engines.choices.internals import ChoiceNode
from fuzzfarm.harness.engines.choices.trees import Value

_WIDTHS: Final = (1, 2, 4, 8)
"""Bytes of numbers in binary formats."""
_ORDERS: Final[tuple[Literal["big", "little"], ...]] = ("big", "little")
_SMALL: Final = 0.3
"""How often a new byte is a small number, as kinds and lengths are."""
_NUMBERS: Final = ("0", "1", "2", "10", "99", "100", "255", "256", "1000", "65536")
"""Texts that are numbers, beside the words of the code."""
_NUMBER: Final = 0.25
"""How often one of them is taken."""
_DIGITS: Final = "0123456789"
_LETTER: Final = 0.3
"""How often a new item of a text is a letter of the code's words, or a digit."""
_ANEW: Final = 0.25
"""How often a value is drawn again; a text a third of that."""
_KNOWN: Final = 0.25
"""How often it becomes, or a text takes in, what it was compared with or a word of the code."""
_LONGEST: Final = 7000
"""Items that a text becomes longer by at most: Hypothesis gives up test cases beyond 8 KiB."""
_COMMON: Final = 256
"""Characters of an alphabet that are likelier than the others."""


class Values:
    """`words` are strings and numbers that the code under test knows."""

    def __init__(self, rng: random.Random, words: Sequence[Value]) -> None:
        self._rng = rng
        self._words: dict[type, list[Value]] = {}
        for word in words:
            self._words.setdefault(type(word), []).append(word)
        known: Any = self._words
        self._letters = sorted({*_DIGITS, *"".join(known.get(str, ()))})
        self._bytes = sorted({*_DIGITS.encode(), *b"".join(known.get(bytes, ()))})

    def changed(self, node: ChoiceNode, value: Value, operands: Sequence[Operands]) -> Value | None:
        """Another value for this choice; None: to be drawn anew."""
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
            place = gap(len(value), rng)
            inserted: Any = rng.choice(known)
            longer: Value = value[:place] + inserted + value[place:]
            return longer
        constraints: Any = node.constraints
        match value:
            case int():
                return _integer(value, constraints, rng)
            case float():
                return _float(value, rng)
            case str():
                alphabet = constraints["intervals"]
                items = [*value]
                return "".join(_sequence(items, lambda: self._letter(alphabet), rng))
            case _:
                return bytes(_sequence([*value], self._byte, rng))

    def with_words(self, text: Any) -> Any:
        """A text with words of the code, and numbers, in one place of it."""
        rng = self._rng
        numbers: Any = _NUMBERS if isinstance(text, str) else [one.encode() for one in _NUMBERS]
        words: Any = self._words.get(type(text)) or numbers
        place = gap(len(text), rng)
        count = 1 + int(rng.expovariate(1.0))
        some = [rng.choice(numbers if rng.random() < _NUMBER else words) for _ in range(count)]
        return text[:place] + text[:0].join(some) + text[place:]

    def _known(self, operands: Sequence[Operands], kind: type) -> list[Value]:
        """Operands of an execution and words of the code, of one type."""
        found: list[Any] = [word for pair in operands for word in pair if type(word) is kind]
        words = self._words.get(kind, [])
        return found + self._rng.sample(words, min(len(words), 8))

    def _letter(self, alphabet: Any) -> str:
        rng = self._rng
        if rng.random() < _LETTER or not len(alphabet):
            return str(rng.choice(self._letters))
        few = min(len(alphabet), _COMMON) if rng.random() < 0.8 else len(alphabet)
        return str(alphabet.char_in_shrink_order(rng.randrange(few)))

    def _byte(self) -> int:
        rng = self._rng
        if rng.random() < _LETTER:
            return int(rng.choice(self._bytes))
        return rng.randrange(16 if rng.random() < _SMALL else 256)


def replaced(value: Value, old: Value, new: Value, rng: random.Random) -> list[Value]:
    """What `value` is with `new` in place of `old`, if that is the value or a part of it.

    Texts are compared encoded, too, and numbers as digits or bytes.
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
    if not part:  # nothing at all is compared where a text ends too early, or has a gap
        place = gap(len(whole), rng)
        return [whole[:place] + new + whole[place:]]
    return [whole.replace(part, new, 1)] if part in whole else []


def moved(value: Any, by: int) -> Any:
    """A number that is so much greater, or a text that is so much longer, by more of the same.

    None for a text that would be too long to be drawn.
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
    """`whole` with one number in place of another: as digits, or as bytes of either order."""
    if isinstance(whole, str):
        if str(old) in whole:
            yield whole.replace(str(old), str(new), 1)
        return
    if old < 0 or new < 0:
        return
    for size in _WIDTHS:
        if max(old, new) >> 8 * size:
            continue
        for order in _ORDERS[: min(size, 2)]:
            part = old.to_bytes(size, order)
            if part in whole:
                yield whole.replace(part, new.to_bytes(size, order), 1)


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
    """Where something goes in: at the begin, at the end or anywhere."""
    return rng.choice((0, length, length, rng.randrange(length + 1)))


def _sequence(items: list[Any], some: Callable[[], Any], rng: random.Random) -> list[Any]:
    """Items with one more, less or another, or with a part twice."""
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
