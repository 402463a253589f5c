"""Divides the time of one `@given` call between the ways to make its test cases.

The call first gets what plain pytest would give it: the failures in its example database, and one
run of Hypothesis's own engine with the test's `max_examples` and seed.
"""

from __future__ import annotations

import os
import random
from collections.abc import Callable
from typing import Any, Final

from hypothesis.database import choices_from_bytes

from fuzzfarm.harness.engines.choices.internals import ConjectureData, database_of, fixed_random
from fuzzfarm.harness.engines.choices.plain_runs import PlainRuns
from fuzzfarm.harness.engines.choices.search import COUNTED_PER_S, Search
from fuzzfarm.harness.engines.choices.suites.first_run import FirstRun
from fuzzfarm.harness.engines.choices.suites.lending import Borrower, Lender
from fuzzfarm.harness.engines.choices.suites.solving import Solver
from fuzzfarm.harness.engines.choices.walks import Walk
from fuzzfarm.harness.protocol.spec import NO_DATABASE
from fuzzfarm.harness.search.scheduler import Scheduler, Strategy

BATCH: Final = 25
"""The number of test cases between two decisions."""
FIRST_EXAMPLES: Final = 1000
"""The most test cases of the first run that come before any guided one."""
GROWTHS: Final = (1, 1, 1, 2, 2, 5)
"""The factors by which random test cases are larger than Hypothesis's, one at random."""
MACHINE_MUTATION: Final = 20.0
"""The weight of mutation for a state machine, where it adds random test cases of its own."""
STEERED_MUTATION: Final = 0.45
"""The least share of mutation in the gate, because no other strategy aims at the change."""
MAX_SAVED: Final = 20
"""The most failures that are replayed from the example database."""


class Strategies:
    """The strategies of one search. `keep` receives each test case with a new feature."""

    def __init__(
        self,
        search: Search,
        state: Any,
        rng: random.Random,
        keep: Callable[[ConjectureData], None],
        clock: Callable[[], float],
        lender: Lender,
    ) -> None:
        self._search, self._explorer, self._keep, self._clock = search, search.explorer, keep, clock
        self._plain = PlainRuns(self._adopt, rng, state.settings.max_examples, fixed_random(state))
        self.first_run = FirstRun(state.settings)
        self._generated, self._rng, walk = 0, rng, Walk(search.explorer, rng)
        self._goes_on: Callable[[], bool] = lambda: False
        self._lender, self._borrower = lender, Borrower(lender, search.explorer.pool, rng)
        self._solver = Solver(search.explorer, rng)
        search.explorer.on_entry = self._offer_entry
        # Wrong results often need no new branch, so unguided test cases keep a large floor.
        self._scheduler = Scheduler(
            [
                Strategy("hypothesis", self._generate, weight=0.3, floor=0.08),
                Strategy("random", lambda _: self._repeat(self._draw), floor=0.25),
                Strategy("walk", lambda _: self._repeat(walk.step), floor=0.15),
                Strategy(
                    "mutation",
                    lambda _: self._repeat(self._explorer.step),
                    weight=MACHINE_MUTATION if self._explorer.case.rules else 1.0,
                    floor=STEERED_MUTATION if self._explorer.is_steered else 0.05,
                ),
                Strategy(
                    "comparisons",
                    lambda _: self._repeat(self._solver.step),
                    weight=2.0,
                    is_ready=self._solver.has_more,
                ),
                Strategy(
                    "borrowing",
                    lambda _: self._repeat(self._borrow),
                    weight=3.0,
                    is_ready=self._borrower.has_more,
                ),
            ]
        )

    @property
    def is_starting(self) -> bool:
        """Whether a plain run would still generate test cases."""
        has_ended = self._plain.finished or self._search.fingerprints
        return not has_ended and self._generated < FIRST_EXAMPLES

    @property
    def is_exhausted(self) -> bool:
        """Whether every possible test case has run."""
        return self._plain.is_exhausted

    def run_batch(self, goes_on: Callable[[], bool]) -> None:
        """Run at least one test case, and more of a batch as long as `goes_on` returns True."""
        explorer = self._explorer
        if self.is_starting:
            self._continue_first_run(goes_on)
            return
        end = explorer.executions + BATCH
        self._goes_on = lambda: explorer.executions < end and goes_on()
        turn, began_s, finds = self._scheduler.next(), self._clock(), self._finds()
        turn.strategy.step(0.0)
        cost_s = max(self._clock() - began_s, 1 / COUNTED_PER_S)
        self._scheduler.charge(turn, cost_s, self._finds() - finds)

    def _continue_first_run(self, goes_on: Callable[[], bool]) -> None:
        self._plain.run(lambda: self.is_starting and goes_on())
        if not self.is_starting:
            self.first_run.finish(is_complete=self._plain.finished > 0)

    def _offer_entry(self) -> None:
        pool = self._explorer.pool
        self._lender.offer(pool, self._explorer.branches())
        self._solver.add(pool.entries[-1])

    def _finds(self) -> int:
        return self._explorer.finds + len(self._search.fingerprints)

    def _generate(self, _planned_s: float) -> None:
        self._plain.run(self._goes_on)

    def _adopt(self, data: ConjectureData) -> None:
        self._generated += 1
        if self._explorer.adopt(data) is not None:
            self._keep(data)
        if self._explorer.failed or self._explorer.case.skipped:
            self.first_run.abandon()
        else:
            self.first_run.count(data.status)

    def _draw(self) -> ConjectureData | None:
        return self._explorer.skim((), self._rng.choice(GROWTHS))

    def _borrow(self) -> ConjectureData | None:
        return self._explorer.skim(self._borrower.next())

    def _repeat(self, step: Callable[[], ConjectureData | None]) -> None:
        while True:
            if (found := step()) is not None:
                self._keep(found)
            if not self._goes_on():
                return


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
