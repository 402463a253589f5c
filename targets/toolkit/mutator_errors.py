"""Keeps an error in one of fuzzfarm's own mutators from ending the user's job."""

from __future__ import annotations

import pathlib
import random
import traceback
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, TypeVar

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks

if TYPE_CHECKING:
    from fuzzfarm.targets.toolkit.grammar import Mutate

T = TypeVar("T")
WARNING: Final = "of the inputs could not be made because of a bug in fuzzfarm"
"""The words that follow the count in a job's note."""


def is_ours(reference: str) -> bool:
    """Return whether a mutator or a tokenizer is part of a built-in target or format."""
    return reference.startswith("fuzzfarm.targets.")


def forgive(error: Exception) -> None:
    """Count the input that an error has cost. Raise it again if the user's code is the cause."""
    if isinstance(error, FarmError):
        raise error
    *_, (frame, line) = traceback.walk_tb(error.__traceback__)
    file = "/".join(pathlib.Path(frame.f_code.co_filename).parts[-3:])
    remarks.remark(f"{WARNING} (please report {type(error).__name__} at {file}:{line})")


def or_parent(mutate: Callable[[], T], parent: T) -> T:
    """Return the result of a mutation, or its parent if it raises."""
    try:
        return mutate()
    except Exception as error:  # any bug of ours must cost only this input
        forgive(error)
        return parent


def forgiving(mutate: Mutate) -> Mutate:
    """Return a mutator that leaves an input as it is where the given one raises."""

    def attempt(data: bytes, max_size: int, rng: random.Random) -> bytes:
        return or_parent(lambda: mutate(data, max_size, rng), data)[:max_size]

    return attempt
