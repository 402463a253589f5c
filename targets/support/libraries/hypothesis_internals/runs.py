"""Drives Hypothesis's own engine, to generate test cases with pauses or to shrink one."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from hypothesis import HealthCheck, Phase, settings
from hypothesis.internal.conjecture.engine import ConjectureRunner, RunIsComplete

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    STEP,
    ChoiceT,
    ConjectureData,
    Status,
)


class PausingRunner(ConjectureRunner):
    """Hypothesis's engine, which can pause and then continues with all that it has learnt."""

    goes_on: Callable[[], bool]
    calls_before = 0

    def should_generate_more(self) -> bool:
        """Return whether to generate another test case now. Each call of `run` makes progress."""
        return self.has_more() and (self.call_count == self.calls_before or self.goes_on())

    def has_more(self) -> bool:
        """Return whether the run is unfinished."""
        return super().should_generate_more() and not self.tree.is_exhausted

    def resume(self, goes_on: Callable[[], bool]) -> bool:
        """Generate test cases while `goes_on()`, and return whether the run has only paused."""
        self.goes_on, self.calls_before = goes_on, self.call_count
        self.run()
        return self.has_more() and self.call_count > self.calls_before

    def has_tried_everything(self) -> bool:
        """Return whether the run has generated every possible test case."""
        return self.tree.is_exhausted


def run_shrinker(test: Callable[[ConjectureData], None], choices: Sequence[ChoiceT]) -> None:
    """Shrink `choices` with one run of Hypothesis's shrinker.

    `test` must mark the interesting test cases and remember the best one. Its exceptions propagate.
    """
    terms = settings(
        database=None,
        deadline=None,
        max_examples=10**6,
        phases=(Phase.shrink,),
        suppress_health_check=list(HealthCheck),
    )
    runner = ConjectureRunner(test, settings=terms, random=random.Random(0))
    with contextlib.suppress(RunIsComplete):  # the run has reached its step limit
        first: Any = runner.cached_test_function(choices)
        if first.status is Status.INTERESTING:
            shorter = _without_needless_steps(runner, first)
            runner.shrink(shorter, lambda case: case.status is Status.INTERESTING)


def _without_needless_steps(runner: ConjectureRunner, case: Any) -> Any:
    """Return a state machine's failing test case after deleting ever shorter runs of its steps.

    Hypothesis simplifies each step before it deletes any, which uses up a short budget.
    """
    count = len(_step_starts(case)) // 2
    while count:
        end = len(_step_starts(case)) - 1
        while end > 0:
            first = max(end - count, 0)
            for choices in _deletions(case, first, end):
                shorter: Any = runner.cached_test_function(choices)
                if shorter.status is Status.INTERESTING and len(shorter.nodes) < len(case.nodes):
                    case = shorter
                    break
            end = min(first, len(_step_starts(case)) - 1)
        count //= 2
    return case


def _step_starts(case: Any) -> list[int]:
    """Return the index of each step's first choice. Other tests than state machines have none."""
    return [span.start for span in case.spans if span.label == STEP]


def _deletions(case: Any, first: int, end: int) -> Iterator[tuple[ChoiceT, ...]]:
    """Yield the choices of a test case without the steps from `first` up to `end`."""
    choices, starts = case.choices, _step_starts(case)
    yield choices[: starts[first]] + choices[starts[end] :]
    # The first rule, which may follow an `initialize`, also draws the share of disabled rules.
    if first < 2:
        yield choices[: starts[first] + 2] + choices[starts[end] + 1 :]
