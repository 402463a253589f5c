"""The one definition of "the same failure", for the search for a smaller case."""

from __future__ import annotations

import traceback
from collections.abc import Callable

from fuzzfarm.targets.toolkit.oracles import Violation


def error_of(run: Callable[..., object], *arguments: object) -> Exception | None:
    """Return the exception that a call raises, or None."""
    try:
        run(*arguments)
    except Exception as error:  # any error of the subject is an outcome
        return error
    return None


def can_repeat(error: BaseException) -> bool:
    """Return whether a failure may be provoked again, unlike a hang or a lack of memory."""
    return isinstance(error, Exception) and not isinstance(error, MemoryError)


def is_cheap(error: BaseException) -> bool:
    """Return whether a failure can be repeated many times in a moment."""
    return can_repeat(error) and not isinstance(error, RecursionError)


def is_same(error: BaseException | None, other: BaseException) -> bool:
    """Return whether two errors have one crash key, or one type and one line."""
    return error is not None and _identity(error) == _identity(other)


def _identity(error: BaseException) -> object:
    if isinstance(error, Violation):
        return error.oracle
    if isinstance(error, RecursionError):  # the stack may run out at any line
        return RecursionError
    frames = [(frame.f_code, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    return type(error), frames[-1:]
