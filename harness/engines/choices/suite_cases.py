"""Replays single test cases of a pytest suite, each by running its test through pytest."""

from __future__ import annotations

import signal
from collections.abc import Callable, Sequence
from typing import Any

from fuzzfarm.harness.engines.choices import printing
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.internals import protect_unicode_tables
from fuzzfarm.targets.pytest.calls import Call
from fuzzfarm.targets.pytest.stored import choices_of, label_of, test_of
from fuzzfarm.targets.pytest.suite import TestSuite
from fuzzfarm.targets.pytest.watcher import Ended
from fuzzfarm.targets.support.unpatched import unpatched


class OfSuite:
    """A runner of a suite's test cases, with the interface of `cases.Case`.

    It ignores an input that does not name a test of the suite.
    """

    def __init__(self, suite: TestSuite) -> None:
        self._suite = suite
        protect_unicode_tables()  # or a replay on a fake disk would spend seconds building them

    def run(self, stored: bytes, _subject: object) -> None:
        """Run the test case that is serialized in `stored`. The test's exceptions propagate."""
        self._once(stored, lambda case, _state, choices: case.replay(choices))

    def tell(self, stored: bytes, emit: Callable[[object], None]) -> None:
        """Run the test case in `stored`.

        Pass the callback the decorators that reproduce it in plain Hypothesis, and its arguments or
        steps.
        """

        emit = unpatched(emit)  # the callback writes a file while the test's patches are active

        def narrate(case: Case, state: Any, choices: Sequence[Any]) -> None:
            emit(f"{test_of(stored)}")
            if label := label_of(stored):
                emit(f"# for the call of {label} in this test:")
            emit(printing.reproduce_failure(choices))
            with printing.examples(state, emit):
                case.narrate(choices, emit)

        self._once(stored, narrate)

    def _once(self, stored: bytes, run: Callable[[Case, Any, Sequence[Any]], None]) -> None:
        test, choices = test_of(stored), choices_of(stored)
        if test is None or test not in self._suite.tests:
            return
        label, is_plain = label_of(stored), self._suite.is_plain(test)
        raised: BaseException | None = None
        reached = False

        def body(call: Call) -> None:
            nonlocal raised, reached
            if choices is None and is_plain and not label:  # the code around the calls failed
                _run_unwatched(call)
            elif call.label == label:  # a test case of `just` or `none` has no choices
                reached = True
                try:
                    with self._suite.patches.applied():
                        run(Case(call.state), call.state, choices or ())
                except BaseException as error:  # pytest must not catch and report it
                    raised = error

        ended = self._suite.turn(test, body, None, lambda _: choices is None and not label)
        if label and not reached:
            ended = self._after_earlier_calls(test, label, body)
        # The code around an inner call may rely on all the test cases that were not run.
        error = raised or (None if label and ended.in_call else ended.error)
        if error is not None:
            raise error

    def _after_earlier_calls(self, test: str, label: str, target: Callable[[Call], None]) -> Ended:
        """Run a test that only reaches the call `label` if Hypothesis really runs the earlier ones.

        An earlier call that fails the test is skipped in the next attempt.
        """
        failing: set[str] = set()
        reached = False

        def is_needed(other: str) -> bool:
            return not reached and other != label and other not in failing

        def body(call: Call) -> None:
            nonlocal reached
            if is_needed(call.label):
                _run_unwatched(call)
            reached = reached or call.label == label
            target(call)

        while True:
            ended = self._suite.turn(test, body, None, is_needed)
            escaped = ended.calls.escaped(ended.error) if ended.calls else None
            if reached or escaped is None or escaped in failing:
                return ended
            failing.add(escaped)


def _run_unwatched(call: Call) -> None:
    """Run Hypothesis's own engine with the watchdog paused, because its many test cases together
    may exceed the time limit for one.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGVTALRM})
    try:
        call.run_as_usual()
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
