"""Makes a failing test case smaller, by Hypothesis's own shrinker, until it is told to stop."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from hypothesis import HealthCheck, Phase, settings
from hypothesis.database import choices_from_bytes
from hypothesis.errors import HypothesisException, StopTest

from fuzzfarm.harness.engines.choices.cases import stored
from fuzzfarm.harness.engines.choices.internals import (
    ChoiceT,
    ConjectureData,
    ConjectureRunner,
    InterestingOrigin,
    RunIsComplete,
    Status,
)


class _OverError(BaseException):
    """It is time to stop; no `except Exception` of Hypothesis keeps it."""


class Executes(Protocol):
    """Runs one test case; what the test raises escapes."""

    def execute(self, data: ConjectureData) -> Status:
        """Status of one test case; what the test raises escapes."""


class Keeps(Protocol):
    """Names and keeps failures, as `fuzzfarm.harness.workers.failure_recorder.Keeper`."""

    def mark_of(self, error: BaseException, /) -> str:
        """The fingerprint of a failure."""

    def keep(self, error: BaseException, data: bytes, /) -> str | None:
        """Record it."""


def run_shrinker(test: Callable[[ConjectureData], None], choices: Sequence[ChoiceT]) -> None:
    """Let Hypothesis shrink `choices`, as far as one run of its shrinker goes.

    `test` marks the test cases that are interesting, and keeps the best; what it raises escapes.
    """
    terms = settings(
        database=None,
        deadline=None,
        max_examples=10**6,
        phases=(Phase.shrink,),
        suppress_health_check=list(HealthCheck),
    )
    runner = ConjectureRunner(test, settings=terms, random=random.Random(0))
    with contextlib.suppress(RunIsComplete):  # as many steps as one run may take
        first: Any = runner.cached_test_function(choices)
        if first.status is Status.INTERESTING:
            runner.shrink(first, lambda case: case.status is Status.INTERESTING)


def shrink(
    executes: Executes, keeper: Keeps, mark: str, data: bytes, is_over: Callable[[], bool]
) -> bytes:
    """The smallest test case that fails as `mark` says, of those found until `is_over`.

    Whatever fails on the way is kept by `keeper`.
    """
    choices = choices_from_bytes(data)
    best = data
    origin: Any = None

    def fails(case: ConjectureData) -> None:
        nonlocal best, origin
        if is_over():
            raise _OverError
        try:
            executes.execute(case)
            return
        except BaseException as error:  # every escape is a finding; that is the farm's job
            if keeper.mark_of(error) != mark:
                return
            told = stored(case)
            keeper.keep(error, told)
            if (len(told), told) < (len(best), best):
                best = told
            origin = origin or InterestingOrigin.from_exception(error)
        case.mark_interesting(origin)

    if choices is None:
        return best
    # Over, or it gave up, as where a test draws by more than choices: the best counts.
    with contextlib.suppress(_OverError, StopTest, HypothesisException):
        run_shrinker(fails, choices)
    return best
