"""Divides the time of one `@given` call between the ways to make its test cases.

The call first gets what plain pytest would give it: the failures in its example database, and one
run of Hypothesis's own engine with the test's `max_examples` and seed. A slow run goes on
beside the other strategies, which make many times as many test cases.
"""

from __future__ import annotations

import collections
import functools
import math
import os
import random
from collections.abc import Callable
from typing import Any, Final

from hypothesis import HealthCheck, Phase

from fuzzfarm.harness.engines.choices.mixture import Mixture, Plain
from fuzzfarm.harness.engines.choices.plain_runs import PlainRuns
from fuzzfarm.harness.engines.choices.search import CaseSearch
from fuzzfarm.harness.engines.choices.suites import objections
from fuzzfarm.harness.workers.protocol.spec import NO_DATABASE
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    Status,
    choices_from_bytes,
    database_of,
    fixed_random,
)

ENOUGH_VALID: Final = 10
"""The number of valid test cases with which Hypothesis ends its health checks."""
_CHECKS: Final = {
    Status.INVALID: (50, HealthCheck.filter_too_much),
    Status.OVERRUN: (20, HealthCheck.data_too_large),
}
"""The number of test cases with a status that fails each health check, as in Hypothesis."""
FIRST_EXAMPLES: Final = 1000
"""The most test cases of the first run that come before any guided one."""
MAX_SAVED: Final = 20
"""The most failures that are replayed from the example database."""


class Strategies:
    """The strategies of one search. `keep` receives each test case with a new feature."""

    def __init__(
        self,
        search: CaseSearch,
        state: Any,
        rng: random.Random,
        keep: Callable[[ConjectureData], None],
        clock: Callable[[], float],
    ) -> None:
        self._search, self._explorer, self._keep, self._clock = search, search.explorer, keep, clock
        self._plain = PlainRuns(self._adopt, rng, state.settings.max_examples, fixed_random(state))
        self.first_run = FirstRun(state.settings)
        self._generated, self._first_run_s = 0, 0.0
        self.alone_s = math.inf
        """The time after which the search may begin, although the first run has not ended."""

    @functools.cached_property
    def _mixture(self) -> Mixture:
        plain = Plain(self._run_plainly, lambda: self._is_in_first_run)
        return Mixture(self._search, self._keep, self._clock, plain)

    @property
    def is_starting(self) -> bool:
        """Whether the first run still comes before all other strategies."""
        is_slow = self._first_run_s > self.alone_s and self._generated >= ENOUGH_VALID
        if is_slow and not self.first_run.is_in_doubt:
            return False
        return self._is_in_first_run

    @property
    def _is_in_first_run(self) -> bool:
        has_ended = self._plain.finished or self._search.fingerprints
        return not has_ended and self._generated < FIRST_EXAMPLES

    @property
    def is_exhausted(self) -> bool:
        """Whether every possible test case has run."""
        return self._plain.is_exhausted

    def run_batch(self, goes_on: Callable[[], bool]) -> None:
        """Run at least one test case, and more of a batch as long as `goes_on` returns True."""
        if self.is_starting:
            began_s = self._clock() - self._first_run_s

            def is_first() -> bool:
                self._first_run_s = self._clock() - began_s
                return self.is_starting and goes_on()

            self._run_plainly(is_first)
        else:
            self._mixture.run_batch(goes_on)

    def _run_plainly(self, goes_on: Callable[[], bool]) -> None:
        if self._search.fingerprints:  # another strategy may have found the failure
            self.first_run.abandon()
        self._plain.run(goes_on)
        if not self._is_in_first_run:
            self.first_run.finish(is_complete=self._plain.finished > 0)

    def _adopt(self, data: ConjectureData) -> None:
        self._generated += 1
        if self._explorer.adopt(data) is not None:
            self._keep(data)
        if self._explorer.failed or self._explorer.case.skipped:
            self.first_run.abandon()
        else:
            self.first_run.count(data.status)


class ExampleDatabase:
    """The part of Hypothesis's example database in which plain pytest finds a call's failures."""

    def __init__(self, state: Any) -> None:
        database, self._key = database_of(state)
        self._database = None if os.environ.get(NO_DATABASE) else database

    def save(self, choices: bytes) -> None:
        """Save a failing test case."""
        if self._database is not None:
            self._database.save(self._key, choices)

    def saved(self) -> list[tuple[Any, ...]]:
        """Return the smallest of the saved test cases."""
        entries = () if self._database is None else self._database.fetch(self._key)
        smallest = sorted(entries, key=lambda entry: (len(entry), entry))[:MAX_SAVED]
        return [choices for choices in map(choices_from_bytes, smallest) if choices is not None]


# Hypothesis's own health checks cannot be used: they begin anew in each time slice, and they would
# end a search that may still find bugs.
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
