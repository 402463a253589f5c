"""The writing side of the shared memory, which a Python server uses in place of the C runtime.

Threads and forked processes write without locks, since a lost update only looks like an unstable
edge.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from fuzzfarm.targets.toolkit.servers.coverage import shared_memory as layout

OPERAND_BYTES: Final = 31
_PER_SITE: Final = 128
"""The number of pairs that one comparison may log, so that a loop cannot fill the log."""
_MORE: Final = (*range(1, 256), 255)
_TEXTS: Final = (str, bytes, bytearray)
_NUMBERS: Final = ("int", "float", "Decimal")


class Channel:
    """The segment with the given ID. Creating it may raise OSError."""

    def __init__(self, segment: int) -> None:
        view = self._view = layout.SharedMemory(segment).view
        self._counters = view[layout.PYTHON_COUNTERS :][: layout.PYTHON_EDGES]
        self._sites = view[layout.SITES : layout.PAIRS]
        self._pairs = view[layout.PAIRS : layout.ENTRIES]
        self._count = view[layout.ENTRY_COUNT : layout.SITES].cast("Q")
        self._word_bytes = view[layout.WORD_BYTES : layout.PYTHON_COUNTERS].cast("Q")

    def announce(self) -> None:
        """Record that the server is a Python program, whose counters are to be read."""
        self._view[layout.IS_PYTHON] = 1

    @property
    def is_ready(self) -> bool:
        """Whether the server has finished its start, so that its work is that of an input."""
        return bool(self._view[layout.IS_READY])

    def set_instrumenting(self, is_instrumenting: bool) -> None:
        """Record whether the server is instrumenting a function, which is no sign of a hang."""
        self._view[layout.IS_INSTRUMENTING] = is_instrumenting

    def took(self, branch: int) -> None:
        """Count a branch."""
        counters, edge = self._counters, branch % layout.PYTHON_EDGES
        counters[edge] = _MORE[counters[edge]]

    def compared(self, site: int, left: Any, right: Any) -> None:
        """Log the operands of a comparison, if they are different strings or numbers."""
        site %= len(self._sites)
        if self._sites[site] >= _PER_SITE or (pair := _encoded(left, right)) is None:
            return
        mark, index = hash(pair) % len(self._pairs), self._count[0]
        if not self._pairs[mark] and index < layout.MAX_ENTRIES:
            self._pairs[mark], self._count[0] = 1, index + 1
            self._sites[site] = _MORE[self._sites[site]]
            layout.ENTRY.pack_into(self._view, layout.ENTRIES + index * layout.ENTRY.size, *pair)

    def add_words(self, words: Iterable[bytes]) -> None:
        """Append the words that the segment lacks, as long as there is room."""
        known = set(layout.words_in(self._view))
        data = b"".join(bytes([len(it)]) + it for it in words if it not in known and len(it) < 256)
        used = self._word_bytes[0]
        if used + len(data) <= layout.MAX_WORD_BYTES:
            self._view[layout.WORDS + used : layout.WORDS + used + len(data)] = data
            self._word_bytes[0] = used + len(data)


def _encoded(left: Any, right: Any) -> tuple[bytes, bytes] | None:
    r"""Return two operands as the C runtime logs them. Fractions are written as text.

    >>> _encoded(1, 256), _encoded("é", "b"), _encoded(1.5, 2), _encoded("a", "a"), _encoded(1, "")
    ((b'\x01\x00', b'\x00\x01'), (b'\xc3\xa9', b'b'), (b'1.5', b'2'), None, None)
    """
    one, other = type(left), type(right)
    if one is int and other is int:
        left, right = left % (1 << 64), right % (1 << 64)
        size = next(it for it in (1, 2, 4, 8) if not (left | right) >> 8 * it)
        pair = left.to_bytes(size, "little"), right.to_bytes(size, "little")
    elif issubclass(one, _TEXTS) and issubclass(other, _TEXTS):
        pair = _bytes(left), _bytes(right)
    elif one.__name__ in _NUMBERS and other.__name__ in _NUMBERS:
        try:
            pair = _bytes(str(left)), _bytes(str(right))
        except ValueError:  # an integer with thousands of digits
            return None
    else:
        return None
    return None if pair[0] == pair[1] else pair


def _bytes(text: Any) -> bytes:
    """Return the start of a string without calling a method that a subclass may override."""
    if issubclass(type(text), str):
        start = str.__getitem__(text, slice(OPERAND_BYTES))
        return str.encode(start, "utf-8", "replace")[:OPERAND_BYTES]
    return bytes(memoryview(text)[:OPERAND_BYTES])
