"""The loop: pick a test case, mutate it, run it, keep it when it shows something new."""

from __future__ import annotations

import itertools
import random
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices.cases import Case, Steps
from fuzzfarm.harness.engines.choices.feedback import Feature, Feedback
from fuzzfarm.harness.engines.choices.internals import ConjectureData, Status
from fuzzfarm.harness.engines.choices.mutate import Mutator
from fuzzfarm.harness.engines.choices.pool import Entry, Pool
from fuzzfarm.harness.engines.choices.provider import Guided, Recorder
from fuzzfarm.harness.engines.choices.states import States
from fuzzfarm.harness.engines.choices.trees import Token, Value, tree_of
from fuzzfarm.harness.workers import leaks

FRESH: Final = 0.1
"""Share of all choices that are drawn in test cases made wholly by chance, which are longer."""
EARLY: Final = 100
"""Test cases of a machine in which nearly all is left to chance: it finds soonest what is not deep,
and a slow machine has no more than these in its first minute."""
FRESH_EARLY: Final = 0.9
"""Share of the choices of these that are drawn in test cases made wholly by chance."""
_EACH: Final = 10
"""Choices that take as long as what each test case takes beside them."""
ONWARD: Final = 0.1
"""How often a test case that showed nothing new is taken one step further all the same."""
REPAIR: Final = 0.2
"""How often a test case that lost an equality is put right and run again."""
REPAIR_SUM: Final = 0.8
"""How often it is where the equality looks like a checksum's: behind that, nothing of it ran."""
_SUMS_APART: Final = 256
"""Least difference of two numbers that are taken for checksums."""
_LATEST: Final = 20
"""Comparisons in vain that this looks at: the last ones ended the test case."""
STOP: Final = 0.15
"""How likely a machine stops after each step that no kept test case had."""
_KEPT_OPERANDS: Final = 200
MAX_EVENTS: Final = 1000
"""Distinct events that count as features. A test that puts its data into `event()` would otherwise
have every test case kept."""


class Rarity:
    """Which features were seen in exactly one, and which in several, of sampled executions."""

    def __init__(self) -> None:
        self.sampled = 0
        self._once: set[Feature] = set()
        self._again: set[Feature] = set()

    def add(self, features: set[Feature]) -> None:
        """Count one execution."""
        self.sampled += 1
        self._again |= self._once & features
        self._once |= features

    @property
    def seen(self) -> int:
        """Distinct features in the sample."""
        return len(self._once)

    @property
    def singletons(self) -> int:
        """Features seen in exactly one of the executions."""
        return len(self._once) - len(self._again)


class Explorer:
    """State of the search for one test. `keep` is told of each failure and its choices.

    `recorder` gives, before each execution, what writes its choices down.
    """

    def __init__(
        self,
        case: Case,
        feedback: Feedback,
        rng: random.Random,
        keep: Callable[[BaseException, ConjectureData], None],
        *,
        words: Sequence[Value] = (),
        recorder: Callable[[], Recorder | None] = lambda: None,
    ) -> None:
        self.pool = Pool(rng)
        self.executions = 0
        self.valid = False
        """Whether any test case was one: `assume` and `filter` may refuse them all."""
        self.rarity = Rarity()
        self.sample = False
        """The next execution belongs to the sample."""
        self.failed = False
        """The latest execution failed."""
        self.case = case
        """May be replaced by the same test with other arguments."""
        self._early = EARLY if case.rules else 0
        self._feedback = feedback
        self._rng = rng
        self._keep = keep
        self._recorder = recorder
        self._data = ConjectureData.for_choices(())
        self._mutator = Mutator(self.pool, rng, words)
        self._states = States()
        self._events: set[tuple[str, str]] = set()
        self._new = False
        """The latest execution showed something new."""
        self._spent = self._fresh = 0
        """Choices so far, and those of test cases made wholly by chance."""

    def step(self) -> ConjectureData | None:
        """Data of one more execution when it showed a feature that nothing showed before; else
        None."""
        share = FRESH if self.executions > self._early else FRESH_EARLY
        if not len(self.pool) or self._fresh < share * self._spent:
            found = self.attempt(())
            self._fresh += _EACH + len(self._data.nodes)
            return found
        entry = self.pool.pick()
        found = self.attempt(self._mutator.mutate(entry))
        self._mutator.learn(self._new)
        chance, repair = self._rng.random(), REPAIR_SUM if self._ends_at_a_sum() else REPAIR
        if found is None and (chance < ONWARD or (chance < repair and self._lost(entry))):
            self._data.freeze()
            latest = tuple(self._feedback.operands[-_LATEST:])
            tokens = self._mutator.repair(Entry(tree_of(self._data), entry.size, latest))
            found = None if tokens is None else self.attempt(tokens)
        return found

    def _ends_at_a_sum(self) -> bool:
        """Whether the last comparison in vain was of numbers as far apart as two checksums are."""
        left, right = self._feedback.operands[-1] if self._feedback.operands else (0, 0)
        return type(left) is int and type(right) is int and abs(left - right) >= _SUMS_APART

    def _lost(self, entry: Entry) -> bool:
        """Whether the latest execution failed a comparison that this entry's was equal in."""
        apart = self._feedback.apart
        return any(apart.get(place) for place in entry.reached)

    def attempt(self, tokens: Sequence[Token]) -> ConjectureData | None:
        """Run these tokens, and what chance adds; as `step`."""
        if leaks.watch is not None:
            leaks.watch.before_execution()
        data = self._data = ConjectureData(
            random=self._rng,
            provider=Guided,
            provider_kw={"tokens": tokens, "stop": STOP if tokens else 0.0},
            observer=self._recorder(),
        )
        return self._judge(data, *self._run(data))

    def replay(self, choices: Sequence[Any]) -> ConjectureData | None:
        """Run stored choices as they are; as `step`."""
        if leaks.watch is not None:
            leaks.watch.before_execution()
        data = ConjectureData.for_choices(choices, observer=self._recorder())
        return self._judge(data, *self._run(data))

    def execute(self, data: ConjectureData) -> Status:
        """Status of an execution outside of the search; what the test raises escapes."""
        recorder = self._recorder()
        self._feedback.begin()
        self.executions += 1
        if recorder is not None and data.prefix:
            for choice in data.prefix:
                if isinstance(choice, int | float | str | bytes):
                    recorder.note(choice)
        return self.case.execute(data)

    def _run(self, data: ConjectureData) -> tuple[Status, set[Feature]]:
        """How the test case ended, and what it showed."""
        steps = data._stateful_run_times = Steps()
        self._feedback.begin()
        self.executions += 1
        self.failed = False
        try:
            status = self.case.execute(data)
        except BaseException as error:  # every escape is a finding; that is the farm's job
            self._keep(error, data)
            self.failed = True
            status = Status.INTERESTING
        self.valid = self.valid or status in (Status.VALID, Status.INTERESTING)
        self._spent += _EACH + len(data.nodes)
        features: set[Feature] = {*self._feedback.branches()}
        for event in ((key, str(value)) for key, value in data.events.items()):
            if len(self._events) < MAX_EVENTS:
                self._events.add(event)
            if event in self._events:
                features.add(event)
        for label, value in data.target_observations.items():
            features.add((label, _bucket(value)))
            self._feedback.apart[label] = -value
        if steps.order:
            features.update(("step", name) for name in steps.order)
            # The state in which it ended: of those on the way, shorter test cases are examples.
            features.update(self._states.features(data.hypothesis_runner))
        return status, features

    def _judge(
        self,
        data: ConjectureData,
        status: Status,
        features: set[Feature],
    ) -> ConjectureData | None:
        pool = self.pool
        # A copy: what collects garbage, and other threads, may run the subject's code at any time.
        apart = self._feedback.apart.copy()
        pool.see(features)
        self._new = False
        if self.sample:
            self.sample = False
            self.rarity.add(features)
        if status not in (Status.VALID, Status.INVALID):
            return None
        size = (status is Status.INVALID, len(data.nodes), data.length)
        won, fresh = pool.gains(features, apart, size)
        self._new = fresh
        if not won:
            return None
        operands = dict.fromkeys(itertools.islice(self._feedback.operands, 10 * _KEPT_OPERANDS))
        data.freeze()
        tree = tree_of(data)
        if not tree.values:
            return None
        reached = frozenset(goal for goal, far in apart.items() if far == 0 and type(goal) is int)
        pool.add(Entry(tree, size, tuple(operands)[:_KEPT_OPERANDS], reached), won)
        return data if fresh and status is Status.VALID else None


def _bucket(value: float) -> int:
    """A target's value, so that each doubling counts as new."""
    whole = int(value) if abs(value) < 1e300 else 0
    return whole.bit_length() if whole >= 0 else -whole.bit_length()
