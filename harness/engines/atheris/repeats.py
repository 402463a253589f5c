"""Steers mutations away from inputs that only repeat a known failure, but not from its neighbours.

- libFuzzer mutates its previous result again. After a repeat, the parent is mutated instead.
- A parent whose children mostly repeat a failure gives most of its turns to another input.
- A mutation that a learned rule predicts to be a repeat is drawn again. Such inputs keep a share of
  the effort, which tests the rule and reaches other failures with the same bytes.
- A failing input that reached a new branch is mutated for a while, although it is never stored.
  The way to the code behind a failure often leads through it.
"""

from __future__ import annotations

import collections
import dataclasses
import random
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.atheris import repeat_rules
from fuzzfarm.harness.engines.atheris.mutator import Seeded
from fuzzfarm.harness.engines.atheris.repeat_rules import Rule, outline
from fuzzfarm.harness.engines.atheris.shares import Effort, Share
from fuzzfarm.harness.failures.failure import Hang

PREDICTED: Final = 0.05
"""The share of the effort for repeats that a rule has predicted."""
NEIGHBOURS: Final = 0.06
"""The share of the effort for mutations of failing inputs, which are often slow even if they pass.
"""
TOLERATED: Final = 0.03
"""The share of the effort that the other repeats of one failure may take without a new rule."""
NEIGHBOUR_EVERY: Final = 8
"""The rarity of mutations of failing inputs. It is squared when their turns are used up."""
NEIGHBOUR_TURNS: Final = 4000
"""The number of mutations of failing inputs at that rate, for each one that is kept."""
REDRAWS: Final = 4
MOST_RULES: Final = 24
MOST_PARENTS: Final = 2048
SAMPLE: Final = 256
"""The number of passing inputs that rules are learned from. Learning starts with a quarter."""
EXPENSIVE: Final = 1000
"""The executions that a hang, exhausted memory or a restart counts as in a deterministic run."""
RESTART_S: Final = 0.1
"""The time that a process crash is assumed to cost outside the worker."""


@dataclasses.dataclass(slots=True)
class _Failure:
    """The repeats of one failure that no rule has predicted."""

    share: Share
    examples: collections.deque[bytes] = dataclasses.field(
        default_factory=lambda: collections.deque(maxlen=16)
    )
    count: int = 0
    learns_at: int = repeat_rules.SUPPORT + 1


class Repeats:
    """The known failures of one worker. `fatal` are inputs that crashed its predecessors.

    With `keeps_form`, the mutator gets only whole inputs that have passed, as from libFuzzer.
    """

    def __init__(
        self,
        effort: Effort,
        reached: Callable[[], int],
        seed: int,
        fatal: Sequence[bytes] = (),
        *,
        keeps_form: bool = False,
    ) -> None:
        self._effort, self._reached = effort, reached
        self._rng = random.Random(seed)
        self._fatal = [*map(outline, fatal)]
        self._keeps_form = keeps_form
        self._is_active = bool(fatal) or keeps_form
        self._predicted = Share(effort, PREDICTED)
        if fatal:  # this process has used its effort so far for starting again
            self._predicted.spent = (
                EXPENSIVE if effort.is_deterministic else RESTART_S + effort.now()
            )
        self._neighbours = Share(effort, NEIGHBOURS, has_credit=True)
        self._failures: dict[str, _Failure] = {}
        self._rules: list[Rule] = []
        self._passing: collections.deque[bytes] = collections.deque(maxlen=SAMPLE)
        self._parents: dict[bytes, list[int]] = {}
        """The numbers of children and of repeats for each parent that has had a repeat."""
        self._kept: collections.deque[bytes] = collections.deque(maxlen=64)
        self._turns = self._calls = self._branches = 0
        self._parent = self._harmless = b""
        self._made: bytes | None = None
        self._began = 0.0
        self._rule: Rule | None = None
        """The rule that matches the latest mutation."""
        self._is_neighbour = self._has_failed = False

    def failed(self, fingerprint: str, error: BaseException, data: bytes) -> None:
        """Record that an input has failed with the fingerprint `mark`."""
        self._is_active = True
        is_new = fingerprint not in self._failures
        is_worth_mutating = is_new or (data == self._made and self._reached() > self._branches)
        if is_worth_mutating and not self._keeps_form:
            self._kept.append(data)
            self._turns += NEIGHBOUR_TURNS
        if is_new:
            self._failures[fingerprint] = _Failure(Share(self._effort, TOLERATED))
        if data != self._made:
            return
        self._has_failed = True
        if isinstance(error, (Hang, MemoryError)):
            self._effort.add(EXPENSIVE)
        if not is_new:
            self._charge(self._failures[fingerprint], data)

    def steering(self, usual: Seeded) -> Seeded:
        """Return `usual`, steered by the failures from the first one on."""

        def mutate(data: bytes, max_size: int, seed: int) -> bytes:
            if not self._is_active:
                return usual(data, max_size, seed)
            now = self._effort.now()
            parent = self._parent = self._fitted(self._choose_parent(data, now), max_size) or data
            made = usual(parent, max_size, seed)
            self._rule = None
            if self._rules and not self._is_neighbour:
                for _ in range(REDRAWS):
                    self._rule = self._rule_for(made)
                    if self._rule is None or self._predicted.is_left(now):
                        break
                    # The parent itself may match, and then nearly all of its children do.
                    self._parent = self._fitted(self._harmless, max_size) or parent
                    made = usual(self._parent, max_size, self._rng.getrandbits(32))
                else:
                    self._rule = self._rule_for(made)
            self._made, self._began, self._branches = made, now, self._reached()
            return made

        return mutate

    def admits(self, data: bytes) -> bool:
        """Return whether to execute an input that is no mutation, and expect its result if so."""
        if not self._is_active:
            return True
        self._conclude()
        now, rule = self._effort.now(), self._rule_for(data)
        if rule is not None and not self._predicted.is_left(now):
            return False
        self._made, self._began, self._branches = data, now, self._reached()
        self._rule, self._parent = rule, b""
        return True

    def _fitted(self, parent: bytes, max_size: int) -> bytes:
        """Return a parent within the size limit, or b"" if it may not be truncated."""
        return b"" if self._keeps_form and len(parent) > max_size else parent[:max_size]

    def _conclude(self) -> None:
        if self._is_neighbour:
            self._neighbours.spent += self._effort.now() - self._began
        if not self._has_failed and self._made is not None:
            self._note_pass(self._made)
        self._made = None
        self._has_failed = self._is_neighbour = False

    def _choose_parent(self, data: bytes, now: float) -> bytes:
        """Conclude the previous mutation, and return the input to mutate in place of `data`."""
        is_chained = data == self._made
        if is_chained and (self._has_failed or self._is_neighbour):
            data = self._harmless if self._is_neighbour else self._parent
        self._conclude()
        self._calls += 1
        every = NEIGHBOUR_EVERY if self._turns else NEIGHBOUR_EVERY**2
        if self._kept and not self._calls % every and self._neighbours.is_left(now):
            self._turns = max(self._turns - 1, 0)
            self._is_neighbour = True
            return self._kept[-1 - int(self._rng.random() ** 2 * len(self._kept))]
        if (record := self._parents.get(data)) is not None:
            children, repeats = record
            if repeats >= 4 and 2 * repeats > children and self._rng.random() < 0.75:
                return self._harmless or data
            record[0] += 1
        if not is_chained and (not self._rules or self._rule_for(data) is None):
            self._harmless = data
        return data

    def _note_pass(self, data: bytes) -> None:
        if (rule := self._rule) is not None:
            rule.tried += 1
            if rule.is_refuted and rule in self._rules:
                self._rules.remove(rule)
        if len(self._passing) < SAMPLE or rule is not None or not self._calls % 7:
            self._passing.append(outline(data))
            if self._fatal and len(self._passing) in (SAMPLE // 16, SAMPLE // 2):
                self._learn_fatal()

    def _rule_for(self, data: bytes) -> Rule | None:
        text = outline(data)
        for rule in self._rules:
            if rule.matches(text):
                return rule
        return None

    def _charge(self, failure: _Failure, data: bytes) -> None:
        now = self._effort.now()
        cost = now - self._began
        if self._is_neighbour:
            return
        if len(self._parents) >= MOST_PARENTS:
            self._parents.clear()
        self._parents.setdefault(self._parent, [1, 0])[1] += 1
        if self._rule is not None:
            self._rule.tried += 1
            self._rule.confirmed += 1
            self._predicted.spent += cost
            return
        failure.share.spent += cost
        failure.examples.append(outline(data))
        failure.count += 1
        is_ready = failure.count >= failure.learns_at and len(self._passing) >= SAMPLE // 4
        if is_ready and not failure.share.is_left(now):
            failure.learns_at = failure.count + min(2 + failure.count // 4, 512)
            if self._learn([*failure.examples]) is not None:
                failure.examples.clear()

    def _learn(self, examples: Sequence[bytes]) -> Rule | None:
        rule = repeat_rules.learn(examples, [*self._passing])
        if rule is not None:
            self._rules = [*self._rules[1 - MOST_RULES :], rule]
        return rule

    def _learn_fatal(self) -> None:
        """Learn rules for the process crashes: first from a few inputs, and then from more."""
        left, self._rules = self._fatal, []
        while (rule := self._learn(left)) is not None:
            left = [text for text in left if not rule.matches(text)]
