"""Decides which test of a suite runs next, for how long, and whether to search or to shrink.

Every test first gets a plain run. Then tests are scheduled as a
run schedules jobs: by their weights, with a bonus for new coverage. Shrinking takes a bounded share
of the time throughout.
"""

from __future__ import annotations

import collections
import dataclasses
import enum
import math
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.choices.search import COUNTED_PER_S
from fuzzfarm.harness.engines.choices.suites.quotas import Quotas
from fuzzfarm.harness.engines.choices.suites.suite_entry import Tested
from fuzzfarm.harness.workers.scheduler import charge, pick, pulls

SHORTEST_S: Final = 0.05
"""The seconds of a test's first time slice, so that each of hundreds of tests runs soon."""
LONGEST_S: Final = 2.0
FIRST_ROUND_S: Final = 4.0
"""The seconds that the first slices of a small suite may take together."""
FIRST_ROUND_SHARE: Final = 0.25
"""The share of a worker's expected time that they may take, so that every test gets to run."""
MAX_IDLE_SLICES: Final = 3
"""The number of slices without a test case after which a test loses any priority."""
MAX_LATE_ATTEMPTS: Final = 12
"""The number of attempts that a failure may have in all, once the executions are used up."""


class Purpose(enum.Enum):
    """The work in a time slice."""

    START = enum.auto()
    SEARCH = enum.auto()
    FIRST_SHRINK = enum.auto()
    LATER_SHRINK = enum.auto()


SHARES: Final = {Purpose.FIRST_SHRINK: 0.25, Purpose.LATER_SHRINK: 0.12}
"""The greatest shares of all time for the first attempt at each failure, and for the others."""


class Slice(NamedTuple):
    """A test's next time slice."""

    test: Tested
    purpose: Purpose


class Schedule:
    """The schedule of one worker. `budget` is its number of executions, or negative.

    `share_s` is the time that the worker can expect, if it shares the run with other test files.
    `quotas` replace the budget with one for each test.
    """

    def __init__(
        self,
        tests: Sequence[Tested],
        budget: int,
        executions: Callable[[], int],
        share_s: float = math.inf,
        quotas: Quotas | None = None,
    ) -> None:
        self._quotas = quotas
        self._first_round_s = min(FIRST_ROUND_S, FIRST_ROUND_SHARE * share_s)
        self._tests = tests
        self._budget = budget
        self._executions = executions
        self._spent_s = dict.fromkeys(Purpose, 0.0)
        self._idle = collections.Counter[str]()

    @property
    def is_loading(self) -> bool:
        """Whether a test has yet to replay stored test cases."""
        return any(test.is_loading for test in self._preferred())

    @property
    def is_starting(self) -> bool:
        """Whether a test has yet to complete its plain run."""
        return any(test.is_starting for test in self._preferred())

    def _preferred(self) -> Iterator[Tested]:
        tests = (test for test in self._tests if not test.over)
        return (test for test in tests if self._idle[test.name] < MAX_IDLE_SLICES)

    def next(self) -> Slice | None:
        """Return the next slice, or None if there is nothing left to do."""
        tests = [test for test in self._tests if not test.over]
        preferred = [*self._preferred()]
        if shrinking := self._shrinking(preferred):
            return shrinking
        starting = [test for test in preferred if test.is_starting and self._may_run(test)]
        if starting:
            return Slice(min(starting, key=lambda test: test.turns), Purpose.START)
        accounts = [test.account for test in tests]
        index = pick(accounts, [at for at, test in enumerate(tests) if self._may_run(test)])
        return None if index is None else Slice(tests[index], Purpose.SEARCH)

    def seconds(self, planned: Slice) -> float:
        """Return the length of a slice, which leaves time and executions for the other tests."""
        test = planned.test
        count = len(self._tests)
        if planned.purpose is Purpose.START:
            limit_s = max(self._first_round_s / count, SHORTEST_S * 2.0 ** min(test.turns, 10))
        else:
            limit_s = 2 * SHORTEST_S * test.weight + test.account.ran_s / 2
        limit_s = min(max(limit_s, SHORTEST_S), LONGEST_S)
        if self._quotas is not None:
            return min(limit_s, self._quotas.left[test.name] / COUNTED_PER_S)
        if self._budget < 0:
            return limit_s
        executions = self._budget / count
        if test.turns:
            executions = min(executions, self._budget - self._executions())
        return min(limit_s, executions / COUNTED_PER_S)

    def charge(self, ran: Slice, ran_s: float, discoveries: int, *, was_idle: bool) -> None:
        """Record the cost and the yield of a slice. `was_idle` means that its work was not done."""
        test = ran.test
        self._spent_s[ran.purpose] += ran_s
        if self._quotas is not None and ran.purpose not in SHARES:
            self._quotas.charge(test.name, round(ran_s * COUNTED_PER_S))
        self._idle[test.name] = self._idle[test.name] + 1 if was_idle else 0
        test.account = dataclasses.replace(test.account, weight=test.weight)
        if ran.purpose is Purpose.SEARCH:
            pull = pulls([other.account for other in self._tests])[self._tests.index(test)]
            test.account = charge(test.account, ran_s, discoveries, pull)

    def _is_spent(self) -> bool:
        if self._quotas is not None:
            return not any(self._may_run(test) for test in self._tests if not test.over)
        return 0 <= self._budget <= self._executions()

    def _may_run(self, test: Tested) -> bool:
        """Return whether executions are left. Every test gets its first slice regardless."""
        if self._quotas is not None:
            return self._quotas.left[test.name] > 0
        return not test.turns or not self._is_spent()

    def _shrinking(self, tests: Sequence[Tested]) -> Slice | None:
        """Return a slice for the failure that has had the fewest attempts, if one is due."""
        waiting = [(examples.attempts, test) for test in tests for examples in test.unfinished()]
        if not waiting:
            return None
        attempts, test = min(waiting, key=lambda pair: pair[0])
        purpose = Purpose.LATER_SHRINK if attempts else Purpose.FIRST_SHRINK
        if self._is_spent():
            is_due = attempts < MAX_LATE_ATTEMPTS
        else:
            # A search of tests that have all failed already is worth no more than their shrinking.
            has_passing = any(other.weight == 1 and not other.over for other in self._tests)
            share = SHARES[purpose] if has_passing else 0.5
            # Further attempts must not delay the plain runs, unless there is nothing else.
            waits = attempts and has_passing
            spent_s = self._spent_s[Purpose.SEARCH] if waits else sum(self._spent_s.values())
            is_due = self._spent_s[purpose] < share * spent_s
        return Slice(test, purpose) if is_due else None
