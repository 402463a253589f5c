"""Decisions of a grammar, whoever makes them: a pseudo-random generator, Hypothesis, or bytes.

A grammar is a function `build(draw) -> bytes`. From a `random.Random` it makes inputs at the speed
of a mutator; from Hypothesis it makes the same inputs as choices that shrink; from the bytes of an
input it makes what that input stands for.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Literal, Protocol, TypeVar

if TYPE_CHECKING:  # pragma: no cover - Hypothesis takes long to import
    from hypothesis.strategies import SearchStrategy

T = TypeVar("T")


class Draw(Protocol):
    """A source of decisions. Simple ones first: Hypothesis shrinks towards low and early."""

    def integer(self, low: int, high: int) -> int:
        """A whole number from `low` to `high`, both included."""

    def chance(self, probability: float) -> bool:
        """True with about this probability; False is simpler."""

    def choice(self, items: Sequence[T]) -> T:
        """One of `items`, which are not empty."""

    def binary(self, low: int, high: int) -> bytes:
        """Between `low` and `high` arbitrary bytes."""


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
    """A `Draw` that reads its decisions from `data`, one after the other.

    So every input means something, and a changed byte changes one decision; what is missing counts
    as zeros, which are the simplest. Inputs that users keep stand for the decisions that they were
    kept for: a subclass says how many bytes a decision takes, and never changes it.
    """

    __slots__ = ("at", "data")
    order: Literal["little", "big"] = "big"

    def __init__(self, data: bytes = b"") -> None:
        self.data = data
        self.at = 0

    @property
    def left(self) -> int:
        """Number of the bytes that were not read yet; 0: every further decision is the simplest."""
        return max(0, len(self.data) - self.at)

    def take(self, size: int) -> bytes:
        """The next `size` bytes, fewer at the end."""
        taken = self.data[self.at : self.at + size]
        self.at += size
        return taken

    def width(self, span: int) -> int:
        """Number of bytes that say which of `span` numbers is meant."""
        return ((span - 1).bit_length() + 7) // 8

    def integer(self, low: int, high: int) -> int:
        """A whole number from `low` to `high`, both included."""
        span = high - low + 1
        size = self.width(span)
        return low + int.from_bytes(self.take(size).ljust(size, b"\0"), self.order) % span

    def chance(self, probability: float) -> bool:
        """True for about that share of the values of one byte, the high ones."""
        return int.from_bytes(self.take(1)) >= 256 - round(probability * 256)

    def choice(self, items: Sequence[T]) -> T:
        """One of `items`; the first for zero."""
        return items[self.integer(0, len(items) - 1)]

    def binary(self, low: int, high: int) -> bytes:
        """Between `low` and `high` bytes as they come, filled up with zeros."""
        size = self.integer(low, high)
        return self.take(size).ljust(size, b"\0")


def from_random(rng: random.Random) -> Draw:
    """Decisions by a pseudo-random generator."""
    return _FromRandom(rng)


def strategy(build: Callable[[Draw], bytes]) -> SearchStrategy[bytes]:
    """A Hypothesis strategy whose examples are what `build` makes."""
    from hypothesis import strategies

    @strategies.composite
    def built(draw: Callable[[Any], Any]) -> bytes:
        return build(_FromHypothesis(draw))

    return built()


def some(draw: Draw, low: int, high: int) -> int:
    """A count from `low` to `high`, small ones more often."""
    return draw.integer(low, max(low, min(high, draw.integer(low, high))))
