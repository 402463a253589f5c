"""Divides the time of one test between direct execution and the strategies that use Hypothesis."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.byte_mutation.scheduler import Scheduler, Strategy
from fuzzfarm.harness.engines.choices.direct import self_test
from fuzzfarm.harness.engines.choices.direct.search import MAX_DISAGREEMENTS, DirectSearch, GoesOn
from fuzzfarm.harness.engines.choices.search import COUNTED_PER_S, CaseSearch
from fuzzfarm.harness.workers import servers
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import ConjectureData

BATCH_S: Final = 0.025
"""The effort between two decisions."""
STEERED_MUTATION: Final = 0.6
"""The floor of the mutation of choices in the gate, where only it aims at the change."""
RANDOM_FIRST_S: Final = 0.4
"""The head start of random test cases, which find shallow bugs soonest."""
FRESH_ALONE: Final = 0.4
"""The share of random test cases in a suite's test that cannot run directly."""
UNCONFIRMED: Final = "a test case raised {}, but passed when it was replayed; is the test flaky?"
DISAGREES: Final = "runs slowly through Hypothesis, because direct calls gave other results"


class Plain(NamedTuple):
    """Hypothesis's own engine, and a test of whether it still owes what pytest would run."""

    run: Callable[[GoesOn], None]
    is_owed: Callable[[], bool]


class Mixture:
    """The strategies of one search. `keep` receives each test case with a new feature."""

    def __init__(
        self,
        search: CaseSearch,
        keep: Callable[[ConjectureData], None],
        clock: Callable[[], float],
        plain: Plain | None = None,
    ) -> None:
        self._search = search
        self._keep = keep
        self._clock = clock
        self._plain = plain
        self._goes_on: GoesOn = lambda: False
        self._direct: DirectSearch | None = None
        # A server's failure may not happen twice, and its time hides that of Hypothesis anyway.
        if not servers.are_used() and self_test.passes():
            self._direct = DirectSearch(search.explorer, search.catalog, keep)
            self._direct.on_repeat = search.count_repeat
        self._scheduler = self._new_scheduler()

    def run_batch(self, goes_on: GoesOn) -> None:
        """Run a batch of one strategy, which ends early when `goes_on` returns False."""
        turn = self._scheduler.next()
        began_s = self._clock()
        finds = self._finds()
        self._goes_on = lambda: self._clock() < began_s + BATCH_S and goes_on()
        turn.strategy.step(BATCH_S)
        cost_s = max(self._clock() - began_s, 1 / COUNTED_PER_S)
        self._scheduler.charge(turn, cost_s, self._finds() - finds)
        if self._direct is not None and self._direct.unconfirmed:
            self._search.remark = UNCONFIRMED.format(self._direct.unconfirmed)
        if self._direct is not None and not self._direct.is_usable:
            if self._direct.disagreements >= MAX_DISAGREEMENTS:
                self._search.remark = DISAGREES
            self._direct = None
            self._scheduler = self._new_scheduler()

    def _new_scheduler(self) -> Scheduler:
        direct = self._direct
        explorer = self._search.explorer
        batch = self._batch
        floor = STEERED_MUTATION if explorer.is_steered else 0.05
        step = batch(functools.partial(self._repeat, explorer.step))
        strategies = [Strategy("choices", step, weight=0.2, floor=floor)]
        if self._plain is not None:
            run = batch(self._plain.run)
            is_owed = self._plain.is_owed
            strategies.append(Strategy("hypothesis", run, weight=0.05, floor=0.03))
            strategies.append(Strategy("first run", run, weight=0, floor=0.1, is_ready=is_owed))
            if direct is None:
                explorer.fresh_share = FRESH_ALONE
        if direct is not None:
            is_first = self._search.is_time_limited and not explorer.stored
            head_start_s = RANDOM_FIRST_S if is_first else 0.0
            # Wrong results often need no new branch, so random test cases keep a large floor.
            strategies += [
                Strategy("comparisons", batch(direct.solve), floor=0.25),
                Strategy("mutation", batch(direct.mutate), floor=0.2),
                Strategy("random", batch(direct.generate), floor=0.2, head_start_s=head_start_s),
                Strategy("storing", batch(direct.store), 0.0, 0.04, lambda: direct.has_unstored),
            ]
            if explorer.stored:
                mutate = batch(functools.partial(self._repeat, explorer.mutate_stored))
                strategies.append(Strategy("corpus", mutate, 0.2, 0.15, lambda: explorer.stored))
        return Scheduler(strategies)

    def _batch(self, run: Callable[[GoesOn], None]) -> Callable[[float], None]:
        return lambda _planned_s: run(self._goes_on)

    def _finds(self) -> int:
        explorer = self._search.explorer
        failures = len(self._search.fingerprints)
        if self._direct is None:
            return failures + explorer.finds
        # The explorer's other features lag behind, so it would be paid for finding them again.
        return failures + explorer.pool.passing_branches + self._direct.finds

    def _repeat(self, step: Callable[[], ConjectureData | None], goes_on: GoesOn) -> None:
        while True:
            if (found := step()) is not None:
                self._keep(found)
            if not goes_on():
                return
