"""Adds the values that `FuzzedDataProvider` returns to the notes of a replayed input."""

from __future__ import annotations

import functools
import itertools
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.toolkit import notes

MOST: Final = 60
"""The number of values that are shown for one input."""
_LARGE: Final[dict[object, str]] = {sys.maxsize: "sys.maxsize", 2**64 - 1: "ALL_REMAINING"}


def show_in_replays(atheris: Any) -> None:
    """Wrap the provider's methods once notes are recorded, so that fuzzing does not slow down."""
    provider = atheris.FuzzedDataProvider

    def wrap() -> None:
        calls = itertools.count(1)
        for name, method in [*vars(provider).items()]:
            if name.startswith(("Consume", "Pick")):
                setattr(provider, name, _noting(name, method, calls))

    notes.before_recording(wrap)


def _noting(
    name: str, method: Callable[..., object], calls: Iterator[int]
) -> Callable[..., object]:
    @functools.wraps(method)
    def noting(provider: object, *arguments: object, **keywords: object) -> object:
        value = method(provider, *arguments, **keywords)
        count = next(calls)
        if count <= MOST:
            numbers = (_LARGE.get(it, str(it)) for it in arguments if type(it) in (int, float))
            notes.note(f"{name}({', '.join(numbers)})", lambda: value)
        elif count == MOST + 1:
            notes.note("further values", "not shown")
        return value

    return noting
