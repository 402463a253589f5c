"""A worker's record of one test of a suite: its searches, and why it is no longer scheduled."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.harness.engines.choices.failures.examples import FailureExamples
from fuzzfarm.harness.engines.choices.search import CaseSearch
from fuzzfarm.harness.engines.choices.suites.inner_given import InnerCalls
from fuzzfarm.harness.engines.choices.suites.strategies import Strategies
from fuzzfarm.harness.workers.corpus.corpus_backlog import SharedInput
from fuzzfarm.harness.workers.protocol.messages import Test
from fuzzfarm.harness.workers.scheduler import TimeAccount
from fuzzfarm.targets.frontends.pytest.watcher import Ended

SKIPS: Final = 100
"""The number of test cases after which a test that skips, and has never passed, counts as
skipped."""
FAILING: Final = 0.15
"""The weight of a test that has failed. It can still show another bug."""
EXHAUSTED: Final = 0.02
"""The weight of a test whose possible test cases have all run."""


@dataclasses.dataclass(slots=True, eq=False)
class Tested:
    """The record of one test in this process. `note` describes a problem outside its test cases."""

    name: str
    account: TimeAccount = dataclasses.field(default_factory=TimeAccount)
    active_s: float = 0.0
    """The total wall-clock seconds of the test's time slices."""
    turns: int = 0
    searches: dict[str, CaseSearch] = dataclasses.field(default_factory=dict)
    """The search for each call of a `@given` function, by the call's label."""
    strategies: dict[str, Strategies] = dataclasses.field(default_factory=dict)
    inner: InnerCalls | None = None
    """The state of the inner calls if this is a plain test that calls `@given` functions."""
    note: str = ""
    meant: bool = False
    """Whether the test is left out on purpose, for example by a skip mark."""
    over: bool = False
    """Whether the test gets no more time slices."""
    has_died: bool = False
    """Whether the test killed an earlier process, which then could not report its test cases."""
    fails_as_expected: bool = False
    """Whether the test has shown a failure that its `xfail` mark tolerates."""
    has_parents: bool = False
    """Whether it has measured test cases, whose coverage counts from its first time slice on."""
    waiting: dict[str, list[SharedInput]] = dataclasses.field(default_factory=dict)
    """The stored test cases to run first, by the label of their call."""
    fingerprints: set[str] = dataclasses.field(default_factory=set)
    """The fingerprints of the failures that happened outside test cases."""

    @property
    def features(self) -> int:
        """The number of features that the test's searches have seen."""
        return sum(search.explorer.pool.features for search in self.searches.values())

    @property
    def executions(self) -> int:
        """The number of test cases run so far."""
        return sum(search.explorer.executions for search in self.searches.values())

    @property
    def has_tested(self) -> bool:
        """Whether any of its test cases ran to the end, or the test failed."""
        if self.fingerprints or self.fails_as_expected:
            return True
        return any(search.explorer.valid for search in self.searches.values())

    @property
    def is_starting(self) -> bool:
        """Whether the test has not yet had all that a plain run would give it."""
        return not self.turns or any(call.is_starting for call in self.strategies.values())

    @property
    def is_loading(self) -> bool:
        """Whether stored test cases wait for a call that the test still makes."""
        if self.has_parents and not self.turns:
            return True
        labels = self.searches if self.turns else self.waiting
        return any(self.waiting.get(label) for label in labels)

    @property
    def weight(self) -> float:
        """The test's share of the time, relative to that of a test that passes."""
        return max(map(self._weight_of, self.strategies), default=1.0)

    def _weight_of(self, label: str) -> float:
        if self.strategies[label].is_exhausted:
            return EXHAUSTED
        has_failed = self.fails_as_expected or self.searches[label].fingerprints
        return FAILING if has_failed else 1.0

    def unfinished(self) -> list[FailureExamples]:
        """Return the test's failures that have a test case to shrink or to trace."""
        return [examples for search in self.searches.values() for examples in search.unfinished()]

    def review(self, ended: Ended, *, explored: bool) -> None:
        """Decide after a time slice whether the test gets another.

        `explored` is whether the slice ran any test cases.
        """
        if self.inner is not None and self.inner.is_all_expected:
            self._leave_out("expected to fail: the test catches the failure of its @given function")
        elif explored or (self.inner is not None and self.searches):
            if self._skip and self.executions >= SKIPS:
                self._leave_out(self._skip)
        elif ended.reason:
            self.note = ended.reason
            self.meant = ended.meant
            self.over = True
        elif ended.error is not None:
            if self.turns > 1:  # the first time, it may have been an explicit example
                self.note = "the test fails before its first test case"
                self.over = True
        elif ended.calls is not None and ended.calls.in_thread:
            self._leave_out("not fuzzed, because its @given function runs in another thread")
        elif self.inner is not None and not self.inner.labels:
            self._leave_out("not fuzzed, because the test called no @given function")
        else:
            self.note = "Hypothesis ran no test cases for this test"
            self.over = True

    @property
    def _skip(self) -> str:
        """The note for a test that has skipped and never passed, or ""."""
        first = next(iter(self.searches.values()), None)
        skipped = first.explorer.case.skipped if first and not self.has_tested else ""
        return f"skipped: {skipped}" if skipped else ""

    def _leave_out(self, note: str) -> None:
        self.note = note
        self.meant = True
        self.over = True

    def message(self) -> Test:
        """Return the test's state for the supervisor."""
        failures = self.fingerprints.union(
            *(search.fingerprints for search in self.searches.values())
        )
        notes = [
            f"{label}: {search.warning}" if label else search.warning
            for label, search in self.searches.items()
            if search.warning
        ]
        notes += self.inner.notes() if self.inner else ()
        if self.has_died:
            notes.append("the test killed its worker process")
        return Test(
            name=self.name,
            executions=self.executions,
            active_s=round(self.active_s, 3),
            features=self.features,
            failures=tuple(sorted(failures)),
            note=self.note or self._skip or "; ".join(notes),
            idle=bool(self.turns and not self.executions and not failures and not self.meant),
            has_died=self.has_died,
        )
