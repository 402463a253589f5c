"""The search for one test in a worker, which fuzzes the test and shrinks its failing test cases."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import mmap
import os
import random
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.direct.catalog import Catalog
from fuzzfarm.harness.engines.choices.explore import Explorer, is_cheap
from fuzzfarm.harness.engines.choices.failures.examples import (
    SHRINK_S,
    ExampleTools,
    FailureExamples,
)
from fuzzfarm.harness.engines.choices.failures.study import Study
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.meaning import failing_values
from fuzzfarm.harness.engines.choices.provider import ChoiceRecorder
from fuzzfarm.harness.engines.choices.shrink import Shrunk
from fuzzfarm.harness.engines.choices.trees import Value
from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.failures.case_report import Cause
from fuzzfarm.harness.failures.meaning import Meaning
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.corpus.corpus_features import StoredCoverage
from fuzzfarm.harness.workers.failure_paths import origin_of
from fuzzfarm.harness.workers.failure_recorder import FailureRecorder, let_go
from fuzzfarm.harness.workers.instrumentation.feature_keys import branches_in, key_of
from fuzzfarm.harness.workers.instrumentation.jumps import JumpTracer
from fuzzfarm.harness.workers.lifecycle import INTERNAL_ERROR, refuse
from fuzzfarm.harness.workers.protocol.messages import InternalError
from fuzzfarm.targets.frontends.pytest.stored import test_of
from fuzzfarm.targets.support.hypothesis_setup import pass_over_own_modules
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    choices_from_bytes,
    choices_to_bytes,
)
from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.oracles import Violation

FIRST_SHRINK_S: Final = 0.4
"""The CPU seconds of the first shrinking attempt in a time-limited run.

Each further attempt gets twice as long.
"""
HEAD_START_S: Final = 1.0
"""The CPU seconds for which a time-limited run fuzzes before its first shrinking attempt."""
SHRINK_SHARE: Final = 0.15
"""The fraction of a test's time that shrinking may take."""


@dataclasses.dataclass
class Surroundings:
    """The state that all searches of a worker share.

    `memory` receives the choices of the current test case. It is None if the test records its input
    itself.
    """

    context: WorkerContext
    recorder: FailureRecorder
    feedback: Feedback
    memory: mmap.mmap | None
    words: Sequence[Value] = ()
    executions: int = 0
    """The total number of executions of all searches in the worker."""
    stopping: bool = False
    """Whether the worker was asked to stop, so that slow work must be abandoned."""
    deterministic: bool = False
    """Whether the run is deterministic, and measures time by counting executions."""
    known_failures: Sequence[str] = ()
    """The fingerprints of crashes that earlier runs have confirmed."""
    is_time_limited: bool = False
    """Whether finding failures takes priority over shrinking them.

    A time-limited run may have only seconds for a check with many bugs.
    """
    finds_causes: bool = False
    """Whether inputs are test cases, of which a failure keeps one for each cause."""

    @functools.cached_property
    def tracer(self) -> JumpTracer:
        """The tracer of the code under test."""
        return JumpTracer(functools.partial(ownership.is_under_test, own=self.context.loaded.own))

    @functools.cached_property
    def catalog(self) -> Catalog:
        """The drawers for direct execution."""
        return Catalog(random.Random(self.context.spec.seed), self.words)

    def deadline(self, seconds: float) -> Callable[[], bool]:
        """Return a test of whether `seconds` of work have passed, or the worker has to stop."""
        used_s = self.clock(time.process_time)
        end_s = used_s() + seconds
        return lambda: self.stopping or used_s() > end_s

    def clock(self, usual: Callable[[], float]) -> Callable[[], float]:
        """Return the `usual` clock, or in a deterministic run a clock that counts executions."""
        return (lambda: self.executions / COUNTED_PER_S) if self.deterministic else usual


COUNTED_PER_S: Final = 1000
"""The number of executions that count as one second in a deterministic run."""
MANY: Final = 200
"""The number of test cases after which at least one should have been valid, and every rule should
have run.
"""
Form = Callable[[bytes], bytes]
"""A function that converts the serialized choices of the latest execution to the input to store."""


class Reach(NamedTuple):
    """The figures of one or more searches for the message `Coverage`."""

    edges: int = 0
    features: int = 0
    remembered: int = 0
    states: int = 0


class CaseSearch:
    """The search for one test.

    `form` converts a test case to the input to store. `name` is the prefix of the choices in the
    last-input file while a test case runs.
    """

    def __init__(
        self,
        case: Case,
        around: Surroundings,
        rng: random.Random,
        name: bytes = b"",
        form: Form = bytes,
        smaller: Callable[[bytes], None] = lambda _: None,
    ) -> None:
        """Create a search.

        `smaller` is called with the first test case of each failure, and again after each shrinking
        attempt.
        """
        pass_over_own_modules()
        self._around = around
        self._name = name
        self._form = form
        self._smaller = smaller
        self._failures: dict[str, FailureExamples] = {}
        self._shrinking_s = SHRINK_SHARE * HEAD_START_S if around.is_time_limited else -SHRINK_S
        """The seconds that count against the share of time for shrinking."""
        self._shrinking_executions = 0
        self.fingerprints: set[str] = set()
        """The fingerprints of this test's failures."""
        self._origins: set[object] = set()
        self.is_time_limited = around.is_time_limited
        self.remark = ""
        """A note on the way in which the test runs."""
        self.explorer = Explorer(
            case, around.feedback, rng, self._keep, words=around.words, context=around.context
        )
        self.explorer.recorder = self._record
        first_s = FIRST_SHRINK_S if around.is_time_limited else SHRINK_S
        self._tools = ExampleTools(
            self.explorer, self._keep_if_new, form, self._report, around.deadline, first_s
        )
        self._study = Study(self.explorer, around.tracer, self._keep_if_new)
        for fingerprint in around.known_failures:
            self.explorer.known.know(fingerprint)

    @property
    def catalog(self) -> Catalog:
        """The drawers for direct execution, which all searches of the worker share."""
        return self._around.catalog

    @property
    def tried(self) -> int:
        """The executions without those of `shrink`, whose number depends on the machine's speed."""
        return self.explorer.executions - self._shrinking_executions

    @property
    def warning(self) -> str:
        """A warning for the user if the test is ineffective after `MANY` test cases, or an empty
        string.
        """
        explorer = self.explorer
        if self.tried < MANY:
            return ""
        if not explorer.valid:
            return "nothing was tested, because assume() or filter() rejected every test case"
        if explorer.case.former is not None:
            return self.remark  # a revised machine disables the rules that its subject lacks
        seen = explorer.pool.has_seen
        idle = sorted(rule for rule in explorer.case.rules if not seen(("step", rule)))
        return f"rules that never ran: {', '.join(idle)}" if idle else self.remark

    def step(self) -> bytes | None:
        """Run one more test case.

        Return the input to store if it had a new feature, and None otherwise.
        """
        found = self.explorer.step()
        return None if found is None else self._form(cases.stored(found))

    def replay(self, choices: Sequence[Any]) -> bool:
        """Run a stored test case unchanged, and return whether it was added to the pool."""
        entries = self.explorer.pool.entries
        latest = entries[-1] if entries else None
        self.explorer.replay(choices)
        entries = self.explorer.pool.entries
        return bool(entries) and entries[-1] is not latest

    def count_repeat(self, fingerprint: str) -> None:
        """Count a further occurrence of a failure, unless the test is expected to have it."""
        if fingerprint in self.fingerprints:
            self._around.recorder.count(fingerprint)

    def reach(self) -> Reach:
        """Return the coverage of this search together with that of its stored test cases."""
        pool = self.explorer.pool
        parents = self.explorer.stored
        stored = StoredCoverage() if parents is None else parents.coverage
        remembered = len(stored.unseen_branches)
        features = pool.features + len(stored.unseen)
        states = pool.states + 1 if self.explorer.case.rules else 0
        return Reach(len(pool.branches) + remembered, features, remembered, states)

    def branch_keys(self) -> tuple[set[int], set[int]]:
        """Return the branches that have run, and those that only stored test cases have."""
        taken = branches_in(key_of(branch, 1) for branch in self.explorer.pool.branches)
        parents = self.explorer.stored
        if parents is None:
            return taken, set()
        return taken, parents.coverage.unseen_branches

    def unfinished(self) -> list[FailureExamples]:
        """Return the failures that have a test case to shrink or to trace."""
        return [examples for examples in self._failures.values() if examples.has_work]

    def shrink(self, spent_s: float, clock: Callable[[], float]) -> None:
        """Work on the next waiting failure, unless that has used up its share of `spent_s`."""
        if self._shrinking_s <= SHRINK_SHARE * spent_s and (waiting := self.unfinished()):
            before_s = clock()
            before = self.explorer.executions
            min(waiting, key=lambda examples: examples.attempts).work()
            self._shrinking_s += clock() - before_s
            self._shrinking_executions += self.explorer.executions - before

    def _report(self, shrunk: Shrunk, cause: Cause | None) -> None:
        with self._reporting_values():
            if cause is None and not self._name:
                self._around.recorder.keep(shrunk.error, shrunk.input)
            else:
                self._around.recorder.keep_example(shrunk.error, shrunk.input, cause or Cause())
        self._smaller(choices_to_bytes(shrunk.choices))

    @contextlib.contextmanager
    def _reporting_values(self) -> Iterator[None]:
        """Within this context, let the recorder, which all tests share, ask this one for values."""
        recorder = self._around.recorder
        before = recorder.values_of
        recorder.values_of = self._values_of
        try:
            yield
        finally:
            recorder.values_of = before

    def _values_of(self, error: BaseException, data: bytes) -> Meaning | None:
        # `pytest.fail` and a missing error in `pytest.raises` raise no `Exception`.
        is_repeatable = is_cheap(error) or type(error).__name__ == "Failed"
        if not (self._around.finds_causes and is_repeatable):
            return None
        encoded = data.removeprefix(self._name)
        again = ConjectureData.for_choices(choices_from_bytes(encoded) or ())
        case = self.explorer.case
        self._around.feedback.begin()  # the two executions must not add up their hit counts
        return failing_values.recorded(
            case.state, lambda: case.execute(again), encoded, self._around.context.folder
        )

    def _record(self) -> ChoiceRecorder | None:
        around = self._around
        around.executions += 1
        if around.memory is None:
            return None
        return ChoiceRecorder(around.memory, around.executions, self._name)

    def _keep(self, error: BaseException, data: ConjectureData) -> str | None:
        # A named test is from a user's suite, where even a FarmError is a test failure.
        if not self._name:
            refuse(error, self._around.context.channel)
        if self._around.recorder.is_expected(error):  # the search learns to avoid it
            self._around.recorder.offer(
                error, lambda: self._form(cases.stored(data)), is_expected=True
            )
            return self._around.recorder.fingerprint_of(error)
        if self._around.recorder.is_blocked(error):
            return None
        try:
            with self._reporting_values():
                return self._record_failure(error, data)
        except BaseException:  # our own bug must not look like a bug of the subject
            self._around.context.channel.send(InternalError(traceback.format_exc()))
            os._exit(INTERNAL_ERROR)

    def _keep_if_new(self, error: BaseException, data: ConjectureData) -> str:
        """Return the fingerprint of a failure that happened while another one was examined."""
        let_go(error)
        fingerprint = self._around.recorder.fingerprint_of(error)
        is_new = self._around.finds_causes and fingerprint not in self.fingerprints
        # If a message quotes the input, each step of the shrinker can have its own fingerprint.
        if is_new and origin_of(error) not in self._origins:
            self._keep(error, data)
        return fingerprint

    def _record_failure(self, error: BaseException, data: ConjectureData) -> str:
        around = self._around
        recorder = self._around.recorder
        let_go(error)
        # The key of a violation already names its cause.
        is_studied = around.finds_causes and is_cheap(error) and not isinstance(error, Violation)
        encoded = cases.stored(data)
        # A smaller test case may have another cause, so only the shrinker replaces an example.
        is_new = recorder.keep(error, self._form(encoded), only_if_new=is_studied) is not None
        fingerprint = recorder.latest or recorder.fingerprint_of(error)
        if fingerprint not in self.fingerprints:
            self.fingerprints.add(fingerprint)
            self._origins.add(origin_of(error))
            self._smaller(encoded)
            if self._name and not is_new:  # another test has this failure too
                recorder.keep_example(error, self._form(encoded))
            is_known = fingerprint in around.known_failures
            analysed = around.context.spec.established.get(fingerprint, ())
            if (is_studied or not is_known) and (test_of(self._name) or "") not in analysed:
                study = self._study if is_studied else None
                self._failures[fingerprint] = FailureExamples(
                    fingerprint, data.choices, self._tools, study
                )
                # An earlier run has had the first attempt, which comes before other work.
                self._failures[fingerprint].attempts = int(is_known)
        if fingerprint in self._failures:
            self._failures[fingerprint].offer(Shrunk(data.choices, self._form(encoded), error))
        return fingerprint


def words() -> list[Value]:
    """Return the code's words as bytes and as text, in a list that grows with later imports."""
    found: list[Value] = []
    known: set[bytes] = set()

    def update() -> None:
        new = [word for word in vocabulary.words() if word not in known]
        known.update(new)
        found.extend([*new, *(word.decode() for word in new if _is_text(word))])

    update()
    vocabulary.listen(update)
    return found


def _is_text(word: bytes) -> bool:
    try:
        word.decode()
    except UnicodeDecodeError:
        return False
    return True
