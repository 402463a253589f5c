"""The outcomes that a call can owe, as data. A violation carries one, and `kit.writing` writes it.

A target may derive its own kind from `Owed`, and translate that into one of these for a script.
"""

from __future__ import annotations

import dataclasses
from typing import ClassVar

from fuzzfarm.targets.toolkit.literals import SHORT, literal


@dataclasses.dataclass(frozen=True)
class Owed:
    """The outcome that a correct subject gives."""

    may_reject: bool = dataclasses.field(default=False, kw_only=True)
    """Whether a deliberate rejection is right too. An accidental exception never is."""
    wording: str = dataclasses.field(default="", kw_only=True)
    """The target's own phrase for the whole outcome, if the usual one does not suit it."""

    relates_calls: ClassVar[bool] = False
    """Whether it is about the results of two calls, neither of which is wrong by itself."""

    @property
    def words(self) -> str:
        """The outcome as a phrase, such as `no part of 'secret'`."""
        if self.wording:
            return self.wording
        if self.may_reject:
            return f"{self.answer()}, or a deliberate rejection"
        return self.answer()

    def answer(self) -> str:
        """Return the phrase for a right answer."""
        return "an answer"


@dataclasses.dataclass(frozen=True)
class Answers(Owed):
    """Any answer, instead of an accident, a hang or a lack of memory."""

    error: BaseException | None = None
    """The failure that has taken its place."""


@dataclasses.dataclass(frozen=True)
class Rejects(Owed):
    """A deliberate rejection."""

    def answer(self) -> str:
        """Return the phrase for the rejection."""
        return "a deliberate rejection"


@dataclasses.dataclass(frozen=True)
class Returns(Owed):
    """One of some values."""

    values: tuple[object, ...]

    def answer(self) -> str:
        """Return the values."""
        return " or ".join(map(in_words, self.values))


@dataclasses.dataclass(frozen=True)
class Avoids(Owed):
    """Any value but one."""

    value: object

    def answer(self) -> str:
        """Return the phrase that excludes the value."""
        return f"anything but {in_words(self.value)}"


@dataclasses.dataclass(frozen=True)
class Contains(Owed):
    """A text or a collection with a certain part."""

    part: object

    def answer(self) -> str:
        """Return the phrase that demands the part."""
        return f"a result with {in_words(self.part)}"


@dataclasses.dataclass(frozen=True)
class Omits(Owed):
    """A text or a collection without a certain part."""

    part: object

    def answer(self) -> str:
        """Return the phrase that excludes the part."""
        return f"no part of {in_words(self.part)}"


@dataclasses.dataclass(frozen=True)
class Between(Owed):
    """A number within two bounds, which are included."""

    least: float
    most: float

    def answer(self) -> str:
        """Return the bounds."""
        if self.least == self.most:
            return f"{self.most}"
        return f"{self.least} to {self.most}"


@dataclasses.dataclass(frozen=True)
class Same(Owed):
    """Equal results of the last two calls."""

    relates_calls = True

    def answer(self) -> str:
        """Return the phrase for both calls."""
        return "the same result for both calls"


@dataclasses.dataclass(frozen=True)
class Different(Owed):
    """Unequal results of the last two calls."""

    relates_calls = True

    def answer(self) -> str:
        """Return the phrase for both calls."""
        return "different results for both calls"


@dataclasses.dataclass(frozen=True)
class Holds(Owed):
    """Results that meet a condition which none of the other kinds can state."""

    condition: str
    """A Python expression with the names of the results."""


@dataclasses.dataclass(frozen=True)
class Linear(Owed):
    """Time that grows no faster than the variable `size` in the call, between two of its values."""

    small: int
    large: int

    def answer(self) -> str:
        """Return the phrase for the time."""
        return "time that grows linearly"


@dataclasses.dataclass(frozen=True)
class Quick(Owed):
    """An answer or a deliberate rejection within some CPU seconds."""

    seconds: float

    def answer(self) -> str:
        """Return the phrase for the time."""
        return "a quick answer"


@dataclasses.dataclass(frozen=True)
class SmallPeak(Owed):
    """A call that allocates less than some bytes at once."""

    most_bytes: int

    def answer(self) -> str:
        """Return the bound."""
        return f"a peak below {self.most_bytes:,} bytes"


@dataclasses.dataclass(frozen=True)
class Source:
    """A value that has no literal, as the expression that gives it."""

    code: str

    def __repr__(self) -> str:
        """Return the expression, so that it can stand among literals."""
        return self.code


def in_words(value: object) -> str:
    """Return a value for a phrase. The repetitions in a long text become multiplications."""
    if len(repr(value)) <= SHORT:
        return repr(value)
    return literal(value)
