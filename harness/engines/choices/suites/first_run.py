"""Follows the first run of Hypothesis's engine, to learn whether plain pytest accepts a test.

The engine's own health checks cannot be used: they begin anew in each time slice, and they would
end a search that may still find bugs.
"""

from __future__ import annotations

import collections
from typing import Any, Final

from hypothesis import HealthCheck, Phase

from fuzzfarm.harness.engines.choices.suites import objections
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import Status

ENOUGH_VALID: Final = 10
"""The number of valid test cases with which Hypothesis ends its health checks."""
_CHECKS: Final = {
    Status.INVALID: (50, HealthCheck.filter_too_much),
    Status.OVERRUN: (20, HealthCheck.data_too_large),
}
"""The number of test cases with a status that fails each health check, as in Hypothesis."""


class FirstRun:
    """The outcomes of the test cases that plain pytest would give one `@given` call."""

    def __init__(self, settings: Any) -> None:
        self._suppressed = settings.suppress_health_check
        self._counts = collections.Counter[Status]()
        self._is_open = Phase.generate in settings.phases
        self.objection = ""
        """The reason why Hypothesis rejects the test, or "" if none is known."""
        self.has_passed = False

    @property
    def is_open(self) -> bool:
        """Whether the result is still unknown."""
        return self._is_open and not self.objection

    @property
    def is_in_doubt(self) -> bool:
        """Whether test cases were rejected, but too few have run to decide."""
        valid = self._counts[Status.VALID]
        has_checks = any(check not in self._suppressed for _, check in _CHECKS.values())
        needed = ENOUGH_VALID if has_checks else 1
        return self.is_open and valid < min(needed, self._counts.total())

    def count(self, status: Status) -> None:
        """Record a test case that has neither failed nor skipped the test."""
        self._counts[status] += 1
        if self.is_open and status in _CHECKS and self._counts[Status.VALID] < ENOUGH_VALID:
            limit, check = _CHECKS[status]
            if self._counts[status] >= limit and check not in self._suppressed:
                self.objection = objections.UNHEALTHY.format(check.name)

    def abandon(self) -> None:
        """Record a failure or a skip, with which pytest would end the test."""
        self._is_open = False

    def finish(self, *, is_complete: bool) -> None:
        """Record the end of the run. One with a very large `max_examples` is not completed."""
        if self.is_open and not self._counts[Status.VALID]:
            self.objection = objections.UNSATISFIABLE
        self.has_passed |= self.is_open and is_complete
        self._is_open = False
