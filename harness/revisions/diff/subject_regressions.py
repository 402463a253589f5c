"""Finds the claims that hold on the base, and that the change has broken.

Real code has old flaws next to its new ones, so each step of a reduction must hold on the base. The
base can also be right by luck, when a fix moves an answer into an old flaw. It then breaks the same
rule for most similar inputs.
"""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.revisions.diff.subject_search import Search
from fuzzfarm.harness.workers.protocol.comparisons import (
    VALID,
    Operation,
    Verdict,
    data_of,
    key_of,
)
from fuzzfarm.targets.kit.reduction import smallest

WORK: Final = 20_000_000
"""The counted work for judging and reducing, with the usual budget."""
MOST_REDUCED: Final = 6
"""The number of claims with one failure that are reduced in search of one without an old flaw."""
MOST_OF_RULE: Final = 2
"""The number of regressions for one rule. Further ones are mostly other symptoms of one bug."""
FEWEST_SIMILAR: Final = 4
"""The number of similar inputs that the base must have judged before its pass counts as luck."""
FIRST_CANDIDATES: Final = 16
"""The simpler claims that are made at first. A reduction mostly takes an early one."""
SLOW_FACTOR: Final = 50
"""The factor by which an input's work must have grown, so that its replay looks for a hang."""


@dataclasses.dataclass
class Regressions:
    """The judgement of the differences that a search has found."""

    search: Search
    explained: set[str] = dataclasses.field(default_factory=set)
    """The keys of the inputs that have a claim like one of those."""
    is_complete: bool = True
    """Whether the work has sufficed for all inputs whose answers differ."""
    _work: int = 0
    _clear: list[str] = dataclasses.field(default_factory=list)
    _near_old_flaws: dict[str, str] = dataclasses.field(default_factory=dict)
    """For each rule, the first claim of which a simpler form fails on the base too."""
    _settled: set[str] = dataclasses.field(default_factory=set)
    _reduced: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    _of_rule: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    _broken: set[str] = dataclasses.field(default_factory=set)
    _judged: set[str] = dataclasses.field(default_factory=set)

    @property
    def claims(self) -> dict[str, bool]:
        """The keys of the reduced claims, each with whether it lies next to an old flaw.

        Such a claim is harder to read, so it stands only for a rule that has no other.
        """
        near = (key for rule, key in self._near_old_flaws.items() if not self._of_rule[rule])
        return dict.fromkeys(self._clear, False) | dict.fromkeys(near, True)

    def find(self) -> None:
        """Judge the inputs whose answers differ, until the work is done."""
        search = self.search
        self._add_fatal([*search.answers])
        different = filter(search.differs, search.answers)
        answered = (key for key in different if not search.answers[key][1].hangs)
        for number, key in enumerate(search.by_turns(answered)):
            is_late = number % 16 == 0 and search.is_late(1.4)
            if is_late or self._work >= max(search.scale, 0.5) * WORK:
                self.is_complete = False
                break
            self.judge(key)

    def _add_fatal(self, keys: Sequence[str]) -> None:
        """Leave the first input that may hang, or that ends the process, to a clean process."""
        for key in keys:
            old, new = self.search.answers[key]
            is_slower = new.is_slow and old.work * SLOW_FACTOR < new.work
            if self.search.is_fatal(key) or (is_slower and not old.has_failed):
                if self.search.now.is_spent:  # listing the claims does not call the code
                    self.search.now.ends -= 1
                claims = self._claims_of(key)
                # Targets put the claim about the whole input at one of the ends.
                self._clear += (*claims[-1:], *claims[:1])
                if new.hangs and claims:
                    self.explained.add(key)
                return

    def _claims_of(self, key: str) -> list[str]:
        return [*(self.search.now.ask_one(Operation.CLAIMS, key) or ())]

    def judge(self, key: str) -> None:
        """Add the regressions among the claims of an input."""
        claims = self._claims_of(key)
        if not self._broken.isdisjoint(claims):
            self.explained.add(key)
        claims = [claim for claim in dict.fromkeys(claims) if claim not in self._judged]
        self._judged.update(claims)
        replies = self.search.now.ask(Operation.VERDICT, claims)
        verdicts = [self._charged(reply) for reply in replies]
        for claim, verdict in zip(claims, verdicts, strict=False):
            failure = verdict.failure
            if not failure or not self._holds_on_base(claim):
                continue
            if self._of_rule[verdict.rule] >= MOST_OF_RULE:
                self._settled.add(failure)
            if failure not in self._settled and self._reduced[failure] < MOST_REDUCED:
                self._reduced[failure] += 1
                self._reduce(claim, verdict)
            if failure in self._settled or verdict.rule in self._near_old_flaws:
                self.explained.update((key, key_of(VALID, data_of(key))))
                self._broken.add(claim)

    def _reduce(self, claim: str, verdict: Verdict) -> None:
        base, now = self.search.base, self.search.now
        ends = base.ends + now.ends
        cost = 0
        meets_old_flaw = False

        def is_regression(candidate: str) -> bool:
            nonlocal cost, meets_old_flaw
            found = self._charged(now.ask_one(Operation.VERDICT, candidate))
            cost = found.work
            if not found.failure or found.rule != verdict.rule:
                return False
            holds = self._holds_on_base(candidate)
            meets_old_flaw |= not holds
            return holds

        def cost_of(_candidate: str) -> float:
            return cost if base.ends + now.ends == ends else math.inf  # a hang takes seconds

        budget = (now.ask_one(Operation.REDUCING_WORK) or 0) - verdict.work
        reduced = smallest(claim, self._simpler, is_regression, budget, cost_of)
        if not meets_old_flaw:
            self._settled.add(verdict.failure)
            self._of_rule[verdict.rule] += 1
            self._clear.append(reduced)
        elif verdict.rule not in self._near_old_flaws and not self._is_luck(reduced, verdict.rule):
            self._near_old_flaws[verdict.rule] = reduced

    def _simpler(self, claim: str) -> Iterator[str]:
        start, end = 0, FIRST_CANDIDATES
        while made := self.search.now.ask_one(Operation.SMALLER_CLAIMS, (claim, start, end)):
            yield from made
            if len(made) < end - start:
                return
            start, end = end, 4 * end

    def _is_luck(self, claim: str, rule: str) -> bool:
        """Return whether the base breaks a rule for most inputs that resemble that of a claim."""
        for operation in (Operation.EQUIVALENT_CLAIMS, Operation.MUTATED_CLAIMS):
            breaks = []
            for claims in self.search.now.ask_one(operation, claim) or ():
                verdicts = [*map(self._charged, self.search.base.ask(Operation.VERDICT, claims))]
                if any(verdict.is_known for verdict in verdicts):
                    breaks.append(any(verdict.rule == rule for verdict in verdicts))
            if len(breaks) >= FEWEST_SIMILAR and 2 * sum(breaks) > len(breaks):
                return True
        return False

    def _holds_on_base(self, claim: str) -> bool:
        verdict = self._charged(self.search.base.ask_one(Operation.VERDICT, claim))
        return verdict.is_known and not verdict.failure

    def _charged(self, reply: Sequence[object] | None) -> Verdict:
        verdict = Verdict._make(reply) if reply else Verdict("", "", 0, is_known=False)
        self._work += verdict.work
        return verdict
