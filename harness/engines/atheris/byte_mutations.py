"""libFuzzer's byte-level mutations, for a worker without atheris."""

from __future__ import annotations

import random
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final

Replacement = tuple[bytes, bytes]
"""A part of an input that the subject compared, and the value that it was compared with."""

MAX_REPLACEMENTS: Final = 128
"""The maximum number of replacements that are kept for one input."""
_MAX_OPERANDS: Final = 1024
"""The maximum number of compared values that are kept as words for all inputs."""
_MAX_WORD: Final = 64
_SPECIAL: Final = b"!*'();:@&=+$,/?%#[]012Az-`~.\xff\x00"
_DIGITS: Final = re.compile(rb"[0-9]{1,18}")
_WIDTHS: Final = (1, 2, 4, 8)


class ByteMutator:
    """A source of random changes to inputs.

    `others` are the inputs for crossover. The caller may extend that list at any time.
    """

    def __init__(self, rng: random.Random, words: Sequence[bytes], others: Sequence[bytes]) -> None:
        self._rng = rng
        self._random = rng.random
        self._words = words
        self._others = others
        self._operands: list[bytes] = []
        self.replacements: Sequence[Replacement] = ()
        """The replacements for the input that is being mutated; see `learn`."""
        self._ways: tuple[Callable[[bytes], bytes], ...] = (
            *(self._erase, self._insert_byte, self._insert_run, self._change_byte, self._flip_bit),
            *(self._shuffle, self._change_digits, self._change_integer, self._copy_part),
            *(self._cross_over, self._add_word, self._add_operand, self._replace, self._replace),
        )

    def __call__(self, data: bytes, max_size: int) -> bytes:
        """Return a changed input of at most `max_size` bytes."""
        ways = self._ways
        for _ in range(20 if data else 0):
            made = ways[int(self._random() * len(ways))](data)[:max_size]
            if made and made != data:
                return made
        return self._byte()[:max_size]

    def learn(self, data: bytes, operands: Iterable[tuple[Any, Any]]) -> list[Replacement]:
        """Remember the values that an input made the subject compare.

        Return the replacements in that input which would make such values equal.
        """
        found: dict[Replacement, None] = {}
        words = dict.fromkeys(self._operands)
        for left, right in dict.fromkeys(operands):
            for one, other in _encodings(left, right):
                for there, wanted in ((one, other), (other, one)):
                    if there and there in data:
                        found[there, wanted] = None
                    elif 0 < len(there) <= _MAX_WORD and type(left) is not int:
                        words[there] = None
        self._operands = [*words][-_MAX_OPERANDS:]
        if len(found) > MAX_REPLACEMENTS:
            # A long match is rarely a coincidence.
            ordered = self._rng.sample([*found], len(found))
            return sorted(ordered, key=lambda pair: len(pair[0]) < 2)[:MAX_REPLACEMENTS]
        return [*found]

    def _below(self, limit: int) -> int:
        """Return a random number below the limit, several times faster than `randrange`."""
        return int(self._random() * limit)

    def _byte(self) -> bytes:
        if self._random() < 0.5:
            return bytes((self._below(256),))
        at = self._below(len(_SPECIAL))
        return _SPECIAL[at : at + 1]

    def _put(self, data: bytes, part: bytes) -> bytes:
        """Return the input with the part inserted, or written over its bytes."""
        if len(part) > len(data) or self._random() < 0.5:
            at = self._below(len(data) + 1)
            return data[:at] + part + data[at:]
        at = self._below(len(data) - len(part) + 1)
        return data[:at] + part + data[at + len(part) :]

    def _part(self, data: bytes) -> bytes:
        at = self._below(len(data))
        return data[at : at + 1 + self._below(len(data) - at)]

    def _erase(self, data: bytes) -> bytes:
        size = 1 + self._below(len(data) // 2)
        at = self._below(len(data) - size + 1)
        return data[:at] + data[at + size :]

    def _insert_byte(self, data: bytes) -> bytes:
        at = self._below(len(data) + 1)
        return data[:at] + self._byte() + data[at:]

    def _insert_run(self, data: bytes) -> bytes:
        at = self._below(len(data) + 1)
        return data[:at] + self._byte() * (3 + self._below(1 << self._below(8))) + data[at:]

    def _change_byte(self, data: bytes) -> bytes:
        at = self._below(len(data))
        return data[:at] + self._byte() + data[at + 1 :]

    def _flip_bit(self, data: bytes) -> bytes:
        at = self._below(len(data))
        return data[:at] + bytes((data[at] ^ 1 << self._below(8),)) + data[at + 1 :]

    def _shuffle(self, data: bytes) -> bytes:
        at = self._below(len(data))
        part = sorted(data[at : at + 2 + self._below(7)], key=lambda _: self._random())
        return data[:at] + bytes(part) + data[at + len(part) :]

    def _change_digits(self, data: bytes) -> bytes:
        found = _DIGITS.search(data, self._below(len(data)))
        if found is None:
            return data
        old = int(found[0])
        new = (old + 1, abs(old - 1), old // 2, old * 2, self._below(old * old + 2))[self._below(5)]
        return b"%b%d%b" % (data[: found.start()], new, data[found.end() :])

    def _change_integer(self, data: bytes) -> bytes:
        width = _WIDTHS[self._below(4)]
        if width > len(data):
            return data
        at = self._below(len(data) - width + 1)
        order: Any = "little" if self._random() < 0.5 else "big"
        if at < 64 and self._random() < 0.25:
            value = len(data)
        else:
            value = int.from_bytes(data[at : at + width], order) + self._below(21) - 10
            value = -value if self._random() < 0.25 else value
        return data[:at] + (value % (1 << 8 * width)).to_bytes(width, order) + data[at + width :]

    def _copy_part(self, data: bytes) -> bytes:
        return self._put(data, self._part(data))

    def _cross_over(self, data: bytes) -> bytes:
        if not self._others:
            return data
        other = self._others[self._below(len(self._others))]
        if self._random() < 0.3:
            return data[: self._below(len(data) + 1)] + other[self._below(len(other)) :]
        return self._put(data, self._part(other))

    def _add_word(self, data: bytes) -> bytes:
        words = self._words
        return self._put(data, words[self._below(len(words))]) if words else data

    def _add_operand(self, data: bytes) -> bytes:
        words = self._operands
        return self._put(data, words[self._below(len(words))]) if words else data

    def _replace(self, data: bytes) -> bytes:
        if not self.replacements:
            return data
        there, wanted = self.replacements[self._below(len(self.replacements))]
        at = data.find(there, self._below(len(data)))
        if at < 0 and (at := data.find(there)) < 0:
            return self._put(data, wanted)
        return data[:at] + wanted + data[at + len(there) :]


def _encodings(left: Any, right: Any) -> Iterator[Replacement]:
    """Yield the forms in which two compared values of the same type may occur in an input."""
    if type(left) is bytes:
        yield left, right
    elif type(left) is str:
        yield left.encode("utf-8", "surrogatepass"), right.encode("utf-8", "surrogatepass")
    elif type(left) is int and (bits := max(left.bit_length(), right.bit_length())) <= 64:
        yield b"%d" % left, b"%d" % right
        width = next(width for width in _WIDTHS if bits <= 8 * width)
        one, other = ((value % (1 << 8 * width)).to_bytes(width) for value in (left, right))
        yield one, other
        if width > 1:
            yield one[::-1], other[::-1]
