"""Counts the test cases of each test, in a suite that has a part of the gate's shared budget."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from fuzzfarm.harness.workers.instrumentation import changed_statements
from fuzzfarm.harness.workers.protocol.channel import send_soon
from fuzzfarm.harness.workers.protocol.messages import EnteredChange
from fuzzfarm.harness.workers.protocol.spec import Spec

MIN_CASES: Final = 10
"""The test cases with which each test can show that it enters a changed function."""


class Quotas:
    """The test cases that each test has left."""

    def __init__(self, spec: Spec, tests: Collection[str]) -> None:
        equal = max(spec.shared_cases // max(len(tests), 1), MIN_CASES)
        self.left = {test: spec.cases_by_test.get(test, equal) for test in tests}
        self._is_probe = bool(spec.focus) and not spec.cases_by_test

    def add_stored(self, test: str) -> None:
        """Allow for a stored test case, which the budget does not count."""
        self.left[test] += 1

    def begin_slice(self, test: str) -> None:
        """Report it if this test enters a changed function."""
        if self._is_probe:
            changed_statements.await_entry(lambda: send_soon(EnteredChange(test)))

    def charge(self, test: str, cases: int) -> None:
        """Count the test cases of a time slice. An empty one counts too, so that the test ends."""
        self.left[test] -= max(cases, 1)
