"""The atheris worker, which fuzzes one `Fuzz` check until stopped, continuing after failures.

The stdout and stderr of the code under test go to the job's log. SIGTERM ends the process
immediately, because new corpus inputs and failures are already on disk or in the pipe. Without
atheris, the same search runs with byte-level mutations in Python.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import os
import pathlib
import signal
import sys
import time
import traceback
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.changes import focus
from fuzzfarm.harness.engines.atheris import libfuzzer_host
from fuzzfarm.harness.engines.atheris.corpus_intake import CorpusIntake, files_in
from fuzzfarm.harness.engines.atheris.executor import Executor
from fuzzfarm.harness.engines.atheris.search_settings import SearchSettings
from fuzzfarm.harness.engines.byte_mutation import costly_inputs
from fuzzfarm.harness.engines.byte_mutation.loop import EXECUTION_S, Search, Subject
from fuzzfarm.harness.engines.byte_mutation.nearness import Nearness
from fuzzfarm.harness.engines.byte_mutation.scheduler import Scheduler, Strategy
from fuzzfarm.harness.engines.byte_mutation.strategies import strategies_of
from fuzzfarm.harness.workers import confinement, lifecycle, limits
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.corpus.corpus_backlog import Backlog
from fuzzfarm.harness.workers.corpus.corpus_features import StoredCoverage
from fuzzfarm.harness.workers.corpus.seed_count import SeedCount
from fuzzfarm.harness.workers.instrumentation import (
    coverage,
    late_imports,
    missing_coverage,
    sys_monitoring,
)
from fuzzfarm.harness.workers.instrumentation.comparing import Comparing
from fuzzfarm.harness.workers.instrumentation.variants import sources
from fuzzfarm.harness.workers.lifecycle import INTERNAL_ERROR
from fuzzfarm.harness.workers.protocol.messages import (
    IMPORTED,
    INITIAL,
    SEARCH,
    Coverage,
    InternalError,
    Progress,
)
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.timing.activities import Activity, stopwatch
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.support import effort
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import deviations, remarks, rules
from fuzzfarm.targets.toolkit.references import load

REPORT_S: Final = 0.5
"""The wall-clock seconds between two progress messages."""
COVERAGE_S: Final = 0.1
"""The least effort between two messages about coverage, each of which wakes the supervisor."""
LOOK_S: Final = 0.08
"""The effort between two looks at the resources of this process."""
SAMPLE_S: Final = 0.02
"""The effort between two executions that are sampled for the estimate of what is left to find."""


class AtherisWorker:
    """The state of a worker for a check of bytes."""

    learns_from_replays = False
    """Whether the search can only mutate the inputs that this process has executed."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        loaded = context.loaded
        if not sys_monitoring.has_atheris() and sys_monitoring.finds_atheris():
            # The supervisor has chosen atheris's corpus index, for which our verdicts do not hold.
            spec = dataclasses.replace(spec, measure=False)
        self._spec = spec
        self._channel = context.channel
        self._loaded = loaded
        self._leaks = context.leaks
        self._settings = SearchSettings(context)
        self._executor = executor = Executor(context, self._settings.max_size, self._milestone)
        if spec.deterministic or spec.executions >= 0:  # counted work makes the search repeatable
            clock.count(lambda: executor.count() * EXECUTION_S)
        self._counters = executor.counters
        self._search = Search(self._subject(), spec.seed, executor.repeats)
        # The gate's few executions leave no room to skip any.
        if (reference := getattr(loaded.check, "is_costly", None)) and not spec.deterministic:
            self._search.guard(functools.partial(costly_inputs.rationed, load(reference)))
        executor.execution_s = lambda: self._search.execution_s
        self._nearness = Nearness(self._search, focus.read(spec.focus)) if spec.focus else None
        self._intake = CorpusIntake(self._backlog(), self._search) if spec.store else None
        self._scheduler: Scheduler | None = None
        self._seed_count: SeedCount
        self._incidence = coverage.Incidence()
        self._limit = -1
        """The number of executions after which to stop, once the initial inputs have run."""
        self._reported_s = self._sampled_s = self._covered_s = self._looks_at_s = 0.0
        self._sent = (0, 0, False)
        """The branches, features and `is_loading` of the latest message about coverage."""
        self._has_ticked = self._has_searched = False
        self._watch = Watchdog(
            loaded.check.timeout_s,
            executor.count,
            executor.execute.__code__,
            self._on_tick,
            spec.known_hangs,
            (
                Executor.failed.__code__,
                Executor.returned.__code__,
                AtherisWorker._milestone.__code__,
            ),
        )

    def _subject(self) -> Subject:
        return self._settings.subject(self._executor, self._counters)

    def _strategies(self, seeds: list[bytes]) -> list[Strategy]:
        return strategies_of(self._search, self._settings.setup(self._search, seeds))

    def _backlog(self) -> Backlog:
        return Backlog(self._spec, self._channel, self._loaded.check.max_size_bytes)

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives or `Spec.executions` executions are done, and exit."""
        signal.signal(signal.SIGTERM, self._stop)
        if sys_monitoring.has_atheris():
            # libFuzzer's mutations work only inside its callback, so it drives the steps.
            settings = self._settings
            libfuzzer_host.run(self._spec, settings.words, settings.libfuzzer_flags, self._step)
        while True:
            self._step()

    def _step(self) -> None:
        """Begin, or run one batch. No error may reach libFuzzer, which would call it a crash."""
        try:
            if self._scheduler is None:
                self._scheduler = self._begin()
            self._search.step(self._scheduler)
            self._after_batch()
        except MemoryError:  # the subject has used up the limit, so let it fail by itself
            self._executor.execute(self._search.latest)
        except FarmError as error:
            hint = f"; fix {self._loaded.inputs.mutate}" if self._loaded.inputs.mutate else ""
            self._channel.send(confinement.refusal(error, hint))
            os._exit(0)
        except lifecycle.REQUESTED_EXITS:
            raise
        except BaseException:  # our own bug or a full disk must not look like a bug of the subject
            self._channel.send(InternalError(traceback.format_exc()))
            os._exit(INTERNAL_ERROR)

    def _start(self) -> None:
        """Switch on the limits and the monitors, and report that executions begin."""
        self._counters.begin()
        self._watch.start()
        stopwatch.start(self._spec.folder)
        self._channel.send_ready()
        limits.limit_memory(self._loaded.check.memory_mib)
        if self._leaks is not None:
            self._leaks.follow(self._executor.recent, self._executor.count, self.report)

    def _begin(self) -> Scheduler:
        """Run the initial inputs, and return the scheduler of the strategies."""
        spec = self._spec
        seeds = files_in(spec.seeds if self._intake else (*spec.seeds, spec.corpus))
        later = len(self._intake.backlog.seeds) if self._intake else 0
        self._seed_count = SeedCount(self._channel, len(spec.inputs) + len(seeds) + later)
        if self._intake is not None:
            self._intake.backlog.on_seed = self._seed_count.add
        scheduler = Scheduler(self._strategies(seeds))
        self._start()
        with stopwatch.doing(Activity.OPEN_CRASHES):
            for example in spec.open_crashes:
                self._search.take(bytes.fromhex(example))
        with stopwatch.doing(Activity.CORPUS):
            free = self._run_first(seeds)
        self._send_coverage(INITIAL)
        if spec.executions >= 0:
            self._limit = spec.executions + free
            self._executor.reconsider()
        return scheduler

    def _run_first(self, seeds: list[bytes]) -> int:
        """Run the initial inputs, and return the number of those that the limit does not count."""
        spec = self._spec
        search = self._search
        for path in self._seed_count.over(spec.inputs):
            search.measure(pathlib.Path(path).read_bytes())
        unkept: list[bytes] = []
        for data in itertools.chain([b""], self._seed_count.over(seeds)):
            kept = len(search.pool.entries)
            outcome, _ = search.take(data[: search.subject.max_size])
            if data and outcome is None and len(search.pool.entries) == kept:
                unkept.append(data)
        # Each witness is a parent, and so is each seed if there is no coverage to choose by.
        if spec.checks_fix or not search.features:
            for data in unkept:
                search.adopt(data)
        if self._intake is not None:
            self._intake.begin(takes_all=clock.is_counted)
            if not self.learns_from_replays:
                self._intake.inherit()
        return 0 if spec.deterministic else len(spec.inputs)

    def _after_batch(self) -> None:
        search = self._search
        now_s = clock.now_s()
        self._has_searched = True
        if self._nearness is not None:
            self._nearness.keep_first_inputs()
        if clock.is_counted or now_s - self._covered_s >= COVERAGE_S:
            self._send_coverage(SEARCH)
        if search.sample and now_s - self._sampled_s >= SAMPLE_S:
            self._incidence.add(search.sample)
            search.sample = b""
            self._sampled_s = now_s
        if self._has_ticked:
            self._has_ticked = False
            self._after_tick(now_s)

    def _after_tick(self, now_s: float) -> None:
        """Look for leaks and for other workers' inputs, which is not safe in a signal handler."""
        backlog = self._intake.backlog if self._intake else None
        with self._by_the_clock():
            if self._leaks and not self._spec.deterministic and now_s >= self._looks_at_s:
                self._looks_at_s = now_s + LOOK_S
                self._leaks.look()
            is_due = backlog is not None and backlog.is_due()
        if is_due and self._intake is not None:
            with self._by_the_clock():  # a message runs `json`, which may belong to the subject
                self._send_coverage(SEARCH)
            portion = self._intake.backlog.portion()
            if clock.is_counted and not self._intake.backlog.has_waiting:
                with self._by_the_clock():  # the look for new inputs may use the subject's modules
                    portion = iter([*portion])
            self._intake.take(portion)
            with self._by_the_clock():
                self._send_coverage(IMPORTED)

    def _by_the_clock(self) -> contextlib.AbstractContextManager[None]:
        """Return a context for work at arbitrary times, which may use modules of the subject."""
        return late_imports.uncounted() if clock.is_counted else contextlib.nullcontext()

    def _send_coverage(self, origin: str) -> None:
        search = self._search
        is_loading = self._intake is not None and self._intake.backlog.is_loading
        stored = search.stored.coverage if search.stored else StoredCoverage()
        remembered = len(stored.unseen_branches)
        edges = search.branches.bit_count() + remembered
        features = search.features.bit_count() + len(stored.unseen)
        if (edges, features, is_loading) == self._sent and origin == SEARCH:
            return
        self._sent = (edges, features, is_loading)
        self._covered_s = clock.now_s()
        executions = self._executor.count()
        self._channel.send(
            Coverage(edges, features, origin, executions, is_loading, remembered=remembered)
        )

    def _milestone(self, execution: int) -> int:
        """Do what is due before this execution, and return the number of the next such one."""
        has_limit = self._limit >= 0
        if has_limit and execution > self._limit:
            self._reach_limit()
        is_power_of_two = execution.bit_count() == 1 and execution > 1
        if is_power_of_two and self._leaks is not None:
            self._leaks.look()
        doubled = 1 << execution.bit_length()
        return min(doubled, self._limit + 1) if has_limit else doubled

    def _reach_limit(self) -> None:
        self._executor.recorder.await_servers()
        self._leave(signal.SIGTERM, None)

    def _on_tick(self) -> None:
        self._has_ticked = True
        now_s = time.monotonic()
        if now_s - self._reported_s >= REPORT_S and not self._channel.busy:
            self._reported_s = now_s
            self._report_on_tick()

    def _report_on_tick(self) -> None:
        """Report from a timer's handler, whose work must not grow with the subject."""
        self.report()

    def _stop(self, number: int, frame: object) -> None:
        """Handle the supervisor's request to stop."""
        self._leave(number, frame)

    def _leave(self, _number: int, _frame: object) -> None:
        """Send the statistics and the pending verdicts, and exit immediately."""
        # Another handler could raise an exception here, after which the search would continue.
        for number in (signal.SIGTERM, signal.SIGALRM, signal.SIGVTALRM, signal.SIGUSR1):
            signal.signal(number, lambda *_: None)
        if not self._channel.busy:
            self._send_coverage(SEARCH if self._scheduler else IMPORTED)
            self.report()
            if self._intake is not None:
                self._intake.backlog.save()
        os._exit(0)

    def report(self) -> None:
        """Send the statistics of this process to the supervisor."""
        self._send_progress()

    def _send_progress(
        self, api: dict[str, Any] | None = None, uncalled: str | None = None
    ) -> None:
        turns = self._scheduler.turns if self._scheduler else ()
        accounts = [*(turn.account for turn in turns), *effort.measurements.values()]
        progress = Progress(
            executions=self._executor.count(),
            slowest_s=self._watch.slowest_s,
            counts=self._executor.recorder.take_counts(),
            known_hangs=tuple(sorted(self._watch.known_hangs)),
            sampled=self._incidence.sampled,
            seen=self._incidence.seen,
            singletons=self._incidence.singletons,
            silent=deviations.silent(),
            note=remarks.describe(),
            is_blind=self._is_blind(),
            has_reached=self._loaded.has_reached(),
            untested=remarks.untested_counts(),
            rejections=remarks.rejection_counts(),
            rules=dict(rules.counts),
            strategies={
                account.name: account.totals() for account in accounts if account.executions
            },
            activities=stopwatch.totals(),
            api=api,
            uncalled=uncalled,
        )
        self._channel.send(progress)

    def _is_blind(self) -> bool:
        """Return whether coverage is expected, but no execution has had any."""
        is_known = self._has_searched or self._executor.count() >= self._limit > 0
        if self._counters.has_any() or not is_known:
            return False
        return missing_coverage.expects_coverage(self._loaded.own)


def probe(_spec: Spec, execute: Callable[[], object]) -> None:
    """Call `execute` in code that both counts and compares, as either may break the subject."""
    coverage.counters().begin()
    with Comparing(tuple(sources), is_traced=True)():
        execute()


DRIVE = lifecycle.Drive(AtherisWorker, probe=probe, compares=False)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
