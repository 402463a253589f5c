"""The records with which a target describes how to try the features that are not declared.

Each target has one `Trials`, which `parts.py` finds.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from fuzzfarm.targets.toolkit import features

ONLY_INPUTS: Final = 1_000_000
"""The cost of a trial whose inputs are all its cases, which leaves it no mutations."""


@dataclasses.dataclass(frozen=True, slots=True)
class Trial:
    """One value of a feature, and the checks that can refute it."""

    key: str
    value: Any
    """The value in the settings. A list has one word, which is added to the declared ones."""
    checks: tuple[str, ...]
    inputs: Sequence[bytes] = ()
    """Inputs that test the feature, and that mutations make too rarely."""
    steps: tuple[str, ...] = ()
    """The rules of a machine that bear on the feature, if its other rules only take time."""
    cost: int = 1
    """The number of usual test cases that take as long as one of this trial."""

    @property
    def declaration(self) -> str:
        """The line of the settings."""
        return features.declaration(self.key, self.value)


@dataclasses.dataclass(frozen=True, slots=True)
class Trials:
    """The functions with which a target examines the user's subject, which each one takes first."""

    features: Callable[[Any], Iterable[Trial]]
    """Yields the trials. Each runs with those that have held, and a key keeps its first value.

    A limit must not lie below what the default demands, or `--save` would excuse a bug.
    """
    valid_inputs: Callable[[Any, Iterable[bytes]], Iterable[bytes]] = lambda _subject, _inputs: ()
    """Yields valid inputs within the declared limits, given some inputs of the target.

    Both versions of a change get them. A new rejection is a crash, and any other change is shown.
    """
    send: Callable[[Any, bytes], object] = lambda _subject, _data: None
    """Passes one valid input to the code, as a check would."""


def limit_of(rejects: Callable[[int], bool], least: int, most: int) -> int | None:
    """Return the largest size that the code accepts, or None if it has no limit in this range.

    >>> limit_of(lambda size: size > 100, 64, 4096), limit_of(lambda size: False, 64, 4096)
    (100, None)
    """
    try:
        if rejects(least) or not rejects(most):
            return None
        while most - least > 1:
            middle = (least + most) // 2
            if rejects(middle):
                most = middle
            else:
                least = middle
    except Exception:  # a crash is no limit, and the checks will find it
        return None
    return least
