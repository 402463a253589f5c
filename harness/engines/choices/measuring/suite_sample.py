"""Runs a bounded sample of the test cases that Hypothesis generates, and ignores their failures."""

from __future__ import annotations

import contextlib
import dataclasses
import random
import time
from collections.abc import Callable
from typing import Any, Final

from hypothesis import Phase
from hypothesis.errors import UnsatisfiedAssumption

from fuzzfarm.harness.engines.choices.unguided.calls import GivenCall
from fuzzfarm.harness.engines.choices.unguided.cases import Body, StopEngine
from fuzzfarm.harness.workers.timing.time_limit import TooLongError
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.support.unpatched import Patches

VALID: Final = 100
"""The number of test cases that a test is to accept, as in a run with Hypothesis's defaults."""
MOST: Final = 500
FEWEST: Final = 20
LIMIT_S: Final = 2.0
"""The CPU time after which `FEWEST` test cases are enough."""
LONGEST_S: Final = 30.0
"""The wall-clock time after which any number is enough."""


@dataclasses.dataclass(slots=True)
class Sampler:
    """The sample for one call of a `@given` function. A hang ends it."""

    patches: Patches
    before_case: Callable[[], None]
    after_case: Callable[[bool], None]
    """A function that receives whether the test case was discarded."""
    is_late: Callable[[], bool]
    has_hung: bool = False
    _generated: int = 0
    _valid: int = 0
    _began_cpu_s: float = dataclasses.field(default_factory=time.process_time)
    _began_s: float = dataclasses.field(default_factory=time.monotonic)

    def run(self, call: Call, seed: int) -> None:
        """Generate and run the test cases."""
        with contextlib.suppress(StopEngine):
            if isinstance(call.state, GivenCall):
                self._run_unguided(call.state, seed)
            else:
                self._run_guided(call.state, seed)

    def _count(self, error: BaseException | None, *, is_discarded: bool) -> None:
        """Count a test case. Raise Stop if it was the last one."""
        self.after_case(is_discarded)
        self._generated += 1
        if not is_discarded:
            self._valid += 1
        self.has_hung = isinstance(error, TooLongError)
        if self.has_hung or self._valid >= VALID or self._generated >= MOST:
            raise StopEngine
        if self._generated >= FEWEST and time.process_time() - self._began_cpu_s > LIMIT_S:
            raise StopEngine
        if time.monotonic() - self._began_s > LONGEST_S or self.is_late():
            raise StopEngine

    def _run_guided(self, state: Any, seed: int) -> None:
        # A release of Hypothesis that cannot be guided lacks the names that these modules import.
        from fuzzfarm.harness.engines.choices.cases import Case
        from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
            ConjectureData,
            Status,
        )

        case, rng = Case(state), random.Random(seed)
        case.own_process()
        while True:
            self.before_case()
            try:
                with self.patches.applied():
                    status = case.execute(ConjectureData(random=rng))
            except BaseException as error:  # a failing test case counts like any other
                self._count(error, is_discarded=False)
            else:
                self._count(None, is_discarded=status != Status.VALID)

    def _run_unguided(self, call: GivenCall, seed: int) -> None:
        """Use the public API, which does not show the test cases that a strategy discards."""
        body = Body(None, self.patches)

        def execute(*arguments: Any, **named: Any) -> None:
            self.before_case()
            try:
                error = body.failure(call.test, arguments, named)
            except UnsatisfiedAssumption:
                self._count(None, is_discarded=True)
                raise
            self._count(error, is_discarded=False)

        call.run(execute, seed, phases=[Phase.generate], max_examples=VALID, database=None)
