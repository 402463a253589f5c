"""The fuzzing loop: pick a test case, mutate it, run it, and keep it if it has a new feature."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from fuzzfarm.harness.changes import focus
from fuzzfarm.harness.engines.choices.cases import Case, Steps
from fuzzfarm.harness.engines.choices.feedback import Feature, Feedback, Operands, server_branches
from fuzzfarm.harness.engines.choices.internals import ConjectureData, Status
from fuzzfarm.harness.engines.choices.known_failures import KnownFailures
from fuzzfarm.harness.engines.choices.mutate import Mutator
from fuzzfarm.harness.engines.choices.pool import Entry, Pool
from fuzzfarm.harness.engines.choices.provider import Bias, Guided, Recorder
from fuzzfarm.harness.engines.choices.sequences import Sequences
from fuzzfarm.harness.engines.choices.states import States
from fuzzfarm.harness.engines.choices.trees import Token, Value, tree_of
from fuzzfarm.harness.workers import servers
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.targets.support.secrets import subject_files

if TYPE_CHECKING:
    from fuzzfarm.harness.injection.steering import Steering

FRESH: Final = 0.1
"""The fraction of all drawn choices that go to fully random test cases.

The budget counts choices because random test cases are longer than mutated ones.
"""
EARLY: Final = 100
"""The number of initial test cases of a state machine that are almost all fully random.

Random generation finds shallow bugs soonest, and a slow state machine runs no more test cases than
this in its first minute.
"""
FRESH_EARLY: Final = 0.9
"""The value that replaces `FRESH` during the first `EARLY` test cases."""
STALE: Final = 150
"""The number of test cases without a new feature after which a state machine's pool is stale."""
FRESH_STALE: Final = 0.6
"""The value that replaces `FRESH` while the pool is stale.

Long random test cases try many more orders of steps than the short ones in the pool do.
"""
_EACH: Final = 10
"""The fixed overhead of a test case, expressed as a number of choices."""
ONWARD: Final = 0.1
"""The probability that a mutant without new features still gets a follow-up repair mutation."""
REPAIR: Final = 0.2
"""The probability that a mutant that broke an equality comparison is repaired and run again."""
REPAIR_SUM: Final = 0.8
"""The value that replaces `REPAIR` if the comparison looks like a checksum test, which keeps the
rest of the input from being processed.
"""
_SUMS_APART: Final = 256
"""The minimum difference between two compared numbers for them to count as checksums."""
_LATEST: Final = 20
"""The number of most recent unequal comparisons that a repair uses. These ended the test case."""
STOP: Final = 0.15
"""The probability that a state machine stops after each step beyond those of the mutated test
case."""
NARROW: Final = 0.5
"""The share of a state machine's test cases in which each strategy keeps to a few values."""
NARROW_OTHERS: Final = 0.1
"""The value that replaces `NARROW` for other tests."""
_KEPT_OPERANDS: Final = 200
MAX_EVENTS: Final = 1000
"""The maximum number of distinct events that count as features.

Without a limit, a test that passes its data to `event()` would have every test case kept.
"""


class Rarity:
    """A record of which features occurred in exactly one sampled execution, and which in
    several."""

    def __init__(self) -> None:
        self.sampled = 0
        self._once: set[Feature] = set()
        self._again: set[Feature] = set()

    def add(self, features: set[Feature]) -> None:
        """Add the features of one sampled execution."""
        self.sampled += 1
        self._again |= self._once & features
        self._once |= features

    @property
    def seen(self) -> int:
        """The number of distinct features in the sample."""
        return len(self._once)

    @property
    def singletons(self) -> int:
        """The number of features seen in exactly one sampled execution."""
        return len(self._once) - len(self._again)


class Explorer:
    """The state of the fuzzing loop for one test.

    `keep` is called with each failure and its choices, and may return its fingerprint.
    """

    def __init__(
        self,
        case: Case,
        feedback: Feedback,
        rng: random.Random,
        keep: Callable[[BaseException, ConjectureData], str | None],
        *,
        words: Sequence[Value] = (),
        context: WorkerContext | None = None,
    ) -> None:
        self.pool = Pool(rng)
        self.executions = 0
        self.valid = False
        """Whether any test case was valid. `assume` and `filter` may reject them all."""
        self.rarity = Rarity()
        self.sample = False
        """Whether to add the next execution to the `rarity` sample."""
        self.failed = False
        """Whether the latest execution failed."""
        self.case = case
        """The test. It may be replaced by the same test with other arguments."""
        self.fresh_share = FRESH
        """The share of the effort that goes into fully random test cases."""
        self.samples: list[bytes] = []
        """Valid inputs of the code under test, which are sometimes drawn as strings."""
        self.recorder: Callable[[], Recorder | None] = lambda: None
        """Returns, before each execution, the `Recorder` that writes down its choices."""
        self.known = KnownFailures()
        self._repeated = False
        """Whether the latest execution ended in a known failure."""
        self._is_worth_mutating = False
        """Whether the latest execution failed in a way that is cheap to repeat."""
        self._rules = len(case.rules)
        self._latest_new = 0
        """The number of the latest execution with a new feature."""
        self._is_stale = False
        self._sequences = Sequences()
        self._early = EARLY if case.rules else 0
        self._feedback = feedback
        self._rng = rng
        self._keep = keep
        self._data = ConjectureData.for_choices(())
        self._mutator = Mutator(self.pool, rng, words)
        self._states = States()
        self._events: set[tuple[str, str]] = set()
        self._new = False
        """Whether the latest execution had a new feature."""
        self._guide, self._leaks = (context.server, context.leaks) if context else (None, None)
        changed = context.spec.focus if context else ""
        self._tracer = focus.Tracer(focus.read(changed)) if changed else None
        self._is_slow = False
        """Whether the server took too long for the latest test case to be kept."""
        self._spent = self._fresh = 0
        """The number of choices drawn in all test cases, and in fully random test cases."""

    def step(self) -> ConjectureData | None:
        """Run a random or mutated test case.

        Return its data if it has a new feature, and None otherwise.
        """
        if self.case.detectors is not None and self._probe(self.case.detectors.steering):
            return None
        share = self.fresh_share if self.executions > self._early else FRESH_EARLY
        is_stale = bool(self._rules) and self.executions > self._latest_new + STALE
        if is_stale != self._is_stale:  # the shares of the past must not carry over
            self._is_stale, self._spent, self._fresh = is_stale, 0, 0
        share = max(share, FRESH_STALE) if is_stale else share
        if not len(self.pool) or self._fresh < share * self._spent:
            found = self.attempt(())
            self._fresh += _EACH + len(self._data.nodes)
            return found
        entry = self.pool.pick()
        found = self.attempt(self._mutator.mutate(entry))
        self._mutator.learn(self._new)
        entry.mutants += 1
        entry.repeats += self._repeated
        chance, repair = self._rng.random(), REPAIR_SUM if self._ends_at_a_sum() else REPAIR
        if found is None and (chance < ONWARD or (chance < repair and self._lost(entry))):
            self._data.freeze()
            latest = tuple(subject_files.usable(self._feedback.operands[-_LATEST:]))
            tokens = self._mutator.repair(Entry(tree_of(self._data), entry.size, latest))
            found = None if tokens is None else self.attempt(tokens)
        return found

    def _probe(self, steering: Steering) -> bool:
        """Run a test case with a canary for the injection detectors; return whether one was due."""
        choices = steering.probe(lambda: self._data.choices, self._rng.getrandbits(32))
        if choices is not None:
            with steering.probing():
                self._run(ConjectureData.for_choices(choices, observer=self.recorder()), Steps())
        return choices is not None

    def _ends_at_a_sum(self) -> bool:
        """Return whether the last unequal comparison was of integers far enough apart to be
        checksums.
        """
        left, right = self._feedback.operands[-1] if self._feedback.operands else (0, 0)
        return type(left) is int and type(right) is int and abs(left - right) >= _SUMS_APART

    def _lost(self, entry: Entry) -> bool:
        """Return whether a comparison that was equal for this entry was unequal in the latest
        execution.
        """
        apart = self._feedback.apart
        return any(apart.get(site) for site in entry.reached)

    def attempt(self, tokens: Sequence[Token]) -> ConjectureData | None:
        """Run a test case from these tokens, drawing missing choices randomly.

        Return as `step` does.
        """
        if self._leaks is not None:
            self._leaks.before_execution()
        narrow = NARROW if self._rules else NARROW_OTHERS
        # Varied values find shallow bugs sooner, so the first test cases are never narrow.
        is_narrow = self.executions > EARLY // 2 and self._rng.random() < narrow
        bias = Bias(is_narrow, self._rules, self.known.avoided, self.samples)
        data = self._data = ConjectureData(
            random=self._rng,
            provider=Guided,
            provider_kw={"tokens": tokens, "stop": STOP if tokens else 0.0, "bias": bias},
            observer=self.recorder(),
        )
        steps = Steps(bias.picks)
        status, features = self._run(data, steps)
        if steps.order:
            features.update(self._sequences.features(steps.order, steps.ends, bias.picks))
        if self.known.repeats:
            self.known.learn(bias.picks, repeated=self._repeated)
        return self._judge(data, status, features)

    def replay(self, choices: Sequence[Any]) -> ConjectureData | None:
        """Run stored choices unchanged, and return as `step` does."""
        if self._leaks is not None:
            self._leaks.before_execution()
        data = ConjectureData.for_choices(choices, observer=self.recorder())
        return self._judge(data, *self._run(data, Steps()))

    def execute(self, data: ConjectureData) -> Status:
        """Run a test case without adding it to the pool, and return its status.

        The test's exceptions propagate.
        """
        recorder = self.recorder()
        self._feedback.begin()
        self.executions += 1
        if recorder is not None and data.prefix:
            for choice in data.prefix:
                if isinstance(choice, int | float | str | bytes):
                    recorder.note(choice)
        return self.case.execute(data)

    def _run(self, data: ConjectureData, steps: Steps) -> tuple[Status, set[Feature]]:
        """Run a test case, and return its status and its features."""
        data._stateful_run_times = steps
        self._feedback.begin()
        self.executions += 1
        self.failed = self._repeated = self._is_worth_mutating = False
        if self._guide is not None:
            self._guide.begin()
        try:
            status = self.case.execute(data)
        except BaseException as error:  # every exception from the test is a finding
            fingerprint = self._keep(error, data)
            self._repeated = fingerprint is not None and self.known.is_repeat(fingerprint)
            self._is_worth_mutating = fingerprint is not None and _is_cheap(error)
            self.failed = True
            status = Status.INTERESTING
        self.valid = self.valid or status in (Status.VALID, Status.INTERESTING)
        self._spent += _EACH + len(data.nodes)
        features: set[Feature] = {*self._feedback.branches()}
        if self._guide is not None:
            edges = self._guide.end()
            self._is_slow = edges is None
            features.update(server_branches(edges or ()))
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
            # Only the final state counts, because shorter test cases end in the intermediate
            # states.
            features.update(self._states.features(data.hypothesis_runner))
        return status, features

    def _judge(
        self,
        data: ConjectureData,
        status: Status,
        features: set[Feature],
    ) -> ConjectureData | None:
        pool = self.pool
        # Copy it, because finalizers and other threads may run the subject's code at any time.
        apart = self._feedback.apart.copy()
        pool.see(features)
        self._new = False
        if self.sample:
            self.sample = False
            self.rarity.add(features)
        # A failing test case stays in the pool, though not in the corpus, until one that passes has
        # its features. Otherwise the code on the way to a bug would never be explored.
        is_usable = status in (Status.VALID, Status.INVALID) or self._is_worth_mutating
        if not is_usable or self._is_slow:
            return None
        size = (status is not Status.VALID, len(data.nodes), data.length)
        won, fresh = pool.gains(features, apart, size)
        self._new = fresh and not self._repeated
        self._latest_new = self.executions if fresh else self._latest_new
        if not won:
            return None
        operands = dict.fromkeys(
            subject_files.usable(self._feedback.operands[: 10 * _KEPT_OPERANDS])
        )
        operands = dict.fromkeys(self._server_operands(data)) | operands
        data.freeze()
        tree = tree_of(data)
        if not tree.values:
            return None
        reached = frozenset(goal for goal, far in apart.items() if far == 0 and type(goal) is int)
        kept = tuple(operands)[:_KEPT_OPERANDS]
        entry = Entry(tree, size, kept, reached, has_failed=self.failed)
        if status is Status.VALID:
            self._weigh(entry, data)
        pool.add(entry, won)
        return data if fresh and status is Status.VALID else None

    def _weigh(self, entry: Entry, data: ConjectureData) -> None:
        """Record a test case's distance from changed code, which takes a run."""
        if self._tracer is None:
            return

        def again() -> None:
            with contextlib.suppress(Exception):  # the search itself reports a flaky test
                self.case.execute(ConjectureData.for_choices(data.choices))

        trace = self._tracer.trace(again)
        entry.nearness, entry.changed = trace.weight, trace.functions

    def _server_operands(self, data: ConjectureData) -> list[Operands]:
        """Return the server's comparisons that involve a string of the test case."""
        if self._guide is None or not self._guide.is_active:
            return []
        texts = (it.encode(errors="replace") if type(it) is str else it for it in data.choices)
        joined = b"".join(it for it in texts if type(it) is bytes)
        return [*self._guide.replacements(joined)[: _KEPT_OPERANDS // 2]]


def _is_cheap(error: BaseException) -> bool:
    """Return whether a failure costs neither a timeout, nor much memory, nor a server's restart."""
    is_costly = isinstance(error, MemoryError | RecursionError) or servers.is_failure(error)
    return isinstance(error, Exception) and not is_costly


def _bucket(value: float) -> int:
    """Return a logarithmic bucket for a `target()` value, so that each doubling is a new
    feature."""
    whole = int(value) if abs(value) < 1e300 else 0
    return whole.bit_length() if whole >= 0 else -whole.bit_length()
