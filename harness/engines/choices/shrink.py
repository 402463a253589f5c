"""Shrinks a failing test case with Hypothesis's own shrinker, until the caller's time is up."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, Protocol

from hypothesis.errors import HypothesisException, StopTest

from fuzzfarm.harness.engines.choices.cases import stored
from fuzzfarm.harness.workers.failure_recorder import let_go
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ChoiceT,
    ConjectureData,
    InterestingOrigin,
    Status,
    sort_key,
)
from fuzzfarm.targets.support.libraries.hypothesis_internals.runs import run_shrinker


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
