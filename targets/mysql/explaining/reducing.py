"""The greedy search with which every kind of finding shrinks its arguments."""

from __future__ import annotations

import traceback
from collections.abc import Callable, Iterable, Iterator
from typing import Final, TypeVar

from fuzzfarm.targets.toolkit.oracles import Violation

MOST_ATTEMPTS: Final = 200
T = TypeVar("T")
Text = TypeVar("Text", str, bytes)


def reduced(
    start: T,
    simpler: Callable[[T], Iterable[T]],
    fails: Callable[[T], bool],
    cost: Callable[[T], int] = lambda _: 1,
) -> T:
    """Take the first simpler case that fails, until there is none or the attempts are used up."""
    current = start
    seen = [start]
    left = MOST_ATTEMPTS
    while True:
        for candidate in simpler(current):
            if candidate in seen:
                continue
            left -= cost(candidate)
            if left < 0:
                return current
            seen.append(candidate)
            if fails(candidate):
                current = candidate
                break
        else:
            return current


def shorter(text: Text) -> Iterator[Text]:
    """Yield a text without each half, each quarter, and so on down to each character."""
    size = len(text)
    while size := size // 2:
        for start in range(0, len(text), size):
            yield text[:start] + text[start + size :]


def error_of(run: Callable[..., object], *arguments: object) -> Exception | None:
    """Return the exception of a call, or None."""
    try:
        run(*arguments)
    except Exception as error:  # the subject may raise anything
        return error
    return None


def is_alike(error: BaseException | None, other: BaseException) -> bool:
    """Return whether two errors break one rule, or have one class and come from one line."""
    if isinstance(error, Violation) and isinstance(other, Violation):
        if error.rule != other.rule:
            return False
        return other.__cause__ is None or is_alike(error.__cause__, other.__cause__)
    return error is not None and type(error) is type(other) and _place(error) == _place(other)


def _place(error: BaseException) -> object:
    if isinstance(error, RecursionError):  # the stack may run out at any line
        return None
    return [(frame.f_code, line) for frame, line in traceback.walk_tb(error.__traceback__)][-1:]


def summary_of(error: BaseException) -> str:
    """Return the summary of a violation without the name of its check, and nothing otherwise."""
    if not isinstance(error, Violation):
        return ""
    return error.summary.split(": ", 1)[-1]
