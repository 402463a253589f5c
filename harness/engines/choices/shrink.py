"""Shrinks a failing test case with Hypothesis's own shrinker, until the caller's time is up."""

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
    """The signal to stop shrinking. It is a BaseException, so that Hypothesis does not catch it."""


class Executes(Protocol):
    """The interface of an object that runs single test cases."""

    def execute(self, data: ConjectureData) -> Status:
        """Run one test case and return its status. The test's exceptions propagate."""


class Recorder(Protocol):
    """The interface of a failure recorder, such as `workers.failure_recorder.FailureRecorder`."""

    def fingerprint_of(self, error: BaseException, /) -> str:
        """Return the fingerprint of a failure."""

    def keep(self, error: BaseException, data: bytes, /) -> str | None:
        """Record that `data` failed with `error`."""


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
            runner.shrink(first, lambda case: case.status is Status.INTERESTING)


def shrink(
    executes: Executes,
    recorder: Recorder,
    fingerprint: str,
    data: bytes,
    is_over: Callable[[], bool],
) -> bytes:
    """Return the smallest test case with fingerprint `mark` that is found before `is_over()` is
    true.

    Every test case that fails with this fingerprint is passed to `recorder`.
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
        except BaseException as error:  # every exception from the test is a finding
            if recorder.fingerprint_of(error) != fingerprint:
                return
            encoded = stored(case)
            recorder.keep(error, encoded)
            if (len(encoded), encoded) < (len(best), best):
                best = encoded
            origin = origin or InterestingOrigin.from_exception(error)
        case.mark_interesting(origin)

    if choices is None:
        return best
    # Keep the best so far if time is up or the shrinker gives up, as it does on a flaky test.
    with contextlib.suppress(_OverError, StopTest, HypothesisException):
        run_shrinker(fails, choices)
    return best
