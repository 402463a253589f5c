"""The worker that fuzzes a pytest suite, giving time slices to all of its Hypothesis tests."""

from __future__ import annotations

import gc
import math
import os
import pathlib
import random
import signal
import traceback
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.choices import cases, guidance
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.provider import ChoiceRecorder
from fuzzfarm.harness.engines.choices.search import (
    COUNTED_PER_S,
    CaseSearch,
    Reach,
    Surroundings,
    words,
)
from fuzzfarm.harness.engines.choices.stored_cases import CaseStore
from fuzzfarm.harness.engines.choices.suites import objections, suite_order
from fuzzfarm.harness.engines.choices.suites.expected_failures import ExpectedFailures
from fuzzfarm.harness.engines.choices.suites.inner_given import InnerCalls, SuiteCase
from fuzzfarm.harness.engines.choices.suites.quotas import Quotas
from fuzzfarm.harness.engines.choices.suites.strategies import ExampleDatabase, Strategies
from fuzzfarm.harness.engines.choices.suites.suite_entry import Tested
from fuzzfarm.harness.engines.choices.suites.suite_schedule import SHARES, Purpose, Schedule, Slice
from fuzzfarm.harness.engines.choices.worker import REPORT_S
from fuzzfarm.harness.workers import lifecycle, limits
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.corpus.corpus_backlog import SharedInput
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.messages import (
    IMPORTED,
    INITIAL,
    SEARCH,
    Coverage,
    InternalError,
    Over,
    Progress,
    Test,
)
from fuzzfarm.harness.workers.timing.activities import Activity, stopwatch
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.frontends.pytest.stored import choices_of, label_of, stored, test_of
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.frontends.pytest.watcher import Ended
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    protect_unicode_tables,
)
from fuzzfarm.targets.support.unpatched import unpatched

MAX_WARM_UP_MIB: Final = 32
"""The most growth that is put down to imports and caches, which take about 1 MiB for each test."""
FIRST_RUN_S: Final = 2.0
"""The time for which a plain run comes first. A new search would have to replay most test cases."""
BRIEF_FIRST_RUN_S: Final = 0.2
"""The value that replaces `FIRST_RUN_S` for a state machine, and for a test with a corpus."""
GC_THRESHOLDS: Final = (10_000, 5, 5)
"""With Python's defaults, collecting the garbage of Hypothesis takes a tenth of the time."""


class SuiteEngine:
    """The state of a worker that runs the searches of all tests in a suite."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        channel = context.channel
        loaded = context.loaded
        if loaded.suite is None:
            raise ValueError(f"{spec.job} is not a check that this engine can run")
        self._spec = spec
        self._channel = channel
        self._loaded = loaded
        self._suite: TestSuite = loaded.suite
        self._shelf = CaseStore(spec, channel, loaded.check.max_size_bytes)
        self._rng = random.Random(spec.seed)
        folder = context.folder
        deaths = suite_order.deaths(folder)
        self._recorder = context.recorder()
        self._expected = ExpectedFailures(context, self._suite, self._recorder)
        feedback = Feedback(loaded.own)
        feedback.install()
        memory = last_input.create(folder, loaded.check.max_size_bytes)
        self._around = Surroundings(
            context, self._recorder, feedback, memory, words(), deterministic=spec.deterministic
        )
        self._around.known_failures = spec.known_failures
        self._is_counted = spec.deterministic or spec.executions >= 0
        self._around.is_time_limited = not self._is_counted
        self._around.finds_causes = True
        wanted = suite_order.wanted(self._suite.tests, spec)
        self._tests = [Tested(name) for name in suite_order.ordered(wanted, spec.job, deaths)]
        for test in self._tests:
            if self._suite.is_plain(test.name):
                test.inner = InnerCalls(
                    self._suite, test.name, self._recorder.fingerprint_of, loaded.detectors
                )
        self._by_name = {test.name: test for test in self._tests}
        for name, count in deaths.items():
            if name in self._by_name:
                self._by_name[name].has_died = True
            if count >= suite_order.DEATHS and name in self._by_name:
                self._by_name[name].note = f"stopped after killing {count} worker processes"
                self._by_name[name].over = True
        self._quotas = Quotas(spec, wanted) if spec.shared_cases else None
        self._schedule = self._new_schedule()
        if context.leaks is not None:
            context.leaks.noise_bytes += min(len(self._tests), MAX_WARM_UP_MIB) << 20
        self._open_crashes = [*map(bytes.fromhex, spec.open_crashes)]
        self._reported_s = 0.0
        self._current: CaseSearch | None = None
        self._coverage = SuiteCoverage()
        """The branches and features of each search, which take too long to count for all tests."""
        self._watch = Watchdog(
            loaded.check.timeout_s,
            lambda: self._around.executions,
            Case.execute.__code__,
            self._on_tick,
            spec.known_hangs,
            outside=protect_unicode_tables(),
        )

    def _new_schedule(self) -> Schedule:
        spec = self._spec
        share_s = math.inf
        if spec.test_files and not self._is_counted:
            share_s = spec.budget_s / len(spec.test_files)
        return Schedule(
            self._tests, spec.executions, lambda: self._around.executions, share_s, self._quotas
        )

    def _on_tick(self) -> None:
        if self._current is not None:
            self._current.explorer.sample = True
        now = now_s()
        if now - self._reported_s >= REPORT_S and not self._channel.busy:
            self._reported_s = now
            self.report()

    @unpatched  # a timer calls it in the middle of a test case
    def report(self) -> None:
        """Send the statistics of this process to the supervisor."""
        rarities = [it.explorer.rarity for test in self._tests for it in test.searches.values()]
        progress = Progress(
            executions=self._around.executions,
            slowest_s=self._watch.slowest_s,
            counts=self._recorder.take_counts(),
            known_hangs=tuple(sorted(self._watch.known_hangs)),
            sampled=sum(rarity.sampled for rarity in rarities),
            seen=sum(rarity.seen for rarity in rarities),
            singletons=sum(rarity.singletons for rarity in rarities),
            activities=stopwatch.totals(),
        )
        self._channel.send(progress)

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives, `Spec.executions` executions are done, or no test is left to
        run.

        This never returns.
        """
        signal.signal(signal.SIGTERM, self._stop)
        gc.set_threshold(*GC_THRESHOLDS)
        self._watch.start()
        stopwatch.start(self._spec.folder)
        limits.limit_memory(self._loaded.check.memory_mib)
        self._channel.send_ready()
        objections.report_left_out(self._suite, self._channel)
        if self._quotas is None:  # a shared budget passes over tests on purpose
            objections.report_examples(self._suite, self._by_name, self._channel)
        self._load_corpus()
        for test in self._tests:
            self._report_test(test)
        self._report_coverage(INITIAL)
        last = None
        while not self._around.stopping and (chosen := self._schedule.next()) is not None:
            if last is not None and (ended := self._suite.move_to(chosen.test.name)).error:
                self._report_test(self._keep(last, ended))
            self._run_slice(chosen)
            for item in self._shelf.portion():
                self._sort(item, is_last=item.is_old)
            last = chosen.test
        ended = self._suite.close()
        if last is not None:
            self._report_test(self._keep(last, ended))
        if last is not None and not any(test.has_tested for test in self._tests):
            self._channel.send(self._message(last)._replace(idle=True))  # the run must not pass
        self._shelf.send()
        self.report()
        if (self._quotas and not self._around.stopping) or all(test.over for test in self._tests):
            self._channel.send(Over())
        os._exit(0)

    @stopwatch.doing(Activity.CORPUS)
    def _load_corpus(self) -> None:
        for item in self._shelf.load_parents():
            if test := self._by_name.get(test_of(item.data) or ""):
                test.has_parents = True
            else:
                self._sort(item)
        for data in self._shelf.begin():
            self._sort(SharedInput("", data, needed=True))
        for item in reversed(self._shelf.everything_due()):  # they run from the end
            self._sort(item)

    @unpatched
    def _stop(self, _number: int, _frame: object) -> None:
        """Stop after the current time slice, so that fixtures are torn down.

        On a second signal, exit immediately.
        """
        if self._around.stopping:
            os._exit(0)
        self._around.stopping = True

    def _now_s(self) -> float:
        """Read the scheduler's clock, which counts executions if the budget does."""
        return self._around.executions / COUNTED_PER_S if self._is_counted else now_s()

    def _run_slice(self, planned: Slice) -> None:
        test = planned.test
        limit_s = self._schedule.seconds(planned)
        features = test.features
        began_s = self._now_s()
        real_s = now_s()
        explored = has_worked = False

        def explore(label: str, case: SuiteCase) -> None:
            nonlocal explored, has_worked
            explored = True
            try:
                has_worked |= self._explore(planned, label, case, limit_s)
            except BaseException as error:  # pytest would report it as a test failure
                if guidance.involves_hypothesis(error):
                    guidance.give_up(error)
                self._channel.send(InternalError(traceback.format_exc()))
                os._exit(lifecycle.INTERNAL_ERROR)

        def body(call: Call) -> None:
            explore(call.label, SuiteCase(call.state, self._suite.patches, self._loaded.detectors))

        if self._around.memory is not None:  # the test's fixtures may kill the process
            ChoiceRecorder(self._around.memory, self._around.executions, stored(test.name, b""))
        if self._quotas is not None:
            self._quotas.begin_slice(test.name)
        if test.inner is None:
            ended = self._suite.turn(test.name, body, test.name, lambda _: test.turns == 0)
        else:
            ended = test.inner.turn(explore, test.name)
        test.turns += 1
        self._keep(test, ended)
        test.fails_as_expected = self._expected.has_failed(test.name)
        test.active_s += now_s() - real_s
        ran_s = max(self._now_s() - began_s, 1e-3)
        self._schedule.charge(planned, ran_s, test.features - features, was_idle=not has_worked)
        test.review(ended, explored=explored)
        self._report_test(test)

    def _keep(self, test: Tested, ended: Ended) -> Tested:
        """Record a failure that happened outside test cases, and return the test that it belongs
        to.

        The test's last test case is stored as the input, because it may have caused the failure.
        """
        if ended.error is None or self._recorder.is_blocked(ended.error):
            return test
        test = self._by_name.get(ended.test, test)
        last = last_input.read(pathlib.Path(self._spec.folder)) or b""
        is_of_case = test_of(last) == test.name and not (test.inner and ended.in_call)
        data = last if is_of_case else stored(test.name, b"")
        self._recorder.keep(ended.error, data)
        test.fingerprints.add(self._recorder.fingerprint_of(ended.error))
        return test

    def _explore(self, planned: Slice, label: str, case: SuiteCase, limit_s: float) -> bool:
        """Run test cases of one `@given` call, and return whether it had the planned work.

        All calls of a test share the slice's `limit_s`.
        """
        test = planned.test
        case.own_process()
        if label not in test.searches:
            self._begin(test, label, case)
        search = self._current = test.searches[label]
        search.explorer.case = case
        if case.first is not None:
            search.replay(case.first)
        if planned.purpose in SHARES:
            if waiting := search.unfinished():
                min(waiting, key=lambda examples: examples.attempts).work()
            return bool(waiting)
        strategies = test.strategies[label]
        is_start = planned.purpose is not Purpose.SEARCH
        has_work = strategies.is_starting or not is_start
        until_s = self._now_s() + limit_s / len(test.searches)

        def goes_on(end_s: float = until_s) -> bool:
            return self._now_s() < end_s and not self._around.stopping and case.held is None

        # A corpus may be large, so only a deterministic run replays it all at once.
        replays_until_s = math.inf if self._around.deterministic else (self._now_s() + until_s) / 2
        self._replay_stored(search, test.waiting.get(label, []), lambda: goes_on(replays_until_s))
        weight = test.weight
        strategies.run_batch(goes_on)  # once a call is set up, it runs however short the time is
        while not is_start and goes_on() and test.weight == weight:
            strategies.run_batch(goes_on)
        if self._is_counted:
            self._settle_first_run(test, strategies, case)
        self._suite.patches.undo()
        self._report_coverage(SEARCH)
        return has_work

    def _replay_stored(
        self, search: CaseSearch, waiting: list[SharedInput], goes_on: Callable[[], bool]
    ) -> None:
        """Run and remove the waiting test cases for which there is time, from the end."""
        for index in reversed(range(len(waiting))):
            if not goes_on():
                break
            if self._shelf.may_replay(waiting[index]):
                item = waiting.pop(index)
                if (choices := choices_of(item.data)) is not None:
                    with self._shelf.replaying(item):
                        self._shelf.judge(item, search, added=search.replay(choices))
        self._report_coverage(IMPORTED)

    def _settle_first_run(self, test: Tested, strategies: Strategies, case: SuiteCase) -> None:
        """Go on while pytest seems about to fail a test, so that a small budget cannot hide it."""
        run = strategies.first_run
        must_fail = objections.must_fail(self._suite, test.name)

        def goes_on() -> bool:
            if self._around.stopping or case.held is not None or not strategies.is_starting:
                return False
            return run.is_in_doubt or (must_fail and run.is_open)

        while goes_on():
            strategies.run_batch(goes_on)

    def _begin(self, test: Tested, label: str, case: SuiteCase) -> None:
        """Create the search of a call, and replay its open crashes and its example database."""
        name = stored(test.name, b"", label)
        database = ExampleDatabase(case.state)
        search = test.searches[label] = CaseSearch(
            case, self._around, self._rng, name, lambda choices: name + choices, database.save
        )

        self._shelf.connect(search, name)

        def keep(data: ConjectureData) -> None:
            self._suite.patches.undo()  # a new branch of the test may have left one
            self._shelf.offer(name + cases.stored(data), search)

        test.strategies[label] = Strategies(search, case.state, self._rng, keep, self._now_s)
        # A count gains nothing from speed, and a strict `xfail` is judged by the whole first run.
        if not (self._is_counted or objections.must_fail(self._suite, test.name)):
            is_brief = case.rules or test.waiting.get(label)
            test.strategies[label].alone_s = BRIEF_FIRST_RUN_S if is_brief else FIRST_RUN_S
            if search.explorer.stored:
                test.strategies[label].alone_s = 0.0
        # A deterministic run must not depend on earlier runs.
        failing = [] if self._around.deterministic else database.saved()
        examples = [data for data in self._open_crashes if data.startswith(name)]
        with stopwatch.doing(Activity.OPEN_CRASHES):
            for choices in dict.fromkeys([*map(choices_of, examples), *failing]):
                if choices is not None:
                    search.replay(choices)

    def _sort(self, item: SharedInput, *, is_last: bool = False) -> None:
        """Queue a stored test case for the next time slices of its test."""
        name = test_of(item.data) or ""
        test = self._by_name.get(name)
        if test is not None:
            waiting = test.waiting.setdefault(label_of(item.data), [])
            waiting.insert(0 if is_last else len(waiting), item)
            if self._quotas is not None:
                self._quotas.add_stored(test.name)
        elif item.needed and item.name and suite_order.was_deleted(name):
            self._shelf.drop(item)

    def _report_test(self, test: Tested) -> None:
        self._channel.send(self._message(test))

    def _message(self, test: Tested) -> Test:
        runs = [strategies.first_run for strategies in test.strategies.values()]
        if test.meant or (test.inner is not None and any(test.inner.notes())):
            runs = []  # the code around the calls decides, and may expect Hypothesis's error
        return objections.added_to(
            self._expected.added_to(test.message()),
            self._suite,
            max((run.objection for run in runs), default=""),
            has_tested=test.has_tested,
            has_passed=bool(runs) and all(run.has_passed for run in runs),
        )

    def _report_coverage(self, origin: str) -> None:
        if self._current is not None:
            self._coverage.update(self._current)
        coverage = Coverage(
            origin=origin,
            executions=self._around.executions,
            is_loading=self._shelf.is_loading or self._schedule.is_loading,
            owes_plain_runs=self._schedule.is_starting,
            **self._coverage.total()._asdict(),
        )
        self._channel.send(coverage)


class SuiteCoverage:
    """The coverage of a suite, in which a branch counts once however many tests reach it."""

    def __init__(self) -> None:
        self._reaches: dict[CaseSearch, Reach] = {}
        self._measured: set[int] = set()
        self._remembered: dict[CaseSearch, set[int]] = {}

    def update(self, search: CaseSearch) -> None:
        """Take over the present coverage of one search."""
        self._reaches[search] = search.reach()
        measured, self._remembered[search] = search.branch_keys()
        self._measured |= measured

    def total(self) -> Reach:
        """Return the figures of all searches. Features and states belong to one test each."""
        remembered = set[int]().union(*self._remembered.values()) - self._measured
        return Reach(
            edges=len(self._measured) + len(remembered),
            features=sum(reach.features for reach in self._reaches.values()),
            remembered=len(remembered),
            states=sum(reach.states for reach in self._reaches.values()),
        )
