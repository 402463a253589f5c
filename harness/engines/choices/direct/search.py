"""The loop of direct execution. Its finds count only when the explorer has replayed them."""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.harness.engines.choices.cases import stored
from fuzzfarm.harness.engines.choices.direct import mutations, operands
from fuzzfarm.harness.engines.choices.direct.catalog import Catalog
from fuzzfarm.harness.engines.choices.direct.draws import Draws, Style
from fuzzfarm.harness.engines.choices.direct.frontier import (
    MARKS,
    CaseCoverage,
    Frontier,
    KeptCase,
    Lead,
)
from fuzzfarm.harness.engines.choices.direct.nodes import Node, NodeIndex
from fuzzfarm.harness.engines.choices.direct.runner import CaseResult, DirectRunner
from fuzzfarm.harness.engines.choices.explore import EARLY, Explorer, is_cheap
from fuzzfarm.harness.engines.choices.pool import PooledCase
from fuzzfarm.harness.workers.failure_paths import MAX_PATHS, path_of
from fuzzfarm.harness.workers.failure_recorder import let_go
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import ConjectureData, Status
from fuzzfarm.targets.support.stored_choices import choices_from_bytes
from fuzzfarm.targets.toolkit import costs

ALWAYS: Final = 5
"""The number of occurrences of a failure that are all replayed."""
MUTANTS: Final = 6
"""The number of mutants for each choice of a lead."""
REPAIR: Final = 0.2
"""The probability that a measured test case is followed by one with a compared value."""
MEASURED_RANDOM: Final = 0.3
"""The probability of a random test case, instead of a lead, when comparisons are measured."""
MAX_DISAGREEMENTS: Final = 4
"""The number of differing replays at which a test is left to Hypothesis."""
MAX_WAITING: Final = 2000
"""The most test cases of the corpus that wait to become leads. The oldest are dropped."""
ITEM_BYTES: Final = 400
"""A generous estimate of the memory of a lead or a kept choice, which must not look like a leak."""
_TAKEN: Final = bytes(map(bool, range(256)))
"""A table that drops the hit counts, so that a failure in a longer loop does not look new."""
_RANDOM_STYLES: Final = [
    Style(growth, reuse, swarm, fuel)
    for growth, fuel in ((0.3, 30), (1, 60), (1, 200), (1, 400), (2, 200), (4, 200), (12, 400))
    for reuse in (0, 0, 0.15, 0.5)
    for swarm in (0, 0.5, 1)
]
_MUTANT_STYLES: Final = [
    Style(growth, reuse, swarm, fuel=30)
    for growth in (0.4, 1)
    for reuse in (0, 0.3, 0.6)
    for swarm in (0, 0, 0.5)
]
GoesOn = Callable[[], bool]


class DirectSearch:
    """The direct search of one test. `keep` receives each replay that has a new feature."""

    def __init__(
        self, explorer: Explorer, catalog: Catalog, keep: Callable[[ConjectureData], None]
    ) -> None:
        self.executions = self.finds = self.disagreements = 0
        self.on_repeat: Callable[[str], None] = lambda _: None
        """Is called with the fingerprint for each direct call that has a confirmed failure."""
        self.unconfirmed = ""
        """The type of the latest error that its replay did not raise."""
        self.is_blocked = False
        """Whether the test has had an error without a verdict, which must be counted each time."""
        self._explorer = explorer
        self._keep = keep
        self._rng = catalog.rng
        self._failures = Failures()
        self._replays = self._rejected_replays = 0
        self._measures = self._is_replaying = False
        self._stored: set[int] = set()
        self._begin(catalog)
        explorer.on_entry = self._note_entry

    @property
    def is_usable(self) -> bool:
        """Whether the test behaves as it does in Hypothesis."""
        return self.disagreements < MAX_DISAGREEMENTS and not self.is_blocked

    @property
    def has_unstored(self) -> bool:
        """Whether `store` has work."""
        return self.is_usable and bool(self._frontier.unstored)

    def generate(self, goes_on: GoesOn) -> None:
        """Run random test cases."""
        self._run_batch(self._random_cases(), goes_on, measures=False)

    def mutate(self, goes_on: GoesOn) -> None:
        """Run mutants, and look only at their branches."""
        self._run_batch(self._unmeasured, goes_on, measures=False)

    def solve(self, goes_on: GoesOn) -> None:
        """Run mutants, and also look at their comparisons and final states."""
        self._run_batch(self._measured, goes_on, measures=True)

    def store(self, goes_on: GoesOn) -> None:
        """Offer the finds without a new branch to the corpus, so that the next run has them."""
        while self.has_unstored:
            feature, _ = self._frontier.unstored.popitem()
            sample = self._frontier.leads[feature].smallest
            if sample.has_passed and hash(sample.code) not in self._stored:
                self._replay(sample.code, has_failed=False)
                if not goes_on():
                    return

    def _begin(self, catalog: Catalog) -> None:
        self._runner = DirectRunner(catalog)
        self._frontier = Frontier(self._rng)
        self._waiting = collections.deque[PooledCase](self._explorer.pool.entries, MAX_WAITING)
        # A batch of a slow test ends before the work on one lead is done.
        self._measured = self._mutants()
        self._unmeasured = self._mutants()

    def _note_entry(self) -> None:
        if self.is_usable and not self._is_replaying:
            self._waiting.append(self._explorer.pool.entries[-1])

    def _run_batch(self, cases: Iterator[object], goes_on: GoesOn, *, measures: bool) -> None:
        self._measures = measures
        before = self.disagreements
        with calls.batch(self._explorer.case.state):
            for _ in cases:
                if self.disagreements > before or self.is_blocked or not goes_on():
                    break
        catalog = self._runner.catalog
        if self.disagreements and catalog.keeps_values:  # a strategy may have side effects
            self._begin(Catalog(catalog.rng, catalog.words, keeps_values=False))

    def _random_cases(self) -> Iterator[KeptCase]:
        while True:
            yield self._run(self._runner.draws(self._rng.choice(_RANDOM_STYLES)), None)

    def _mutants(self) -> Iterator[KeptCase]:
        random_cases = self._random_cases()
        early = 0 if self._explorer.stored else EARLY
        while True:
            if self._explorer.executions >= early:
                yield from self._adopt_entries()
            is_early = self._explorer.executions < early or not self._frontier.leads
            if is_early or (self._measures and self._rng.random() < MEASURED_RANDOM):
                yield next(random_cases)
            else:
                yield from self._pursue(self._frontier.pick(measures=self._measures))

    def _adopt_entries(self) -> Iterator[KeptCase]:
        """Run a few test cases that the corpus or another strategy has supplied."""
        if not self._measures:  # each runs only once, so it must show all its features
            return
        for _ in range(min(len(self._waiting), MUTANTS)):
            entry = self._waiting.pop()
            if entry.owned and not entry.has_failed:
                yield self._run(self._runner.scripted(entry.choices), None)

    def _pursue(self, lead: Lead) -> Iterator[KeptCase]:
        if self._measures or type(lead.feature) is int:
            yield from self._trim(lead)
        # Many edits mean that the mutants of the smallest test case have begun to repeat.
        share_of_smallest = 0.9 if lead.is_final_state else 0.5
        from_smallest = self._rng.random() * lead.edits < share_of_smallest
        parent = NodeIndex(lead.smallest.root if from_smallest else lead.latest.root)
        if from_smallest:
            mutations.donate(parent, self._rng)
        for _ in range(MUTANTS):
            draws = self._draws_after(parent)
            hint = _aimed(lead, parent, draws) or mutations.mutant(parent, draws, int(lead.edits))
            sample = self._run(draws, hint, lead)
            yield sample
            if self._measures and draws.random() * lead.edits < REPAIR:
                yield from self._repairs(sample, lead)

    def _trim(self, lead: Lead) -> Iterator[KeptCase]:
        """Delete items and steps, so that mutations hit those that matter."""
        for _ in range(MUTANTS):
            if not lead.trims:
                return
            lead.trims -= 1
            parent = NodeIndex(lead.smallest.root)
            draws = self._draws_after(parent)
            if hint := mutations.shortened(parent, draws):
                yield self._run(draws, hint, lead)

    def _repairs(self, sample: KeptCase, lead: Lead) -> Iterator[KeptCase]:
        """Satisfy comparisons of the latest execution one after the other."""
        while True:
            parent = NodeIndex(sample.root)
            draws = self._draws_after(parent)
            pair = operands.recent(self._explorer.feedback, draws)
            if pair is None:
                return
            hint = operands.matched(parent, pair, draws)
            if hint is None:
                return
            sample = self._run(draws, hint, lead)
            yield sample
            if draws.random() < 0.5:
                return

    def _draws_after(self, parent: NodeIndex) -> Draws:
        draws = self._runner.draws(self._rng.choice(_MUTANT_STYLES))
        draws.inherited = parent.by_drawer
        return draws

    def _run(self, draws: Draws, hint: Node | None, lead: Lead | None = None) -> KeptCase:
        explorer = self._explorer
        self.executions += 1
        if recorder := explorer.begin_direct(measures=self._measures):
            draws.record = recorder.replace
        result = self._runner.run(explorer.case, draws, hint)
        size = len(result.code) + costs.spent()
        sample = KeptCase(result.root, result.code, size, result.status is Status.VALID)
        coverage = self._coverage(draws)
        if lead is not None:
            self._frontier.follow(lead, sample, coverage)
        is_costly = result.error is not None and not is_cheap(result.error)
        is_fit = result.status is not Status.OVERRUN and not is_costly
        leads = len(self._frontier.leads)
        if is_fit and self._frontier.add(sample, coverage):
            new_leads = len(self._frontier.leads) - leads
            choices = len(sample.code) // 2  # a small integer takes two bytes
            explorer.note_memory(ITEM_BYTES * (new_leads + choices))
            self._note_find(sample, draws)
        if result.error is not None:
            self._confirm(result, result.error, coverage)
        elif sample.has_passed and not explorer.valid:
            self._replay(sample.code, has_failed=False)
        return sample

    def _coverage(self, draws: Draws) -> CaseCoverage:
        explorer = self._explorer
        feedback = self._explorer.feedback
        others = explorer.features.of_direct(draws.data, draws.rules, with_state=self._measures)
        if explorer.sample:
            explorer.add_sample({*feedback.branches()})
        marks = feedback.counts().translate(MARKS)
        # Copy it, because finalizers and other threads may run the subject's code at any time.
        return CaseCoverage(marks, others, feedback.apart.copy(), feedback.nearest)

    def _note_find(self, sample: KeptCase, draws: Draws) -> None:
        explorer = self._explorer
        if not sample.has_passed:
            return
        mutations.donate(NodeIndex(sample.root), self._rng)
        if draws.script is not None:
            self._stored.add(hash(sample.code))
            return
        self.finds += 1
        has_new_rule = not all(explorer.pool.has_seen(("step", name)) for name in draws.rules)
        if has_new_rule or not explorer.pool.covers(explorer.branches()):
            self._replay(sample.code, has_failed=False)

    def _confirm(self, result: CaseResult, error: BaseException, coverage: CaseCoverage) -> None:
        branches = int.from_bytes(coverage.marks.translate(_TAKEN), "little")
        known = self._failures.like(error)
        if known.add(branches, len(result.code)):
            self._replay(result.code, has_failed=True)
            known.fingerprint = self._explorer.fingerprint
            # A reused value explains the error if the strategy's function has side effects.
            if self._explorer.passed is not None and not self._runner.catalog.keeps_values:
                self.unconfirmed = type(error).__name__
        if known.fingerprint is not None:
            self.on_repeat(known.fingerprint)

    def _replay(self, code: bytes, *, has_failed: bool) -> None:
        """Run a test case in Hypothesis, which reports its failure and measures its coverage."""
        explorer = self._explorer
        self._is_replaying = True
        choices: tuple[Any, ...] = choices_from_bytes(code) or ()
        if not has_failed:
            self._stored.add(hash(code))
        found = explorer.replay(choices)
        self._is_replaying = False
        if explorer.failed and explorer.fingerprint is None:  # for example, the sandbox stopped it
            self.is_blocked = True
        self._replays += 1
        passed = explorer.passed
        is_comparable = passed is not None and (has_failed or stored(passed) == code)
        if explorer.failed or is_comparable:
            if explorer.failed != has_failed:
                self.disagreements += 1
        elif explorer.case.held is None:
            # The drawers only estimate the depth of nesting, so a few rejections are expected.
            self._rejected_replays += 1
            if self._rejected_replays > 2 + self._replays / 10:
                self.disagreements += 1
        if found is not None:
            self._keep(found)


def _aimed(lead: Lead, parent: NodeIndex, draws: Draws) -> Node | None:
    """Sometimes return a mutant that suits the lead. Such mutants are few, and soon repeat."""
    if lead.operands is not None and draws.random() * lead.edits < 0.35:
        return operands.matched(parent, lead.operands, draws)
    if lead.is_final_state and draws.random() < 0.7:
        return mutations.extended(parent, draws)
    return None


@dataclasses.dataclass(slots=True)
class FailureHistory:
    """The occurrences of one failure."""

    fingerprint: str | None = None
    """The result of the latest replay, if that has failed."""
    count: int = 0
    size: float = math.inf
    in_all: int = -1
    """The branches that every occurrence has taken, as bits."""
    in_any: int = 0

    def add(self, branches: int, size: int) -> bool:
        """Count an occurrence, and return whether it is new, smaller, or may have another cause."""
        self.count += 1
        differs = bool(self.in_all & ~branches or branches & ~self.in_any)
        is_smaller = size < self.size
        self.in_all &= branches
        self.in_any |= branches
        self.size = min(size, self.size)
        # A second cause may take the same branches, so replays go on, but ever more rarely.
        is_square = math.isqrt(self.count) ** 2 == self.count
        is_due = self.count <= ALWAYS or is_square
        return differs or is_smaller or is_due or self.fingerprint is None


class Failures:
    """The failures of one test, by their code locations and messages."""

    def __init__(self) -> None:
        self._known: dict[object, FailureHistory] = {}

    def like(self, error: BaseException) -> FailureHistory:
        """Return the earlier occurrences of an error."""
        let_go(error)
        if len(self._known) >= MAX_PATHS:
            self._known.clear()
        return self._known.setdefault(path_of(error), FailureHistory())
