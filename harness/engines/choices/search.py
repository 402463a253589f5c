"""The search for one test in a worker, which fuzzes the test and shrinks its failing test cases."""

from __future__ import annotations

import dataclasses
import mmap
import os
import random
import time
import traceback
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.guidance import pass_over_own_modules
from fuzzfarm.harness.engines.choices.internals import ConjectureData
from fuzzfarm.harness.engines.choices.provider import Recorder
from fuzzfarm.harness.engines.choices.shrink import shrink
from fuzzfarm.harness.engines.choices.trees import Value
from fuzzfarm.harness.protocol.messages import InternalError
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.failure_recorder import FailureRecorder, let_go
from fuzzfarm.harness.workers.lifecycle import INTERNAL_ERROR, refuse
from fuzzfarm.targets.toolkit import vocabulary

SHRINK_S: Final = 3.0
"""The CPU seconds for shrinking the first test case of a failure."""
FIRST_SHRINK_S: Final = 0.4
"""The CPU seconds of the first shrinking attempt in a time-limited run.

Each further attempt gets twice as long.
"""
HEAD_START_S: Final = 1.0
"""The CPU seconds for which a time-limited run fuzzes before its first shrinking attempt."""
SHRINK_SHARE: Final = 0.15
"""The fraction of a test's time that shrinking may take."""


@dataclasses.dataclass(slots=True)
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
    """The fingerprints of crashes that earlier runs have confirmed, which need no shrinking."""
    is_time_limited: bool = False
    """Whether finding failures takes priority over shrinking them.

    A time-limited run may have only seconds for a check with many bugs.
    """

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


class Search:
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
        self._failing: list[tuple[str, bytes, float]] = []
        """The failures waiting to be shrunk: fingerprint, test case, and seconds for the next
        attempt.
        """
        self._first_s = FIRST_SHRINK_S if around.is_time_limited else SHRINK_S
        self._shrinking_s = SHRINK_SHARE * HEAD_START_S if around.is_time_limited else -SHRINK_S
        """The seconds that count against the share of time for shrinking."""
        self.fingerprints: set[str] = set()
        """The fingerprints of this test's failures."""
        self.explorer = Explorer(
            case, around.feedback, rng, self._keep, words=around.words, context=around.context
        )
        self.explorer.recorder = self._record
        for fingerprint in around.known_failures:
            self.explorer.known.know(fingerprint)

    @property
    def warning(self) -> str:
        """A warning for the user if the test is ineffective after `MANY` test cases, or an empty
        string.
        """
        explorer = self.explorer
        if explorer.executions < MANY:
            return ""
        if not explorer.valid:
            return "nothing was tested, because assume() or filter() rejected every test case"
        seen = explorer.pool.has_seen
        idle = sorted(rule for rule in explorer.case.rules if not seen(("step", rule)))
        return f"rules that never ran: {', '.join(idle)}" if idle else ""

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

    def shrink(self, spent_s: float, clock: Callable[[], float]) -> None:
        """Shrink the next waiting failure, unless shrinking has used up its share of `spent_s`."""
        if not self._failing or self._shrinking_s > SHRINK_SHARE * spent_s:
            return
        fingerprint, data, try_s = self._failing.pop(0)
        waiting, before_s = len(self._failing), clock()
        used_s = self._around.clock(time.process_time)
        end_s = used_s() + try_s
        recorder = _Smallest(self._around.recorder, self._form)
        best = shrink(
            self.explorer,
            recorder,
            fingerprint,
            data,
            lambda: self._around.stopping or used_s() > end_s,
        )
        recorder.hand_over()
        self._smaller(best)
        # Failures found while shrinking were recorded and are already small.
        del self._failing[waiting:]
        if used_s() > end_s and try_s < SHRINK_S:
            self._failing.append((fingerprint, best, 2 * try_s))
        self._shrinking_s += clock() - before_s

    def _record(self) -> Recorder | None:
        around = self._around
        around.executions += 1
        if around.memory is None:
            return None
        return Recorder(around.memory, around.executions, self._name)

    def _keep(self, error: BaseException, data: ConjectureData) -> str | None:
        # A named test is from a user's suite, where even a FarmError is a test failure.
        if not self._name:
            refuse(error, self._around.context.channel)
        if self._around.recorder.is_blocked(error):
            return None
        try:
            encoded = cases.stored(data)
            self._around.recorder.keep(error, self._form(encoded))
            fingerprint = self._around.recorder.fingerprint_of(error)
            if (
                fingerprint not in self.fingerprints
            ):  # new to this test, though the worker may know it
                self.fingerprints.add(fingerprint)
                if fingerprint not in self._around.known_failures:
                    self._failing.append((fingerprint, encoded, self._first_s))
                self._smaller(encoded)
        except BaseException:  # our own bug must not look like a bug of the subject
            self._around.context.channel.send(InternalError(traceback.format_exc()))
            os._exit(INTERNAL_ERROR)
        return fingerprint


class _Smallest:
    """A failure recorder that keeps only the smallest test case, because a run confirms only a few
    inputs per crash.
    """

    def __init__(self, recorder: FailureRecorder, form: Form) -> None:
        self._recorder, self._form = recorder, form
        self._best: tuple[BaseException, bytes] | None = None
        self.fingerprint_of = recorder.fingerprint_of

    def keep(self, error: BaseException, data: bytes) -> None:
        """Record a failure unless it is larger than the best so far.

        At equal size, the shrinker's later test case is simpler.
        """
        let_go(error)
        formed = self._form(data)
        if self._best is None or len(formed) <= len(self._best[1]):
            self._best = error, formed

    def hand_over(self) -> None:
        """Pass the smallest failure to the worker's recorder, which reports it."""
        if self._best is not None:
            self._recorder.keep(*self._best)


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
