"""The fuzzing loop: pick a test case, mutate it, run it, and keep it if it has a new feature."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from hypothesis.errors import StopTest

from fuzzfarm.harness.changes import focus
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.features import Features
from fuzzfarm.harness.engines.choices.feedback import (
    Feature,
    Feedback,
    Goal,
    Operands,
    branch_of,
    server_branches,
)
from fuzzfarm.harness.engines.choices.known_failures import KnownFailures
from fuzzfarm.harness.engines.choices.mutate import CaseMutator
from fuzzfarm.harness.engines.choices.plain_runs import Tee
from fuzzfarm.harness.engines.choices.pool import CasePool, Near, PooledCase
from fuzzfarm.harness.engines.choices.provider import Bias, ChoiceRecorder, GuidedProvider
from fuzzfarm.harness.engines.choices.rarity import Rarity
from fuzzfarm.harness.engines.choices.sequences import Sequences
from fuzzfarm.harness.engines.choices.stored_parents import StoredParents, keyed
from fuzzfarm.harness.engines.choices.trees import Token, Value, tree_of
from fuzzfarm.harness.workers import servers
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    RuleLog,
    Status,
)
from fuzzfarm.targets.support.secrets import subject_files
from fuzzfarm.targets.toolkit import costs, mutator_errors
from fuzzfarm.targets.toolkit.oracles import Hang

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.steering import ProbeSteering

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
STORED: Final = 0.4
"""The share of the test cases that are mutants of stored ones, while those lack a successor."""
_CHOICE_BYTES: Final = 4
"""The size that each choice adds to a test case when the corpus compares two of them."""
_KEPT_OPERANDS: Final = 200
_KEPT_PASSING: Final = 12


class Explorer:
    """The state of the fuzzing loop for one test.

    `keep` is called with each failure and its choices, and may return its fingerprint.
    """

    fingerprint: str | None = None
    """The fingerprint of the latest execution's failure, unless that has no verdict."""
    latest_size = 0
    """The size by which the corpus compares the latest judged test case with others."""
    stored: StoredParents | None = None
    sample = False
    """Whether to add the next execution to the `rarity` sample."""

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
        self.pool = CasePool(rng)
        self.executions = 0
        self.finds = 0
        """The number of executions that had a new feature."""
        self.valid = False
        """Whether any test case was valid. `assume` and `filter` may reject them all."""
        self.rarity = Rarity()
        self.failed = False
        """Whether the latest execution failed."""
        self.passed: ConjectureData | None = None
        """The latest test case, if it passed."""
        self.first_passed: dict[tuple[Any, ...], None] = {}
        """The choices of the first few test cases that passed."""
        self.case = case
        """The test. It may be replaced by the same test with other arguments."""
        self.fresh_share = FRESH
        """The share of the effort that goes into fully random test cases."""
        self.samples: list[bytes] = []
        """Valid inputs of the code under test, which are sometimes drawn as strings."""
        self.recorder: Callable[[], ChoiceRecorder | None] = lambda: None
        """Returns, before each execution, the `ChoiceRecorder` that writes down its choices."""
        self.on_entry: Callable[[], None] = lambda: None
        """Is called when the latest execution has entered the pool with a new feature."""
        self.latest_features: set[Feature] = set()
        self._latest_apart: dict[Goal, float] = {}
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
        self.feedback, self._rng, self._keep = feedback, rng, keep
        self._data = ConjectureData.for_choices(())
        self.mutator = CaseMutator(self.pool, rng, words)
        self.features = Features(feedback)
        self._new = False
        """Whether the latest execution had a new feature."""
        self._guide, self._leaks = (context.server, context.leaks) if context else (None, None)
        changed = context.spec.focus if context else ""
        self._tracer = focus.Tracer(focus.read(changed)) if changed else None
        self._is_slow = False
        """Whether the server took too long for the latest test case to be kept."""
        self._spent = self._fresh = 0
        """The number of choices drawn in all test cases, and in fully random test cases."""

    @property
    def is_steered(self) -> bool:
        """Whether mutations prefer the test cases that come near a change."""
        return self._tracer is not None

    @property
    def latest_keys(self) -> dict[int, float]:
        """The features of the latest judged execution, in the form that the corpus keeps."""
        return keyed((*self.latest_features, *map(Near, self._latest_apart)), self._latest_apart)

    def continue_from(self, stored: StoredParents) -> None:
        """Use the test cases of earlier runs, which have had the random start already."""
        self.stored = stored
        if stored.coverage.owners:
            self._early = 0

    def mutate_stored(self) -> ConjectureData | None:
        """Run a mutant of a stored test case if one is left, and return as `step` does."""
        choices = self.stored.mutant(self._rng) if self.stored else ()
        return self._judge(*self._generate((), choices))

    def step(self) -> ConjectureData | None:
        """Run a random or mutated test case.

        Return its data if the corpus needs it, and None otherwise.
        """
        if self.case.detectors is not None and self._probe(self.case.detectors.steering):
            return None
        if self.stored and self._rng.random() < STORED:
            return self.mutate_stored()
        share = self.fresh_share if self.executions > self._early else FRESH_EARLY
        is_stale = bool(self._rules) and self.executions > self._latest_new + STALE
        if is_stale != self._is_stale:  # the shares of the past must not carry over
            self._is_stale, self._spent, self._fresh = is_stale, 0, 0
        share = max(share, FRESH_STALE) if is_stale else share
        if not len(self.pool) or self._fresh < share * self._spent:
            found = self.attempt(())
            self._fresh += _EACH + len(self._data.nodes) + costs.spent()
            return found
        entry = self.pool.pick()
        if not entry.is_measured:
            return self.measure(entry)
        mutant = mutator_errors.or_parent(lambda: self.mutator.mutate(entry), entry.tree.tokens)
        found = self.attempt(mutant)
        self.mutator.learn(self._new)
        entry.mutants += 1
        entry.repeats += self._repeated
        chance, repair = self._rng.random(), REPAIR_SUM if self._ends_at_a_sum() else REPAIR
        if found is None and (chance < ONWARD or (chance < repair and self._lost(entry))):
            self._data.freeze()
            latest = tuple(subject_files.usable(self.feedback.operands[-_LATEST:]))
            tokens = self.mutator.repair(PooledCase(tree_of(self._data), entry.size, latest))
            found = None if tokens is None else self.attempt(tokens)
        return found

    def measure(self, entry: PooledCase) -> ConjectureData | None:
        """Run an entry again to record its comparisons, and return as `step` does."""
        found, entry.is_measured = self.replay(entry.choices), True
        self._note_comparisons(entry, self._data)
        return found

    def _probe(self, steering: ProbeSteering) -> bool:
        """Run a test case with a canary for the injection detectors; return whether one was due."""
        choices = steering.probe(lambda: self._data.choices, self._rng.getrandbits(32))
        if choices is not None:
            with steering.probing():
                self._run(ConjectureData.for_choices(choices, observer=self.recorder()), RuleLog())
        return choices is not None

    def _ends_at_a_sum(self) -> bool:
        """Return whether the last unequal comparison was of integers far enough apart to be
        checksums.
        """
        left, right = self.feedback.operands[-1] if self.feedback.operands else (0, 0)
        return type(left) is int and type(right) is int and abs(left - right) >= _SUMS_APART

    def _lost(self, entry: PooledCase) -> bool:
        """Return whether a comparison that was equal for this entry was unequal in the latest
        execution.
        """
        apart = self.feedback.apart
        return any(apart.get(site) for site in entry.reached)

    def attempt(self, tokens: Sequence[Token]) -> ConjectureData | None:
        """Run a test case from these tokens, drawing missing choices randomly.

        Return as `step` does.
        """
        return self._judge(*self._generate(tokens))

    def begin_direct(self, *, measures: bool) -> ChoiceRecorder | None:
        """Count and prepare an execution that the caller runs, and return its recorder."""
        if self._leaks is not None:
            self._leaks.before_execution()
        costs.reset()
        self.feedback.begin(measures=measures)
        self.executions += 1
        return self.recorder()

    def note_memory(self, size_bytes: int) -> None:
        """Record memory that the search itself has taken, and that is therefore no leak."""
        if self._leaks is not None:
            self._leaks.own_bytes += size_bytes

    def add_sample(self, features: set[Feature]) -> None:
        """Add the latest execution to `rarity`, if one is wanted."""
        if self.sample:
            self.sample = False
            self.rarity.add(features)

    def _generate(
        self, tokens: Sequence[Token], choices: Sequence[Any] = ()
    ) -> tuple[ConjectureData, Status, set[Feature]]:
        if self._leaks is not None:
            self._leaks.before_execution()
        narrow = NARROW if self._rules else NARROW_OTHERS
        # Varied values find shallow bugs sooner, so the first test cases are never narrow.
        is_narrow = self.executions > EARLY // 2 and self._rng.random() < narrow
        bias = Bias(is_narrow, self._rules, self.known.avoided, self.samples)
        stop = STOP if tokens or choices else 0.0
        data = self._data = ConjectureData(
            random=self._rng,
            provider=GuidedProvider,
            provider_kw={"tokens": tokens, "choices": choices, "stop": stop, "bias": bias},
            observer=self.recorder(),
        )
        steps = RuleLog(bias.picks)
        status, features = self._run(data, steps)
        if steps.order:
            features.update(self._sequences.features(steps.order, steps.ends, bias.picks))
        if self.known.repeats:
            self.known.learn(bias.picks, repeated=self._repeated)
        return data, status, features

    def replay(self, choices: Sequence[Any]) -> ConjectureData | None:
        """Run stored choices unchanged, and return as `step` does."""
        if self._leaks is not None:
            self._leaks.before_execution()
        data = ConjectureData.for_choices(choices, observer=self.recorder())
        return self._judge(data, *self._run(data, RuleLog()))

    def adopt(self, data: ConjectureData) -> ConjectureData | None:
        """Run a test case of Hypothesis's own engine, and return as `step` does.

        Raise Flaky if the test has drawn other things than before from the same choices.
        """
        if self._leaks is not None:
            self._leaks.before_execution()
        self._data, tree = data, data.observer
        tee: Any = Tee(tree, self.recorder())
        data.observer = tee
        with self.feedback.without_distances():
            status, features = self._run(data, RuleLog())
        if status is Status.INVALID and not data.frozen:
            with contextlib.suppress(StopTest):
                data.mark_invalid()
        data.freeze()
        data.observer = tree
        found = self._judge(data, status, features, is_measured=False)
        if tee.flaky is not None:
            raise tee.flaky
        return found

    def branches(self) -> frozenset[int]:
        """Return the branches that the latest execution took."""
        return frozenset(map(branch_of, self.feedback.branches()))

    def execute(self, data: ConjectureData) -> Status:
        """Run a test case without adding it to the pool, and return its status.

        The test's exceptions propagate.
        """
        recorder = self.recorder()
        self.feedback.begin()
        self.executions += 1
        if recorder is not None and data.prefix:
            for choice in data.prefix:
                if isinstance(choice, int | float | str | bytes):
                    recorder.note(choice)
        return self.case.execute(data)

    def _run(self, data: ConjectureData, steps: RuleLog) -> tuple[Status, set[Feature]]:
        """Run a test case, and return its status and its features."""
        steps.attach(data)
        costs.reset()
        self.feedback.begin()
        self.executions += 1
        self.fingerprint = None
        self.failed = self._repeated = self._is_worth_mutating = False
        if self._guide is not None:
            self._guide.begin()
        try:
            status = self.case.execute(data)
        except BaseException as error:  # every exception from the test is a finding
            fingerprint = self._keep(error, data)
            self._repeated = fingerprint is not None and self.known.is_repeat(fingerprint)
            self._is_worth_mutating = fingerprint is not None and is_cheap(error)
            self.failed, self.fingerprint = True, fingerprint
            status = Status.INTERESTING
        self.valid = self.valid or status in (Status.VALID, Status.INTERESTING)
        self.passed = data if status is Status.VALID else None
        if self.passed is not None and len(self.first_passed) < _KEPT_PASSING:
            self.first_passed[data.choices] = None
        self._spent += _EACH + len(data.nodes) + costs.spent()
        features = self.latest_features = self.features.of(data, steps)
        if self._guide is not None:
            edges = self._guide.end()
            self._is_slow = edges is None
            features.update(server_branches(edges or ()))
        return status, features

    def _judge(
        self,
        data: ConjectureData,
        status: Status,
        features: set[Feature],
        *,
        is_measured: bool = True,
    ) -> ConjectureData | None:
        pool = self.pool
        # Copy it, because finalizers and other threads may run the subject's code at any time.
        apart = self._latest_apart = self.feedback.apart.copy()
        self.latest_size = _CHOICE_BYTES * (len(data.nodes) + costs.spent()) + data.length
        pool.see(features)
        self._new = False
        self.add_sample(features)
        # A failing test case stays in the pool, though not in the corpus, until one that passes has
        # its features. Otherwise the code on the way to a bug would never be explored.
        is_usable = status in (Status.VALID, Status.INVALID) or self._is_worth_mutating
        if not is_usable or self._is_slow:
            return None
        size = (status is not Status.VALID, len(data.nodes) + costs.spent(), data.length)
        won, fresh = pool.gains(features, apart, size)
        self._new = fresh and not self._repeated
        self.finds += self._new
        self._latest_new = self.executions if fresh else self._latest_new
        if not won:
            return None
        data.freeze()
        tree = tree_of(data)
        if not tree.values:
            return None
        entry = PooledCase(tree, size, (), has_failed=self.failed, choices=data.choices)
        self._note_comparisons(entry, data)
        entry.is_measured = is_measured
        if status is Status.VALID:
            self._weigh(entry, data)
        removed = pool.add(entry, won)
        self.note_memory(entry.memory_bytes - sum(old.memory_bytes for old in removed))
        if fresh:
            self.on_entry()
        is_wanted = fresh
        if self.stored is not None:
            keys = keyed(won, apart)
            self.stored.coverage.see(keys)
            is_wanted = self.stored.coverage.is_improved_by(keys, self.latest_size)
        if is_wanted and status is Status.VALID:
            return data
        return None

    def _note_comparisons(self, entry: PooledCase, data: ConjectureData) -> None:
        """Store the comparisons of the latest execution in its entry."""
        own = subject_files.usable(self.feedback.operands[: 10 * _KEPT_OPERANDS])
        operands = dict.fromkeys([*self._server_operands(data), *own])
        entry.operands = tuple(operands)[:_KEPT_OPERANDS]
        goals = self.feedback.apart.copy().items()
        entry.reached = frozenset(goal for goal, far in goals if far == 0 and type(goal) is int)

    def _weigh(self, entry: PooledCase, data: ConjectureData) -> None:
        """Record a test case's distance from changed code, which takes a run."""
        if self._tracer is None:
            return

        def again() -> None:
            # The search itself reports a flaky test. Tracing may make a slow one look like a hang.
            with contextlib.suppress(Exception, Hang):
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


def is_cheap(error: BaseException) -> bool:
    """Return whether a failure costs neither a timeout, nor much memory, nor a server's restart."""
    is_costly = isinstance(error, MemoryError | RecursionError) or servers.needs_restart(error)
    return isinstance(error, Exception) and not is_costly
