"""Formats a test case as Hypothesis decorators that a user can paste above the test."""

from __future__ import annotations

import ast
import contextlib
import functools
import inspect
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from hypothesis import __version__
from hypothesis import strategies as st

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    encode_failure,
    nicerepr,
    parts_of,
    prints_arguments,
)

LONGEST: Final = 2000
"""The maximum length in characters of the arguments of an `@example` line."""


def reproduce_failure(choices: Sequence[Any]) -> str:
    """Return the decorator that replays exactly these choices with this version of Hypothesis."""
    return f"@reproduce_failure({__version__!r}, {encode_failure(choices)!r})"


@contextlib.contextmanager
def examples(state: Any, emit: Callable[[object], None]) -> Iterator[None]:
    """Within this context, pass each test case's `@example` line to the callback before the test
    runs.

    No line is produced if values are drawn inside the test, or if their `repr` is not Python code.
    """
    given = parts_of(state).strategies
    test = state.test
    interactive = any(_is_interactive(strategy) for strategy in given.values())

    @functools.wraps(test)
    def telling(*arguments: Any, **named: Any) -> Any:
        if not interactive:
            bound = inspect.signature(test).bind(*arguments, **named).arguments
            shown = ", ".join(f"{name}={nicerepr(bound[name])}" for name in given if name in bound)
            if shown and len(shown) <= LONGEST and _is_python(f"example({shown})"):
                emit(f"@example({shown})")
        return test(*arguments, **named)

    if not prints_arguments(state):
        yield
        return
    state.test = telling
    try:
        yield
    finally:
        state.test = test


def _is_interactive(strategy: Any) -> bool:
    return bool(strategy == st.data())


def _is_python(text: str) -> bool:
    try:
        ast.parse(text)
    except (SyntaxError, ValueError):  # ValueError: a NUL, or a lone surrogate
        return False
    return True
