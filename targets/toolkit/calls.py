"""The record of one call into the user's code. A search records none, so that it pays nothing."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import functools
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.toolkit.oracles import shown

MOST_CALLS: Final = 20
"""The number of latest calls that a recording keeps."""
BRIEF_VALUE: Final = 80
_ADDRESS: Final = re.compile(r" at 0x[0-9a-f]+")


class Ending(enum.StrEnum):
    """The ways in which a call ends."""

    RESULT = "returns"
    REJECTION = "rejects it with"
    EXCEPTION = "raises"


@dataclasses.dataclass(frozen=True, slots=True)
class Call:
    """An operation with its arguments, and its result, rejection or exception.

    >>> print(Call("set", ("a", 1), {"ttl": 5}, time_s=2.0, value=True))
    at 2 s: set('a', 1, ttl=5) returns True
    """

    operation: str
    arguments: tuple[object, ...]
    keywords: Mapping[str, object]
    time_s: float | None = None
    """The virtual seconds since the test case began, if the code runs in virtual time."""
    ending: Ending = Ending.RESULT
    value: object = None
    """The result or the exception."""
    function: object = dataclasses.field(default=None, compare=False)
    is_awaited: bool = False

    @classmethod
    def of(cls, function: Any, arguments: Sequence[object], time_s: float | None) -> Call:
        """Return the record of a call that is about to begin."""
        keywords: dict[str, object] = {}
        while isinstance(function, functools.partial):
            arguments = (*function.args, *arguments)
            keywords = function.keywords | keywords
            function = function.func
        name = getattr(function, "__name__", type(function).__name__)
        return cls(name, tuple(map(_snapshot, arguments)), keywords, time_s, function=function)

    def ended(self, ending: Ending, value: object, *, is_awaited: bool = False) -> Call:
        """Return the record with the outcome of the call."""
        return dataclasses.replace(
            self, ending=ending, value=_snapshot(value), is_awaited=is_awaited
        )

    def __str__(self) -> str:
        """Return the call and its outcome on one line, which is the same in every process."""
        return self._text(shown)

    def brief(self) -> str:
        """Return that line with each long value cut."""
        return self._text(_cut)

    def without_outcome(self, show: Callable[[object], str] = shown) -> str:
        """Return the operation with its arguments."""
        words = [show(argument) for argument in self.arguments]
        words += (f"{name}={show(value)}" for name, value in self.keywords.items())
        return without_addresses(f"{self.operation}({', '.join(words)})")

    def _text(self, show: Callable[[object], str]) -> str:
        text = f"{self.without_outcome(show)} {self.ending} {show(self.value)}"
        if self.time_s is not None:
            text = f"at {self.time_s:g} s: {text}"
        return without_addresses(text)


def _cut(value: object) -> str:
    text = shown(value)
    return text if len(text) <= BRIEF_VALUE else f"{text[:BRIEF_VALUE]}…"


def without_addresses(text: str) -> str:
    """Return a text without the addresses in the default `repr` of objects."""
    return _ADDRESS.sub("", text)


def _snapshot(value: Any) -> object:
    """Copy a container that the code may change later. Its `repr` would run the user's code."""
    if type(value) in (bytearray, list, dict, set):
        return value.copy()
    return value


recordings: Final[list[collections.deque[Call]]] = []
"""The open recordings of this process. The last one receives the calls."""


@contextlib.contextmanager
def recording(most: int = MOST_CALLS) -> Iterator[collections.deque[Call]]:
    """Yield a queue that receives the latest calls within this context."""
    recordings.append(collections.deque(maxlen=most))
    try:
        yield recordings[-1]
    finally:
        recordings.pop()


listeners: Final[list[Callable[[Call], object]]] = []
"""The functions that receive each call just before it begins."""


@contextlib.contextmanager
def announcing(listener: Callable[[Call], object]) -> Iterator[None]:
    """Pass each call to a listener within this context, before the call begins."""
    listeners.append(listener)
    try:
        yield
    finally:
        listeners.remove(listener)


class FatalCall(BaseException):
    """A call is not made, because it has ended another process or has never returned there.

    It is no Exception, so that the search for a shape does not catch it.
    """

    def __init__(
        self, call: Call, failure: object, cause: str, *, is_hang: bool, is_first: bool
    ) -> None:
        super().__init__(cause)
        self.error = ProcessEndedError(failure, cause)
        self.is_hang = is_hang
        self.is_first = is_first
        """Whether the code has not answered any call before."""
        earlier = recordings[-1] if recordings else ()
        self.calls = [*earlier, call.ended(Ending.EXCEPTION, self.error)]
        """The recorded calls up to this one."""


class ProcessEndedError(Exception):
    """The stand-in for the end of another process. `failure` is the harness's record of that."""

    def __init__(self, failure: object, cause: str) -> None:
        super().__init__(cause)
        self.failure = failure
