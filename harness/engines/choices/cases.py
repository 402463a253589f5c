"""Runs `Property` and `Machine` checks as Hypothesis tests on given choices.

Hypothesis has no public way to run one test case from choices. This module calls
`StateForActualGivenExecution.execute_once`, as Hypothesis's own `fuzz_one_input` does.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import inspect
import random
import sys
import traceback
from collections.abc import Callable, Sequence, Sized
from typing import TYPE_CHECKING, Any, Final

import hypothesis.core
from hypothesis.database import choices_from_bytes, choices_to_bytes
from hypothesis.errors import StopTest, UnsatisfiedAssumption
from hypothesis.reporting import with_reporter

from fuzzfarm.harness.engines.choices import guidance, spare_steps
from fuzzfarm.harness.engines.choices.internals import (
    ConjectureData,
    Status,
    rules_of,
    spare_random_states,
)
from fuzzfarm.harness.engines.choices.meaning.recording import Recorder
from fuzzfarm.harness.engines.choices.outline import Outliner
from fuzzfarm.harness.instrumentation.changed_statements import Watching
from fuzzfarm.harness.workers import uncaught_errors
from fuzzfarm.targets.toolkit import caveats, hypothesis_tests, notes
from fuzzfarm.targets.toolkit.kinds import Machine, Property

if TYPE_CHECKING:
    from fuzzfarm.harness.injection.watch import Watch as Detectors

_STEP: Final = "execute:rule:"
MOST_DRAWS: Final = 200
"""The number of attempts to get past the strategies of a test that is to run on stored values."""


class Steps(collections.defaultdict[str, float]):
    """A replacement for Hypothesis's table of time per rule that also records the rules in
    order."""

    def __init__(self, picks: Sized = ()) -> None:
        super().__init__(float)
        self._picks = picks
        self.order: list[str] = []
        self.ends: list[int] = []
        """The length that `picks` had after each step."""

    def __setitem__(self, key: str, value: float) -> None:
        super().__setitem__(key, value)
        if key.startswith(_STEP):
            self.order.append(key.removeprefix(_STEP))
            self.ends.append(len(self._picks))


class Case:
    """A Hypothesis test whose test cases are run one at a time.

    `state` is Hypothesis's own `StateForActualGivenExecution`: the test with its arguments.
    """

    def __init__(self, state: Any, detectors: Detectors | None = None) -> None:
        self.detectors = detectors
        self._state = state
        self._former_choices: Sequence[Any] = ()
        """The choices of rebuilt values, in which the detectors look for their payloads."""
        self._skips = skips()
        self.skipped = ""
        """The reason for the test's most recent skip."""
        known = inspect.signature(self._state.execute_once).parameters
        # Hypothesis renamed the parameter `print_example` in 2026, so match it by prefix.
        self._printing = {name: True for name in known if name.startswith("print_")}

    @property
    def rules(self) -> frozenset[str]:
        """The names of the rules if the test runs a state machine, and otherwise an empty set."""
        return rules_of(self._state.test)

    def own_process(self) -> None:
        """Stop saving and restoring random states, because no other test will run in this
        process."""
        spare_random_states(self._state)

    def execute(self, data: ConjectureData) -> Status:
        """Run one test case and return its status.

        The test's exceptions propagate, but a rejected test case only gets a status.
        """
        with Watching():
            return self._once(data)

    def replay(self, choices: Sequence[Any]) -> None:
        """Run the test case that these choices describe."""
        with Watching():
            self._once(ConjectureData.for_choices(choices))

    def narrate(self, choices: Sequence[Any], emit: Callable[[object], None]) -> None:
        """Run the test case for these choices, and pass its arguments or steps to the callback as
        lines.

        The last value passed to the callback is the test case's `Outline` instead of a line.
        """
        data = ConjectureData.for_choices(choices)
        outliner = Outliner(data)

        def report(line: object) -> None:
            if not getattr(data.hypothesis_runner, "notes_its_steps", False):
                emit(line)

        try:
            with with_reporter(report):
                self._once(data, is_final=True, **self._printing)
        finally:
            # An error in building the outline must not hide the failure. The subject may have used
            # up the memory limit, and an interruption may have left Hypothesis's spans incomplete.
            with contextlib.suppress(MemoryError, AssertionError, IndexError):
                others = spare_steps.steps(
                    outliner.rules, lambda it: of_test(it, self.detectors).execute
                )
                emit(outliner.outline()._replace(spare=others))

    def run(self, stored: bytes, _subject: object) -> None:
        """Run the test case that is serialized in `stored`.

        Do nothing if the bytes are not valid choices.
        """
        guidance.require_choices(stored)
        choices = choices_from_bytes(stored)
        if choices is not None:
            self.replay(choices)

    def describe(self, stored: bytes, emit: Callable[[object], None]) -> None:
        """Run the test case that is serialized in `stored`, and describe it as `narrate` does."""
        choices = choices_from_bytes(stored)
        with Recorder() as recorder:
            if recorder.is_rebuilding:
                recorder.watch(self._state)
                self.rebuild(choices or (), emit, recorder)
                return
            guidance.require_choices(stored)
            if choices is not None:
                recorder.watch(self._state)
                self.narrate(choices, emit)

    def rebuild(
        self, choices: Sequence[Any], emit: Callable[[object], None], recorder: Recorder
    ) -> None:
        """Call the test once with any test case, whose values the recorder replaces."""
        self._former_choices = choices
        for seed in range(MOST_DRAWS):
            caveats.observed.clear()
            data = ConjectureData(random=random.Random(seed), prefix=() if seed else choices)
            with with_reporter(emit):
                self._once(data, is_final=True)
            if recorder.has_begun:
                return

    def _once(self, data: ConjectureData, **terms: bool) -> Status:
        try:
            if self.detectors is None:
                self._state.execute_once(data, **terms)
            else:
                test = functools.partial(self._state.execute_once, data, **terms)
                self.detectors.run_test(test, lambda: (*data.choices, *self._former_choices))
            if uncaught_errors.noted:
                uncaught_errors.raise_first()
        except StopTest as stop:
            if notes.is_recording() and self._is_rejected(data, stop):
                caveats.not_run("the input no longer fits the test's strategies: restore them")
            return data.status
        except UnsatisfiedAssumption:
            caveats.not_run("the test rejects the input with `assume`: remove that condition")
            return Status.INVALID
        except self._skips as skip:
            self.skipped = str(skip).strip().partition("\n")[0] or type(skip).__name__
            caveats.not_run(f"the test is skipped ({self.skipped}): let it run")
            return Status.INVALID
        except Exception as error:  # only a changed Hypothesis is handled; the rest is raised
            if guidance.is_mismatch(error):
                guidance.give_up(error)
            raise
        return Status.VALID

    def _is_rejected(self, data: ConjectureData, stop: StopTest) -> bool:
        """Return whether Hypothesis has stopped a test case before it could show a fix.

        A test that draws as it runs is out of choices once it gets past its former failure.
        """
        codes = {frame.f_code for frame, _ in traceback.walk_tb(stop.__traceback__)}
        has_begun = getattr(self._state.test, "__code__", None) in codes
        return not (has_begun and data.status == Status.OVERRUN)


def skips() -> tuple[type[BaseException], ...]:
    """Return the exception types that mean "skipped" or "expected failure"."""
    core: Any = hypothesis.core
    found: tuple[type[BaseException], ...] = core.skip_exceptions_to_reraise()
    outcomes = sys.modules.get("_pytest.outcomes")
    return found if outcomes is None else (*found, outcomes.XFailed)


def of_test(test: Any, detectors: Detectors | None = None) -> Case:
    """Return the `Case` for a `@given` test that takes no further arguments."""
    return Case(_state_of(test), detectors)


def _state_of(test: Any) -> Any:
    """Return the Hypothesis state object in the closure of `test.hypothesis.fuzz_one_input`."""
    function = test.hypothesis.fuzz_one_input
    cells = zip(function.__code__.co_freevars, function.__closure__, strict=True)
    return {name: cell.cell_contents for name, cell in cells}["state"]


def stored(data: ConjectureData) -> bytes:
    """Serialize the choices of an executed test case in the format of Hypothesis's database."""
    return choices_to_bytes(data.choices)


def case_of(
    check: Property | Machine, subject: object, where: str, detectors: Detectors | None = None
) -> Case:
    """Return the check as a Hypothesis test of `subject`.

    Raise FarmError if a function or class that the check refers to cannot be loaded.
    """
    return of_test(hypothesis_tests.test_of(check, subject, where, max_examples=1), detectors)
