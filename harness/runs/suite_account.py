"""The part of a run's account that is about the single tests of pytest suites."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.events.events import SuiteTestFinished
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.output.crash_description import failing_cases
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.obligations import not_tested, was_tested
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.errors import FarmError


def item_of(test: SuiteTestFinished, job: str, code: int) -> Item:
    """Return the item of a test. It asks for the exit code only if pytest would not pass."""
    if test.failures or test.expected_failures or test.has_died:
        return was_tested(Owed.TEST, test.test, "it failed", job)
    if test.objection:
        return not_tested(Owed.TEST, test.test, test.objection, code, job)
    if test.executions and not test.is_vacuous:
        return was_tested(Owed.TEST, test.test, counted(test.executions, "execution"), job)
    usual = "no test case ran to its end" if test.executions else "the run ended before its turn"
    return not_tested(Owed.TEST, test.test, test.note or usual, code if test.idle else 0, job)


class OpenCrashes:
    """A cache of the tests that each open crash has an example for."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._tests: dict[str, set[str]] = {}

    def of_test(self, test: str, crashes: Iterable[str]) -> tuple[str, ...]:
        """Return those of the crashes that are open and belong to a test."""
        return tuple(sorted(crash for crash in crashes if test in self._tests_of(crash)))

    def _tests_of(self, name: str) -> set[str]:
        if name not in self._tests:
            self._tests[name] = set()
            with contextlib.suppress(FarmError):  # it was removed or merged in the meantime
                crash = store.load(self._home, name)
                if crash.is_open:
                    self._tests[name] = {case["test"] for case in failing_cases(crash)}
        return self._tests[name]
