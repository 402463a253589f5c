"""The sources of the decisions from which a grammar builds an input.

A grammar is a function `build(draw) -> bytes`, and `draw` has one of three sources. A
`random.Random` is fast enough for a mutator. Hypothesis generates the same inputs from choices that
it can shrink. `FromBytes` decodes the decisions from the bytes of a fuzzer's input.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Literal, Protocol, TypeVar

if TYPE_CHECKING:  # pragma: no cover - Hypothesis takes long to import
    from hypothesis.strategies import SearchStrategy

T = TypeVar("T")


class Draw(Protocol):
    """The source of the random decisions that a grammar's `build` function makes.

    Put the simplest alternative first, because Hypothesis shrinks towards small numbers and early
    items.
    """

    def integer(self, low: int, high: int) -> int:
        """Return an integer from `low` to `high`, inclusive."""

    def chance(self, probability: float) -> bool:
        """Return True with about this probability. Shrinking prefers False."""

    def choice(self, items: Sequence[T]) -> T:
        """Return one of `items`, which must not be empty."""

    def binary(self, low: int, high: int) -> bytes:
        """Return arbitrary bytes with a length from `low` to `high`, inclusive."""


class _FromRandom:
    __slots__ = ("_rng",)

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng

    def integer(self, low: int, high: int) -> int:
        return (
            low + int(self._rng.random() * (high - low + 1))
            if high - low < 1 << 40
            else (self._rng.randint(low, high))
        )

    def chance(self, probability: float) -> bool:
        return self._rng.random() < probability

    def choice(self, items: Sequence[T]) -> T:
        return items[int(self._rng.random() * len(items))]

    def binary(self, low: int, high: int) -> bytes:
        return self._rng.randbytes(self.integer(low, high))


class _FromHypothesis:
    __slots__ = ("_draw", "_st")

    def __init__(self, draw: Callable[[Any], Any]) -> None:
        from hypothesis import strategies

        self._draw = draw
        self._st = strategies

    def integer(self, low: int, high: int) -> int:
        number: int = self._draw(self._st.integers(low, high))
        return number

    def chance(self, probability: float) -> bool:
        if probability <= 0.0 or probability >= 1.0:
            return probability >= 1.0
        steps = min(max(round(1 / min(probability, 1 - probability)), 2), 1000)
        drawn = self._draw(self._st.integers(0, steps - 1))
        return bool(drawn >= steps - round(probability * steps))

    def choice(self, items: Sequence[T]) -> T:
        chosen: T = items[self._draw(self._st.integers(0, len(items) - 1))]
        return chosen

    def binary(self, low: int, high: int) -> bytes:
        data: bytes = self._draw(self._st.binary(min_size=low, max_size=high))
        return data


class FromBytes:
    """A `Draw` that decodes its decisions from consecutive bytes of `data`.

    Every byte string is valid, and changing a byte changes one decision. Bytes after the end of
    `data` count as zeros, which select the simplest alternatives.

    A subclass may define how many bytes a decision consumes. That number must never change later,
    because stored inputs would then decode to different decisions.
    """

    __slots__ = ("at", "data")
    order: Literal["little", "big"] = "big"

    def __init__(self, data: bytes = b"") -> None:
        self.data = data
        self.at = 0

    @property
    def left(self) -> int:
        """The number of unread bytes. At 0, every further decision is the simplest one."""
        return max(0, len(self.data) - self.at)

    def take(self, size: int) -> bytes:
        """Consume and return the next `size` bytes, or fewer at the end of the data."""
        taken = self.data[self.at : self.at + size]
        self.at += size
        return taken

    def width(self, span: int) -> int:
        """Return the number of bytes that a choice among `span` values consumes."""
        return ((span - 1).bit_length() + 7) // 8

    def integer(self, low: int, high: int) -> int:
        """Return an integer from `low` to `high`, inclusive."""
        span = high - low + 1
        size = self.width(span)
        return low + int.from_bytes(self.take(size).ljust(size, b"\0"), self.order) % span

    def chance(self, probability: float) -> bool:
        """Consume one byte, and return whether it is in the top `probability` of byte values."""
        return int.from_bytes(self.take(1)) >= 256 - round(probability * 256)

    def choice(self, items: Sequence[T]) -> T:
        """Return one of `items`. Zero bytes select the first item."""
        return items[self.integer(0, len(items) - 1)]

    def binary(self, low: int, high: int) -> bytes:
        """Decode a length from `low` to `high`, and return that many bytes, padded with zeros."""
        size = self.integer(low, high)
        return self.take(size).ljust(size, b"\0")


def from_random(rng: random.Random) -> Draw:
    """Return a `Draw` that takes its decisions from a pseudo-random generator."""
    return _FromRandom(rng)


def strategy(build: Callable[[Draw], bytes]) -> SearchStrategy[bytes]:
    """Return a Hypothesis strategy that generates its examples with `build`."""
    from hypothesis import strategies

    @strategies.composite
    def built(draw: Callable[[Any], Any]) -> bytes:
        return build(_FromHypothesis(draw))

    return built()


def some(draw: Draw, low: int, high: int) -> int:
    """Return a count from `low` to `high`, biased towards small values."""
    return draw.integer(low, max(low, min(high, draw.integer(low, high))))
