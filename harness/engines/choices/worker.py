"""The worker of the choices engine, which fuzzes one check until it is stopped.

The check is a `Property`, a `Machine`, or a `Fuzz` check that has a strategy. The worker reports
coverage with the same messages as the atheris engine, so a run handles both alike.
"""

from __future__ import annotations

import functools
import os
import random
import signal
import time
from typing import Any, Final

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.bytes_case import BytesCase
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.explore import EARLY, Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.mixture import Mixture
from fuzzfarm.harness.engines.choices.search import (
    COUNTED_PER_S,
    MANY,
    CaseSearch,
    Surroundings,
    words,
)
from fuzzfarm.harness.engines.choices.stored_cases import CaseStore
from fuzzfarm.harness.workers import limits
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.corpus.corpus_backlog import SharedInput
from fuzzfarm.harness.workers.failure_recorder import recent_inputs
from fuzzfarm.harness.workers.injection.hints import SinkHints
from fuzzfarm.harness.workers.instrumentation import missing_coverage
from fuzzfarm.harness.workers.lifecycle import refuse
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.messages import IMPORTED, INITIAL, SEARCH, Coverage, Progress
from fuzzfarm.harness.workers.timing.activities import Activity, stopwatch
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    choices_from_bytes,
)
from fuzzfarm.targets.support.secrets import subject_files
from fuzzfarm.targets.toolkit import deviations, remarks, revisions, rules, vocabulary
from fuzzfarm.targets.toolkit.planners import Planner, PlanOutcome
from fuzzfarm.targets.toolkit.references import load

REPORT_S: Final = 0.5
"""The wall-clock seconds between two progress messages."""
LOADED_PER_REPORT: Final = 20
"""The stored inputs between two messages about coverage, in case the run ends among them."""
FRESH_GENERATED: Final = 0.7
"""The share of random test cases for a `Generated` check, which is slow and has few features."""
RECENT_GENERATED: Final = 1000
"""The number of inputs of a `Generated` check that are kept, in case a failure needs their data."""
FIRST_CASES: Final = 10
"""The test cases before direct execution begins, in which a check starts any server it has."""


class ChoicesWorker:
    """The state of a worker that runs one `CaseSearch`."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        channel = context.channel
        loaded = context.loaded
        self._spec = spec
        self._channel = channel
        self._loaded = loaded
        self._shelf = CaseStore(spec, channel, loaded.check.max_size_bytes)
        folder = context.folder
        recent = recent_inputs(RECENT_GENERATED)
        self._recorder = context.recorder(recent)
        self._reported_s = 0.0
        self._is_counted = spec.deterministic or spec.executions >= 0
        feedback = Feedback(loaded.own)
        feedback.install()
        memory = last_input.create(folder, loaded.check.max_size_bytes)
        around = Surroundings(
            context, self._recorder, feedback, memory, words(), deterministic=spec.deterministic
        )
        around.is_time_limited = spec.executions < 0
        around.known_failures = spec.known_failures
        self._used_s = around.clock(time.process_time)
        rng = random.Random(spec.seed)
        self._drawn: BytesCase | None = None
        self._planned: Planned | None = None
        self._former: CaseSearch | None = None
        """The search that only replays the test cases of a state machine's former rules."""
        if isinstance(loaded.case, Case):
            around.finds_causes = not spec.package.startswith("fuzzfarm.")
            self._search = CaseSearch(loaded.case, around, rng)
            if loaded.case.former is not None:
                self._former = CaseSearch(loaded.case.former, around, random.Random(spec.seed))
        elif loaded.inputs.strategy is not None:
            around.memory = None
            drawn = self._drawn = BytesCase(loaded, memory, recent.append)
            self._search = CaseSearch(drawn.case, around, rng, form=lambda _: drawn.value)
            if drawn.is_generated:
                self._search.explorer.fresh_share = FRESH_GENERATED
            if planner := getattr(loaded.check, "planner", None):
                self._planned = Planned(planner, drawn, self._search.explorer, around, rng)
        else:
            raise ValueError(f"{spec.job} is not a check that this engine can run")
        self._search.explorer.case.own_process()
        self._watch = Watchdog(
            loaded.check.timeout_s,
            lambda: sum(each.explorer.executions for each in (self._search, self._former) if each),
            Case.execute.__code__,
            self._on_tick,
            spec.known_hangs,
        )

    def _on_tick(self) -> None:
        self._search.explorer.sample = True
        now = time.monotonic()
        if now - self._reported_s >= REPORT_S and not self._channel.busy:
            self._reported_s = now
            self.report()

    def report(self) -> None:
        """Send the statistics of this process to the supervisor."""
        explorer = self._search.explorer
        is_blind = explorer.executions > 1 and not explorer.pool.has_seen_a_branch()
        is_rejected = explorer.executions >= MANY and not explorer.valid
        rejected = {remarks.ALL_REJECTED: explorer.executions} if is_rejected else {}
        progress = Progress(
            executions=explorer.executions,
            slowest_s=self._watch.slowest_s,
            counts=self._recorder.take_counts(),
            known_hangs=tuple(sorted(self._watch.known_hangs)),
            sampled=explorer.rarity.sampled,
            seen=explorer.rarity.seen,
            singletons=explorer.rarity.singletons,
            silent=deviations.silent(),
            note="; ".join(filter(None, (self._search.warning, remarks.describe()))),
            is_blind=is_blind and missing_coverage.expects_coverage(self._loaded.own),
            untested=remarks.untested_counts() | rejected,
            rejections=remarks.rejection_counts(),
            rules=dict(rules.counts),
            activities=stopwatch.totals(),
        )
        self._channel.send(progress)

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives or `Spec.executions` executions are done.

        This never returns.
        """
        search = self._search
        shelf = self._shelf
        self._watch.start()
        stopwatch.start(self._spec.folder)
        signal.signal(signal.SIGTERM, self._leave)
        limits.limit_memory(self._loaded.check.memory_mib)
        self._channel.send_ready()
        if self._drawn is None:  # stored bytes have no choices to mutate
            with stopwatch.doing(Activity.CORPUS):
                shelf.load_parents()
                shelf.connect(search)
        with stopwatch.doing(Activity.OPEN_CRASHES):
            for example in self._spec.open_crashes:
                self._replay(bytes.fromhex(example))
        with stopwatch.doing(Activity.CORPUS):
            for data in shelf.begin():
                self._replay(data)
        for number, item in enumerate(shelf.first(), 1):
            self._take(item)
            if number % LOADED_PER_REPORT == 0:
                self._report_coverage(IMPORTED)
        self._report_coverage(INITIAL)
        early = search.tried + (EARLY if self._is_counted else FIRST_CASES)
        while self._goes_on():
            if self._drawn is None and search.tried >= early:
                self._mixture.run_batch(self._goes_on)
            elif (kept := (self._planned or search).step()) is not None:
                self._store(kept)
            if self._planned is None:  # a planner shrinks its own inputs
                search.shrink(self._used_s(), self._used_s)
            was_loading = shelf.is_loading
            added = [self._take(item) for item in shelf.portion()]
            if added or was_loading != shelf.is_loading:
                self._report_coverage(IMPORTED)
        self._recorder.await_servers()
        self.report()
        self._loaded.wind_down(lambda: os._exit(0))

    @functools.cached_property
    def _mixture(self) -> Mixture:
        def keep(data: ConjectureData) -> None:
            self._store(cases.stored(data))

        def counted_s() -> float:
            return self._search.tried / COUNTED_PER_S

        return Mixture(self._search, keep, counted_s if self._is_counted else now_s)

    def _goes_on(self) -> bool:
        return self._spec.executions < 0 or self._search.tried < self._spec.executions

    def _store(self, data: bytes) -> None:
        self._shelf.offer(data, self._search)
        self._report_coverage(SEARCH)

    def _leave(self, _number: int, _frame: object) -> None:
        """Send the pending verdicts, so that no input has to be measured again, and exit."""
        if not self._channel.busy:
            self._report_coverage(SEARCH)
            self._shelf.send()
        self._loaded.wind_down(lambda: os._exit(0))

    def _take(self, item: SharedInput) -> bool:
        added = self._replay(item.data)
        if added is not None:
            self._shelf.judge(item, self._search_for(item.data), added=added)
        return bool(added)

    def _replay(self, data: bytes) -> bool | None:
        """Run a stored input, and return whether it was added to the pool.

        Return None if it is not a valid test case.
        """
        if data.startswith(vocabulary.SAMPLE):
            self._search.explorer.samples.append(data.removeprefix(vocabulary.SAMPLE))
            return None
        if self._planned is not None:
            return self._planned.run(data)
        drawn = self._drawn
        choices = choices_from_bytes(data) if drawn is None else drawn.choices(data)
        if choices is None:
            return None
        return self._search_for(data).replay(choices)

    def _search_for(self, stored: bytes) -> CaseSearch:
        if self._former and revisions.is_former(stored):
            return self._former
        return self._search

    def _report_coverage(self, origin: str) -> None:
        reach = self._search.reach()
        executions = self._search.explorer.executions
        is_loading = self._shelf.is_loading
        self._channel.send(
            Coverage(origin=origin, executions=executions, is_loading=is_loading, **reach._asdict())
        )


class Planned:
    """The search of such a check. `reference` names a function of the subject and a generator."""

    def __init__(
        self,
        reference: str,
        drawn: BytesCase,
        explorer: Explorer,
        around: Surroundings,
        rng: random.Random,
    ) -> None:
        loaded = around.context.loaded
        self._planner: Planner = load(reference)(loaded.adapter, rng)
        self._drawn = drawn
        self._explorer = explorer
        self._around = around
        self._canaries: list[tuple[Any, Any]] = []
        if loaded.detectors is not None:
            loaded.detectors.steering = SinkHints(lambda *pair: self._canaries.append(pair))

    def step(self) -> bytes | None:
        """Run the planner's next input, and return it if it has reached new coverage."""
        data, is_trial, is_shrunk = self._planner.propose()
        if is_trial:
            self._observe(PlanOutcome(data, False, self._try(data)))
            return None
        return data if self.run(data, may_replace=is_shrunk) else None

    def run(self, data: bytes, *, may_replace: bool = False) -> bool | None:
        """Run an input, and return whether it has new coverage, or None if it is too long."""
        around = self._around
        choices = self._drawn.choices(data)
        if choices is None:
            return None
        self._canaries.clear()
        around.recorder.takes_smaller = may_replace
        is_new = self._explorer.replay(choices) is not None
        failure = around.recorder.latest if self._explorer.failed else None
        is_established = failure in around.context.spec.established
        self._observe(PlanOutcome(data, is_new, failure, self._operands, is_established))
        return is_new

    def _observe(self, outcome: PlanOutcome) -> None:
        if self._planner.has_written():
            self._around.recorder.keep_write(outcome.data)
        self._planner.observe(outcome)

    def _operands(self) -> list[tuple[Any, Any]]:
        guide = self._around.context.server
        of_server = guide.comparisons() if guide else ()
        return [*self._canaries, *subject_files.usable(self._around.feedback.operands), *of_server]

    def _try(self, data: bytes) -> str | None:
        """Run an input, and return the fingerprint of its failure. Record only a new failure."""
        choices = self._drawn.choices(data)
        recorder = self._around.recorder
        try:
            if choices is not None:
                self._explorer.execute(ConjectureData.for_choices(choices))
        except BaseException as error:  # every exception from the check is an outcome
            refuse(error, self._around.context.channel)
            if recorder.is_blocked(error):
                return None
            fingerprint = recorder.fingerprint_of(error)
            if not recorder.has_reported(fingerprint):  # the budget may end before it recurs
                recorder.keep(error, data)
            return fingerprint
        return None
