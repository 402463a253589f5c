"""Fuzzes the `@given` functions that a plain test calls, and respects the test's code around them.

That code may expect a call to fail, as under `pytest.raises`. The first failure of each type is
therefore raised to the test, and counts only if the test then fails.

That code may also rely on how Hypothesis runs a function, for example by counting the examples. Its
failures therefore count only if they also happen with Hypothesis's own engine.
"""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.workers import confinement
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.frontends.pytest.watcher import Ended
from fuzzfarm.targets.support.libraries.hypothesis_internals.calls import DirectData
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    Status,
    parts_of,
)
from fuzzfarm.targets.support.unpatched import Patches

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.watch import Detectors

MAX_RUNS: Final = 4
"""The maximum runs of the test in one time slice. A failure raised to the test ends a run early."""
TRUSTED: Final = 16
"""One in this many test cases is searched for patches, if the test has neither fixtures nor left
any patch so far."""


class SuiteCase(Case):
    """A `@given` function of a suite. The test's patches apply while a test case runs.

    `counted` names the exception types that are known to fail the test; None means all. A failure
    of any other type is put into `held` instead of being raised.
    """

    def __init__(
        self,
        state: Any,
        patches: Patches,
        detectors: Detectors | None,
        counted: set[str] | None = None,
    ) -> None:
        super().__init__(state, detectors)
        self.first: Sequence[Any] | None = None
        """The choices to run before all other test cases."""
        self._patches = patches
        self._counted = counted
        parts = parts_of(state)
        self._may_patch = counted is not None or bool(parts.arguments or parts.named)
        self._without_patches = 0
        """The number of test cases in a row that have left no patch."""

    def execute(self, data: ConjectureData) -> Status:
        """Run one test case, and return its status."""
        self._patches.apply()
        try:
            return super().execute(data)
        except BaseException as error:  # every exception is a finding, unless the test catches it
            self._without_patches = 0
            is_known = self._counted is None or type(error).__qualname__ in self._counted
            if is_known or isinstance(data, DirectData) or confinement.blocked_attempt(error):
                raise
            self.held = self.held or (error, data.choices)
            return Status.OVERRUN  # a test case with this status is never kept
        finally:
            self._undo_patches()

    def _undo_patches(self) -> None:
        """Undo the test's patches. Looking for them takes a tenth of a small test's time."""
        self._without_patches += 1
        count = self._without_patches
        if self._may_patch or count < TRUSTED or count % TRUSTED == 0:
            self._patches.undo()
            if self._patches.has_undone:
                self._may_patch = True


class InnerCalls:
    """The state of the `@given` calls in one plain test.

    `fingerprint_of` returns an error's fingerprint.
    """

    def __init__(
        self,
        suite: TestSuite,
        test: str,
        fingerprint_of: Callable[[BaseException], str],
        detectors: Detectors | None,
    ) -> None:
        self._detectors = detectors
        self._suite, self._test, self._fingerprint_of = suite, test, fingerprint_of
        self.labels: dict[str, None] = {}
        self._expected: set[str] = set()
        """The calls whose failure the test catches.

        Hypothesis runs them, and they are not fuzzed.
        """
        self._failing: dict[str, set[str]] = {}
        """The calls that fail the test, each with the names of the exception types."""
        self._first: dict[str, Sequence[Any]] = {}
        self._confirmed: set[str] = set()
        """The fingerprints of failures outside the calls that also happen with Hypothesis's own
        engine.
        """
        self._sensitive = False
        """Whether the code around the calls fails only with the farm's engine."""
        self._in_thread = False
        self._runs = collections.Counter[str]()
        """The number of runs in which each call was selected for fuzzing."""

    @property
    def is_all_expected(self) -> bool:
        """Whether there are calls, and the test expects each of them to fail."""
        return bool(self.labels) and not self._fuzzable()

    def notes(self) -> Iterator[str]:
        """Yield a remark on each part of the test that is not fuzzed."""
        if self._expected:
            labels = ", ".join(sorted(self._expected))
            yield f"@given calls not fuzzed, because the test catches their failure: {labels}"
        if self._in_thread:
            yield "@given functions that the test calls in other threads are not fuzzed"
        if self._sensitive:
            yield (
                "the test's code after its @given calls is not checked, "
                "because it relies on Hypothesis's own engine"
            )

    def turn(self, explore: Callable[[str, SuiteCase], None], after: str | None) -> Ended:
        """Run the test, passing each `@given` call to `explore`.

        Return the outcome, without any failure that only the farm's engine causes.
        """
        for _ in range(MAX_RUNS):
            ended, held = self._run(explore, after)
            if held is not None:
                label, error, choices = held
                if label not in self._expected:
                    self._failing.setdefault(label, set()).add(type(error).__qualname__)
                    self._first[label] = choices
            elif ended.error is None or not ended.in_call or self._is_genuine(ended, after):
                return ended
            elif all(self._runs[label] for label in self._fuzzable()):
                break
            if self.is_all_expected:
                break
        return Ended(calls=ended.calls)

    def _fuzzable(self) -> list[str]:
        return [label for label in self.labels if label not in self._expected]

    def _run(
        self, explore: Callable[[str, SuiteCase], None], after: str | None
    ) -> tuple[Ended, tuple[str, BaseException, Sequence[Any]] | None]:
        """Run the test once; return its outcome, and the failure that was raised to it, if any."""
        held: tuple[str, BaseException, Sequence[Any]] | None = None
        focus, has_passed = self._focus(), False

        def is_left_to_hypothesis(label: str) -> bool:
            leads_there = focus not in (None, label) and not has_passed
            return label in self._expected or (leads_there and label not in self._failing)

        def body(call: Call) -> None:
            nonlocal held, has_passed
            label = call.label
            if is_left_to_hypothesis(label):
                call.run_as_usual()
            elif focus in (None, label) and held is None:
                has_passed = True
                self._runs[label] += focus is None
                case = SuiteCase(
                    call.state,
                    self._suite.patches,
                    self._detectors,
                    self._failing.get(label, set()),
                )
                case.first = self._first.pop(label, None)
                explore(label, case)
                if case.held is not None:
                    held = (label, *case.held)
                    raise case.held[0]

        def runs_examples(label: str) -> bool:
            return label not in self.labels or is_left_to_hypothesis(label)

        return self._learn(self._suite.turn(self._test, body, after, runs_examples)), held

    def _focus(self) -> str | None:
        """Return the only call to fuzz in this run, if fuzzing one call may end the test."""
        if not self._sensitive or not self._fuzzable():
            return None
        focus = min(self._first or self._fuzzable(), key=self._runs.__getitem__)
        self._runs[focus] += 1  # even if it is not reached, so that the others get their share
        return focus

    def _learn(self, ended: Ended) -> Ended:
        """Record the calls of a run, and which of their failures the test caught."""
        if ended.calls is not None:
            calls = ended.calls
            self.labels.update(dict.fromkeys(calls.labels))
            self._in_thread |= calls.in_thread
            # A misuse of Hypothesis ends the test with a reason instead of an error.
            is_misuse = bool(ended.reason) and not ended.meant
            escaped = calls.raised[-1:] if is_misuse or calls.escaped(ended.error) else []
            self._expected.update(set(calls.raised).difference(escaped))
            for label in escaped:
                self._failing.setdefault(label, set())
        return ended

    def _is_genuine(self, ended: Ended, after: str | None) -> bool:
        """Return whether the test function also fails like this with Hypothesis's own engine."""
        if ended.error is None or ended.calls is None or not ended.calls.labels:
            return True
        fingerprint = self._fingerprint_of(ended.error)
        if fingerprint in self._confirmed or (
            ended.calls.escaped(ended.error) and not self._sensitive
        ):
            return True  # an explicit example, or a call that was left to Hypothesis
        if self._sensitive:
            return False
        failing, expected = set(self._failing), len(self._expected)

        def body(call: Call) -> None:
            if call.label not in failing:
                call.run_as_usual()

        usual = self._learn(self._suite.turn(self._test, body, after, lambda it: it not in failing))
        if (
            not failing
            and usual.error is not None
            and self._fingerprint_of(usual.error) == fingerprint
        ):
            self._confirmed.add(fingerprint)
            return True
        # A newly expected failure explains the error: the farm had not found that failure yet.
        self._sensitive = len(self._expected) == expected
        return False
