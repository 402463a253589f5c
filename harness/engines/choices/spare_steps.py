"""Generates spare steps of a state machine, which the minimizer tries in place of several steps."""

from __future__ import annotations

import itertools
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices.outline import step
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    Rule,
    Status,
)

DRAWS: Final = 48
"""The number of times that the arguments of each rule are drawn."""
Executor = Callable[[Any], Callable[[ConjectureData], Status]]
"""A function that takes a `@given` test and returns a function that runs one of its test cases."""


def steps(rules: Sequence[Rule], executor: Executor) -> Iterator[bytes]:
    """Return the serialized choices of distinct steps, which are the same on every call.

    The rules alternate, because the caller may run out of time. Rules that need a bundle from an
    earlier step are left out.
    """
    rows = [_of(number, rule, executor) for number, rule in enumerate(rules) if not rule.bundles]
    return filter(None, itertools.chain.from_iterable(itertools.zip_longest(*rows)))


def _of(number: int, rule: Rule, executor: Executor) -> Iterator[bytes]:
    @given(st.tuples(*rule.arguments_strategies.values()))
    def test(_values: object) -> None:
        pass

    execute, chance, seen = executor(test), random.Random(number), set[bytes]()
    for _ in range(DRAWS):
        data = ConjectureData(random=chance)
        is_fit = execute(data) == Status.VALID
        drawn = step(number, (*data.choices, False))  # False: another step follows
        if is_fit and drawn not in seen:
            seen.add(drawn)
            yield drawn
