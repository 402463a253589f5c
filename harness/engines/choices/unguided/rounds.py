"""Fuzzes a test in rounds, each of which is one run of Hypothesis's engine with a new seed.

Hypothesis sees only the first new failure of a round, and shrinks it. Known failures are counted
and hidden from it, so the search goes on behind them.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import random
from typing import Any, Final

from hypothesis import Verbosity
from hypothesis.errors import Flaky, HypothesisException, Unsatisfiable

from fuzzfarm.harness.engines.choices.unguided import cases
from fuzzfarm.harness.engines.choices.unguided.calls import GivenCall
from fuzzfarm.harness.engines.choices.unguided.cases import Body, Database, Seeded, StopEngine
from fuzzfarm.harness.failures.case_report import Cause
from fuzzfarm.harness.workers import lifecycle, limits
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.failure_recorder import let_go
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.messages import Progress
from fuzzfarm.harness.workers.protocol.spec import NO_DATABASE
from fuzzfarm.harness.workers.timing.activities import stopwatch
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.support import hypothesis_setup
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.libraries.hypothesis_internals.process import unicode_table_builders
from fuzzfarm.targets.support.unpatched import Patches, unpatched
from fuzzfarm.targets.toolkit import deviations, remarks, rules

MAX_EXAMPLES: Final = 300
"""The number of valid test cases in a full round."""
ROUND_S: Final = 2.0
"""The seconds after which a round ends early. A replay from a seed repeats the round."""
MIN_EXAMPLES: Final = 10
"""The number of test cases that a round runs however slow they are, as the first are trivial."""
SHRINK_S: Final = 2.0
"""The seconds for shrinking a new failure."""
COUNTED_PER_S: Final = 1000
"""The number of executions that count as one second in a deterministic run."""
REPORT_S: Final = 0.5
MANY: Final = 200
"""The number of test cases after which at least one should have been valid."""


class WorkerState:
    """The counters, limits and reports that all tests of a worker share."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        channel = context.channel
        loaded = context.loaded
        self.spec = spec
        self.channel = channel
        self.loaded = loaded
        folder = context.folder
        self.recorder = context.recorder()
        self.rng = random.Random(spec.seed)
        self.executions = 0
        self.limit = spec.executions
        self.is_stopping = False
        self.untested: dict[str, int] = {}
        self._memory = last_input.create(folder, loaded.check.max_size_bytes)
        self._reported_s = 0.0
        self._watch = Watchdog(
            loaded.check.timeout_s,
            lambda: self.executions,
            Body.failure.__code__,
            self._on_tick,
            spec.known_hangs,
            outside=unicode_table_builders(),
        )

    @property
    def is_over(self) -> bool:
        """Whether the worker was asked to stop, or has done all its executions."""
        return self.is_stopping or 0 <= self.limit <= self.executions

    def begin(self) -> None:
        """Start the watchdog, apply the memory limit, and report that the worker is ready."""
        hypothesis_setup.pass_over_own_modules()
        cases.has_usual_format()  # this runs a test, which must not happen inside another
        self._watch.start()
        stopwatch.start(self.spec.folder)
        limits.limit_memory(self.loaded.check.memory_mib)
        self.channel.send_ready()

    def clock_s(self) -> float:
        """Return the time. A deterministic run counts executions instead."""
        return self.executions / COUNTED_PER_S if self.spec.deterministic else now_s()

    def record(self, data: bytes, executions: int = 1) -> None:
        """Count an execution, and write its input where it survives a process crash."""
        self.executions += executions
        last_input.write(self._memory, data[: self.loaded.check.max_size_bytes])
        count = self.executions.to_bytes(last_input.COUNT_AT, "little")
        self._memory[last_input.COUNT_AT : last_input.HEADER_BYTES] = count
        self._on_tick()  # the watchdog counts CPU time, so it rarely ticks if executions wait

    @unpatched  # a timer calls it in the middle of a test case
    def report(self) -> None:
        """Send the statistics of this process to the supervisor."""
        self._reported_s = now_s()
        progress = Progress(
            executions=self.executions,
            slowest_s=self._watch.slowest_s,
            counts=self.recorder.take_counts(),
            known_hangs=tuple(sorted(self._watch.known_hangs)),
            sampled=0,
            seen=0,
            singletons=0,
            silent=deviations.silent(),
            note=remarks.describe(),
            untested=remarks.untested_counts() | self.untested,
            rejections=remarks.rejection_counts(),
            rules=dict(rules.counts),
        )
        self.channel.send(progress)

    def _on_tick(self) -> None:
        if now_s() - self._reported_s >= REPORT_S and not self.channel.busy:
            self.report()


@dataclasses.dataclass(frozen=True, slots=True)
class FoundFailure:
    """A failure with its fingerprint and the input to store."""

    error: BaseException
    fingerprint: str
    data: bytes


class UnguidedSearch:
    """The search for one `@given` function.

    `name` is the prefix of its stored test cases. With `takes_bytes`, the function's only argument
    is stored instead of the test case.
    """

    def __init__(
        self,
        process: WorkerState,
        name: bytes = b"",
        patches: Patches | None = None,
        *,
        takes_bytes: bool = False,
    ) -> None:
        self.process = process
        self.name = name
        self.takes_bytes = takes_bytes
        self.body = Body(process.loaded.detectors, patches)
        self.executions = 0
        self.has_tested = False
        """Whether any test case ran to its end or failed."""
        self.inputs: dict[str, bytes] = {}
        """The smallest input for each fingerprint."""

    def keep(self, found: FoundFailure) -> None:
        """Report a failure."""
        if not self.name:  # in a user's suite, even a FarmError is a test failure
            lifecycle.refuse(found.error, self.process.channel)
        self.has_tested = True
        self.inputs[found.fingerprint] = found.data
        self.process.recorder.keep(found.error, found.data)

    def keep_shrunk(self, found: FoundFailure) -> None:
        """Report the result of shrinking, which may be simpler without having fewer bytes."""
        recorder = self.process.recorder
        first = self.inputs.get(found.fingerprint, found.data)
        self.keep(found)
        if first != found.data and recorder.latest and not self.takes_bytes:
            # A cause marks a test case as shrunk. Without guidance, it has no suspected lines.
            recorder.keep_example(found.error, found.data, Cause())

    def record(self, data: bytes) -> None:
        """Count an execution of this input."""
        self.executions += 1
        self.process.record(data)

    def replay(self, call: GivenCall, stored: bytes) -> FoundFailure | None:
        """Run a stored test case and return its failure. Skip it if it cannot be replayed."""
        try:
            value = None if self.takes_bytes else cases.value_of(stored)
        except MissingError:
            return None
        if not self.takes_bytes and not isinstance(value, bytes):
            return None
        self.record(self.name + stored)
        error: BaseException | None = None
        try:
            if isinstance(value, bytes):
                cases.replay(call, self.body, value)
            else:
                error = self.body.failure(call.test, (stored,), {})
        except MissingError:
            return None
        except BaseException as raised:  # every exception from the test is a finding
            error = raised
        if error is None or self.process.recorder.is_blocked(error):
            return None
        return FoundFailure(error, self.process.recorder.fingerprint_of(error), self.name + stored)

    def round(
        self, call: GivenCall, max_examples: int = MAX_EXAMPLES, *, keeps: bool = True
    ) -> FoundFailure | None:
        """Run one round, and return its new failure. Report that failure only with `keeps`.

        Raise Hypothesis's exception if it rejects the test.
        """
        return _Round(self, call, max_examples, keeps).run()


class _Round:
    def __init__(
        self, search: UnguidedSearch, call: GivenCall, max_examples: int, keeps: bool
    ) -> None:
        self._search = search
        self._process = search.process
        self._call = call
        self._keeps = keeps
        self._position = Seeded(self._process.rng.getrandbits(32), max_examples, 0)
        self._end_s = self._process.clock_s() + ROUND_S
        self._is_first = bool(search.name) and not search.has_tested
        """Whether this is the first round of a test in a suite, whose tests share a budget."""
        self._database = Database(self._on_save)
        self._fingerprint: str | None = None
        """The fingerprint of the failure that Hypothesis shrinks."""
        self._latest: BaseException | None = None
        """The failure of the latest test case, if Hypothesis was informed of it."""
        self._argument = b""
        self._is_stopped = False
        self._saved: bytes | None = None
        self._best: FoundFailure | None = None
        self._best_value = b""

    def run(self) -> FoundFailure | None:
        untested: tuple[type[BaseException], ...] = (Unsatisfiable, *cases.skips())
        try:
            self._call.run(
                self._execute,
                self._position.seed,
                phases=cases.GENERATING,
                max_examples=self._position.max_examples,
                database=self._database,
                verbosity=Verbosity.quiet,
            )
        except (StopEngine, cases.FailedError, Flaky):
            pass
        except untested:
            if not self._position.position:  # filters rejected each test case before the body ran
                self._search.executions += self._position.max_examples
                self._process.record(self._search.name, self._position.max_examples)
        except Exception as error:  # a test may fail with any exception
            if self._saved is None or (
                self._search.name and isinstance(error, HypothesisException)
            ):
                raise
            if self._best is None:  # a strategy has failed, outside the test's body
                self._search.record(self._search.name + cases.stored_of(self._saved))
                self._adopt(error, self._saved)
        if self._best is not None and self._keeps:
            self._search.keep_shrunk(self._best)
            self._save_for_pytest()
        return self._best

    def _execute(self, /, *arguments: Any, **named: Any) -> None:
        search = self._search
        process = self._process
        self._latest = None
        if self._is_over():
            self._is_stopped = True
            raise StopEngine
        self._position = self._position._replace(position=self._position.position + 1)
        if search.takes_bytes:
            (drawn,) = (*arguments, *named.values())
            self._argument = drawn[: process.loaded.check.max_size_bytes]
        data = self._argument if search.takes_bytes else self._seeded()
        search.record(data)
        error = search.body.failure(self._call.test, arguments, named)
        search.has_tested = True
        if error is None:
            return
        if process.recorder.is_expected(error):
            process.recorder.offer(error, lambda: data, is_expected=True)
            return
        if process.recorder.is_blocked(error):
            return
        let_go(error)
        if self._fingerprint is None:  # a seed cannot repeat the test cases of the shrinker
            process.recorder.offer(error, lambda: data)
        fingerprint = process.recorder.fingerprint_of(error)
        if self._fingerprint is None and fingerprint not in search.inputs:
            self._fingerprint = fingerprint
            self._end_s = process.clock_s() + SHRINK_S
        if fingerprint == self._fingerprint:
            self._latest = error
            raise cases.FailedError
        if fingerprint in search.inputs:
            process.recorder.keep(error, search.inputs[fingerprint])  # this only counts the failure

    def _seeded(self) -> bytes:
        return self._search.name + self._position.encoded()

    def _is_over(self) -> bool:
        process = self._process
        if self._fingerprint is not None:
            return process.is_stopping or process.clock_s() > self._end_s
        if self._position.position < MIN_EXAMPLES:
            return process.is_stopping or (process.is_over and not self._is_first)
        return process.is_over or process.clock_s() > self._end_s

    def _on_save(self, value: bytes) -> None:
        """Receive a failing test case that is simpler than all before it."""
        if self._is_stopped:  # Hypothesis also saves the test case that was interrupted
            return
        self._saved = value
        error = self._latest
        self._latest = None
        if error is not None:
            is_first = self._best is None
            found = self._adopt(error, value)
            if is_first and self._keeps:  # the worker may be stopped while it shrinks
                self._search.keep(found)

    def _adopt(self, error: BaseException, value: bytes) -> FoundFailure:
        search = self._search
        data = self._argument if search.takes_bytes else search.name + cases.stored_of(value)
        self._best = FoundFailure(error, self._process.recorder.fingerprint_of(error), data)
        self._best_value = value
        return self._best

    def _save_for_pytest(self) -> None:
        """Save the failure in the test's own database, where plain pytest finds it."""
        if os.environ.get(NO_DATABASE):
            return
        own = self._call.settings
        key = self._database.key
        if own is not None and own.database is not None and key is not None:
            with contextlib.suppress(OSError):
                own.database.save(key, self._best_value)
