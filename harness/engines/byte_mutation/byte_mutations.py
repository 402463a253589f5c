"""Byte-level mutations like libFuzzer's, for where atheris is not available."""

from __future__ import annotations

import random
import re
from collections.abc import Callable, Sequence
from typing import Any, Final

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
        self._ways: tuple[Callable[[bytes], bytes], ...] = (
            self._erase,
            self._insert_byte,
            self._insert_run,
            self._change_byte,
            self._flip_bit,
            self._shuffle,
            self._change_digits,
            self._change_integer,
            self._copy_part,
            self._cross_over,
            self._add_word,
        )

    def __call__(self, data: bytes, max_size: int) -> bytes:
        """Return a changed input of at most `max_size` bytes."""
        ways = self._ways
        for _ in range(20 if data else 0):
            made = ways[int(self._random() * len(ways))](data)[:max_size]
            if made and made != data:
                return made
        return self._byte()[:max_size]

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
