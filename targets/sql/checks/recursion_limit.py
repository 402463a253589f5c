"""Lowers the recursion limit, so that unbounded recursion fails at a small nesting depth."""

from __future__ import annotations

import contextlib
import itertools
import sys
from collections.abc import Iterator


@contextlib.contextmanager
def little_room(frames: int) -> Iterator[None]:
    """Raise RecursionError for calls that go more than `frames` deep within the context.

    Recursive code often takes cubic time before it reaches the normal limit, which is too slow for
    fuzzing. `frames` must exceed the needs of the deepest input that the subject supports.
    """
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(min(limit, _depth() + frames))
    try:
        yield
    finally:
        sys.setrecursionlimit(limit)


def _depth() -> int:
    """Return the current depth of the call stack."""
    frame = sys._getframe()
    for depth in itertools.count(1):  # pragma: no branch - a stack has an end
        if frame.f_back is None:
            return depth
        frame = frame.f_back
    raise AssertionError
