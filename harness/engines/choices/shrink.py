"""Shrinks a failing test case with Hypothesis's own shrinker, until the caller's time is up."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol

from hypothesis import HealthCheck, Phase, settings
from hypothesis.errors import HypothesisException, StopTest

from fuzzfarm.harness.engines.choices.cases import stored
from fuzzfarm.harness.engines.choices.internals import (
    STEP,
    ChoiceT,
    ConjectureData,
    ConjectureRunner,
    InterestingOrigin,
    RunIsComplete,
    Status,
    sort_key,
)
from fuzzfarm.harness.workers.failure_recorder import let_go


class _OverError(BaseException):
    """The signal to stop shrinking. It is a BaseException, so that Hypothesis does not catch it."""


class Executes(Protocol):
    """The interface of an object that runs single test cases."""

    def execute(self, data: ConjectureData) -> Status:
        """Run one test case and return its status. The test's exceptions propagate."""


class Shrunk(NamedTuple):
    """A failing test case. `input` is the form in which it is stored."""

    choices: tuple[ChoiceT, ...]
    input: bytes
    error: BaseException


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


def shrink(
    executes: Executes,
    choices: Sequence[ChoiceT],
    is_wanted: Callable[[BaseException, ConjectureData], bool],
    is_over: Callable[[], bool],
    form: Callable[[bytes], bytes] = bytes,
    on_pass: Callable[[tuple[ChoiceT, ...]], object] = lambda _: None,
) -> Shrunk | None:
    """Return the smallest test case with a wanted failure that is found until `is_over()`.

    Return None if `choices` do not fail in that way. `form` converts the serialized choices of the
    latest execution to the input to store, and `on_pass` receives each passing test case.
    """
    best: Shrunk | None = None
    best_size: Any = None
    origin: Any = None

    def fails(case: ConjectureData) -> None:
        nonlocal best, best_size, origin
        if is_over():
            raise _OverError
        try:
            if executes.execute(case) is Status.VALID:
                on_pass(case.choices)
            return
        except BaseException as error:  # every exception from the test is a finding
            let_go(error)
            found = Shrunk(case.choices, form(stored(case)), error)
        # Outside the handler, the errors of further executions do not get this one as context.
        if not is_wanted(found.error, case):
            return
        size = (len(found.input), sort_key(case.nodes))
        if best is None or size < best_size:
            best, best_size = found, size
        origin = origin or InterestingOrigin.from_exception(found.error)
        case.mark_interesting(origin)

    # Keep the best so far if time is up or the shrinker gives up, as it does on a flaky test.
    with contextlib.suppress(_OverError, StopTest, HypothesisException):
        run_shrinker(fails, choices)
    return best
