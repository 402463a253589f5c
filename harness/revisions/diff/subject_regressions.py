"""Finds the claims that hold on the base, and that the change has broken.

The base is often right by luck: a fix moves an answer into an old flaw. A claim is therefore
reduced on today's code alone, and counts only if the base keeps the reduced one too.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.revisions.diff.subject_search import Search
from fuzzfarm.harness.workers.protocol.comparisons import (
    VALID,
    WIDE,
    Operation,
    Verdict,
    data_of,
    key_of,
    source_of,
)

WORK: Final = 14_000_000
"""The counted work for judging and reducing, with the usual budget."""
MOST_REDUCED: Final = 6
"""The number of claims with one failure that are reduced, unless one of them is a regression."""
MOST_OF_RULE: Final = 2
"""The number of regressions for one rule. Further ones are mostly other symptoms of one bug."""
SLOW_FACTOR: Final = 50
"""The factor by which an input's work must have grown, so that its replay looks for a hang."""


@dataclasses.dataclass
class Regressions:
    """The judgement of the differences that a search has found."""

    search: Search
    claims: list[str] = dataclasses.field(default_factory=list)
    """The keys of the reduced claims, whose source is their check."""
    explained: set[str] = dataclasses.field(default_factory=set)
    """The keys of the inputs that have a claim like one of those."""
    _work: int = 0
    _settled: set[str] = dataclasses.field(default_factory=set)
    _reduced: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    _of_rule: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    _broken: set[str] = dataclasses.field(default_factory=set)
    _judged: set[str] = dataclasses.field(default_factory=set)

    def find(self) -> None:
        """Judge the inputs whose answers differ, until the work is done."""
        search = self.search
        wide = [key for key in search.answers if source_of(key) == WIDE]
        self._add_fatal(wide)
        answered = (key for key in wide if search.differs(key) and not search.answers[key][1].hangs)
        for number, key in enumerate(search.by_turns(answered)):
            if self._work >= max(search.scale, 0.5) * WORK:
                break
            if number % 16 == 0 and search.is_late(1.4):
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
                self.claims += dict.fromkeys((*claims[-1:], *claims[:1]))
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
            if failure in self._settled:
                self.explained.update((key, key_of(VALID, data_of(key))))
                self._broken.add(claim)

    def _reduce(self, claim: str, verdict: Verdict) -> None:
        reduced, work = self.search.now.ask_one(Operation.REDUCED, claim) or (claim, 0)
        self._work += work
        if self._holds_on_base(reduced):
            self._settled.add(verdict.failure)
            self._of_rule[verdict.rule] += 1
            if reduced not in self.claims:
                self.claims.append(reduced)

    def _holds_on_base(self, claim: str) -> bool:
        verdict = self._charged(self.search.base.ask_one(Operation.VERDICT, claim))
        return verdict.is_known and not verdict.failure

    def _charged(self, reply: Sequence[object] | None) -> Verdict:
        verdict = Verdict._make(reply) if reply else Verdict("", "", 0, is_known=False)
        self._work += verdict.work
        return verdict
