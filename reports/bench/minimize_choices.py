"""Minimizes choices with Hypothesis's own shrinker, for any strategy and any predicate.

A drawn value is a function of the choices that its strategy made. The shrinker works on those
choices, so every candidate is a value that the strategy can draw, and no format has to be known.
"""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Sequence
from typing import Any, Generic, TypeVar

from hypothesis.errors import Flaky
from hypothesis.strategies import SearchStrategy

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ChoiceT,
    ConjectureData,
    InterestingOrigin,
    choices_from_bytes,
    choices_to_bytes,
    drawing_context,
    sort_key,
)
from fuzzfarm.targets.support.libraries.hypothesis_internals.runs import run_shrinker

V = TypeVar("V")

Choices = tuple[ChoiceT, ...]
"""The booleans, integers, floats, strings and bytes that a strategy drew, in order."""

MAX_ROUNDS = 20
"""The most runs of the shrinker, which stops each run after 500 steps."""
# One origin is enough: the caller's predicate distinguishes bugs.
_ORIGIN = InterestingOrigin(AssertionError, None, None, (), ())


@dataclasses.dataclass(frozen=True, slots=True)
class SmallestDraw(Generic[V]):
    """The smallest known choices and their value. `finished` means that shrinking converged."""

    choices: Choices
    value: V
    tests: int
    finished: bool

    @property
    def data(self) -> bytes:
        """The serialized choices, which `minimize_choices` accepts as a seed."""
        return choices_to_bytes(self.choices)


class _Over(BaseException):
    """The time is up. This is not an `Exception`, so that no handler mistakes it for a failure."""


def minimize_choices(
    strategy: SearchStrategy[V],
    interesting: Callable[[V], bool],
    seed: Sequence[ChoiceT] | bytes,
    *,
    seconds: float = 60.0,
    rounds: int = MAX_ROUNDS,
) -> SmallestDraw[V]:
    """Return the smallest choices of `strategy` that the shrinker finds with an `interesting`
    value.

    `seed` holds the starting choices or their bytes. Raise ValueError if its value is not
    interesting. After `seconds`, or if `interesting` is flaky, return the best result so far. Given
    enough time, the result is deterministic.
    """
    choices = choices_from_bytes(seed) if isinstance(seed, bytes) else tuple(seed)
    if choices is None:
        raise ValueError("the bytes of the seed are not valid choices")
    search = _Search(strategy, interesting, time.monotonic() + seconds)
    search.run(choices)
    for _ in range(rounds - 1):
        if search.best is None or search.over or search.best.choices == choices:
            break
        choices = search.best.choices
        search.run(choices)
    if search.best is None:
        raise ValueError("the choices of the seed draw no interesting value")
    finished = not search.over and (rounds == 1 or search.best.choices == choices)
    return dataclasses.replace(search.best, tests=search.tests, finished=finished)


class _Search(Generic[V]):
    """Repeated runs of the shrinker, and their best result."""

    def __init__(
        self, strategy: SearchStrategy[V], interesting: Callable[[V], bool], end_s: float
    ) -> None:
        self._strategy = strategy
        self._interesting = interesting
        self._end_s = end_s
        self.best: SmallestDraw[V] | None = None
        self._last: SmallestDraw[V] | None = None
        self.tests = 0
        self.over = False

    def run(self, choices: Choices) -> None:
        """Shrink from `choices` until the shrinker stops or the time is up."""
        try:
            run_shrinker(self._execute, choices)
        except (_Over, Flaky):  # the runner may report the timeout as flakiness
            self.over = True

    def _execute(self, data: ConjectureData) -> None:
        if time.monotonic() >= self._end_s and self.best is not None:
            raise _Over
        self.tests += 1
        with drawing_context(data, self._interesting):
            value = data.draw(self._strategy)
            if self._interesting(value):
                self._keep(data, value)
                data.mark_interesting(_ORIGIN)

    def _keep(self, data: ConjectureData, value: V) -> None:
        key = sort_key(data.nodes)  # fewer choices first, then simpler ones
        if self.best is None or key < self._key:
            self._key: Any = key
            self.best = SmallestDraw(tuple(data.choices), value, 0, finished=False)
