"""The worker that fuzzes a pytest suite, giving time slices to all of its Hypothesis tests.

Tests are scheduled as a run schedules jobs: fairly, with a bonus for new coverage. The first slices
are short, so that each of hundreds of tests runs soon.
"""

from __future__ import annotations

import os
import pathlib
import random
import signal
import traceback
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.choices import guidance
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.internals import database_of, protect_unicode_tables
from fuzzfarm.harness.engines.choices.provider import Recorder
from fuzzfarm.harness.engines.choices.search import COUNTED_PER_S, Search, Surroundings, words
from fuzzfarm.harness.engines.choices.stored_cases import Shelf
from fuzzfarm.harness.engines.choices.suites import suite_order
from fuzzfarm.harness.engines.choices.suites.inner_given import InnerCalls, SuiteCase
from fuzzfarm.harness.engines.choices.suites.suite_entry import Tested
from fuzzfarm.harness.engines.choices.worker import REPORT_S
from fuzzfarm.harness.instrumentation import omissions
from fuzzfarm.harness.protocol import last_input
from fuzzfarm.harness.protocol.messages import (
    IMPORTED,
    INITIAL,
    SEARCH,
    Coverage,
    InternalError,
    Over,
    Progress,
)
from fuzzfarm.harness.protocol.spec import NO_DATABASE
from fuzzfarm.harness.workers import lifecycle, limits
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.corpus.corpus_backlog import Item
from fuzzfarm.harness.workers.scheduler import charge, pick, pulls
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.harness.workers.timing.watchdog import Watch
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.frontends.pytest.stored import choices_of, label_of, stored, test_of
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.frontends.pytest.watcher import Ended
from fuzzfarm.targets.support.unpatched import unpatched

FIRST_S: Final = 0.05
"""The seconds of a test's first time slice.

Each slice is twice as long as the previous one, up to `LONGEST_S`.
"""
LONGEST_S: Final = 2.0
MOST_DOUBLINGS: Final = 10


class SuiteEngine:
    """The state of a worker that runs the searches of all tests in a suite."""

    def __init__(self, context: WorkerContext) -> None:
        spec, channel, loaded = context.spec, context.channel, context.loaded
        if loaded.suite is None:
            raise ValueError(f"{spec.job} is not a check that this engine can run")
        self._spec, self._channel, self._loaded = spec, channel, loaded
        self._suite: TestSuite = loaded.suite
        self._shelf = Shelf(spec, channel, loaded.check.max_size_bytes)
        self._rng = random.Random(spec.seed)
        folder = context.folder
        deaths = suite_order.deaths(folder)
        self._recorder = context.recorder()
        feedback = Feedback(loaded.own)
        feedback.install()
        memory = last_input.create(folder, loaded.check.max_size_bytes)
        self._around = Surroundings(
            context, self._recorder, feedback, memory, words(), deterministic=spec.deterministic
        )
        self._around.known_failures = spec.known_failures
        self._is_counted = spec.deterministic or spec.executions >= 0
        self._tests = [
            Tested(name) for name in suite_order.ordered(self._suite.tests, spec.job, deaths)
        ]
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
        self._reported_s = 0.0
        self._current: Search | None = None
        self._reached: dict[Search, tuple[int, int]] = {}
        """The branches and features of each search, which take too long to count for all tests."""
        self._watch = Watch(
            loaded.check.timeout_s,
            lambda: self._around.executions,
            Case.execute.__code__,
            self._on_tick,
            spec.known_hangs,
            outside=protect_unicode_tables(),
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
        )
        self._channel.send(progress)

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives, `Spec.executions` executions are done, or no test is left to
        run.

        This never returns.
        """
        signal.signal(signal.SIGTERM, self._stop)
        self._watch.start()
        limits.limit_memory(self._loaded.check.memory_mib)
        self._channel.send_ready()
        for reason, names in self._suite.left_out.items():
            omissions.report("test", names, reason)
        for data in self._shelf.begin():
            self._sort(Item("", data, needed=True))
        for item in self._shelf.first():
            self._sort(item)
        for test in self._tests:
            self._report_test(test)
        self._report_coverage(INITIAL)
        last, chosen = None, self._next(None)
        while chosen is not None and not self._around.stopping and not self._enough():
            after = self._next(chosen)
            self._run_slice(chosen, after)
            for item in self._shelf.portion():
                self._sort(item)
            last, chosen = chosen, self._next(None) if after is None or after.over else after
        ended = self._suite.close()
        if last is not None:
            self._report_test(self._keep(last, ended))
        if last is not None and not any(test.has_tested for test in self._tests):
            self._channel.send(last.message()._replace(idle=True))  # the run must not pass
        if chosen is None:
            self._channel.send(Over())
        self._shelf.send()
        self.report()
        os._exit(0)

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

    def _enough(self) -> bool:
        """Return whether the executions are done. Every test gets its first slice regardless."""
        is_spent = 0 <= self._spec.executions <= self._around.executions
        return is_spent and all(test.turns or test.over for test in self._tests)

    def _slice_s(self, test: Tested) -> float:
        """Return the length of a test's next slice, which leaves executions for the others."""
        limit_s = min(FIRST_S * 2.0 ** min(test.turns, MOST_DOUBLINGS), LONGEST_S)
        if self._spec.executions < 0:
            return limit_s
        executions = self._spec.executions / len(self._tests)
        if test.turns:
            executions = min(executions, self._spec.executions - self._around.executions)
        return min(limit_s, executions / COUNTED_PER_S)

    def _next(self, now: Tested | None) -> Tested | None:
        """Return the test to run after `now`.

        If no other test is left, return `now`, which may be None.
        """
        waiting = [
            index
            for index, test in enumerate(self._tests)
            if not test.over and (test is not now or len(self._tests) == 1)
        ]
        index = pick([test.account for test in self._tests], waiting)
        return now if index is None else self._tests[index]

    def _run_slice(self, test: Tested, after: Tested | None) -> None:
        limit_s = self._slice_s(test)
        features, began_s, real_s = test.features, self._now_s(), now_s()

        explored = False

        def explore(label: str, case: SuiteCase) -> None:
            nonlocal explored
            explored = True
            try:
                self._explore(test, label, case, limit_s)
            except BaseException as error:  # pytest would report it as a test failure
                if guidance.involves_hypothesis(error):
                    guidance.give_up(error)
                self._channel.send(InternalError(traceback.format_exc()))
                os._exit(lifecycle.INTERNAL_ERROR)

        def body(call: Call) -> None:
            explore(call.label, SuiteCase(call.state, self._suite.patches, self._loaded.detectors))

        if self._around.memory is not None:  # the test's fixtures may kill the process
            Recorder(self._around.memory, self._around.executions, stored(test.name, b""))
        following = after.name if after else None
        if test.inner is None:
            ended = self._suite.turn(test.name, body, following, lambda _: test.turns == 0)
        else:
            ended = test.inner.turn(explore, following)
        test.turns += 1
        test.active_s += now_s() - real_s
        pull = pulls([other.account for other in self._tests])[self._tests.index(test)]
        ran_s = max(self._now_s() - began_s, 1e-3)
        test.account = charge(test.account, ran_s, test.features - features, pull)
        self._take(test, ended, explored)
        self._report_test(test)

    def _take(self, test: Tested, ended: Ended, explored: bool) -> None:
        """Record any failure outside the test cases of a time slice, and decide whether the test
        continues.
        """
        self._keep(test, ended)
        test.review(ended, explored=explored)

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

    def _explore(self, test: Tested, label: str, case: SuiteCase, limit_s: float) -> None:
        """Run the test cases of one `@given` call.

        All calls of a test share the slice's `limit_s`.
        """
        if label not in test.searches:
            name = stored(test.name, b"", label)
            save = _saving(case.state)
            test.searches[label] = Search(
                case, self._around, self._rng, name, lambda choices: name + choices, save
            )
        search = self._current = test.searches[label]
        search.explorer.case = case
        until_s = self._now_s() + limit_s / len(test.searches)
        # The deadline for replaying its corpus, which may be large.
        half_s = (self._now_s() + until_s) / 2
        if self._around.deterministic:
            half_s = float("inf")  # a deterministic run replays the whole corpus

        def goes_on(end_s: float) -> bool:
            return self._now_s() < end_s and not self._around.stopping and case.held is None

        if case.first is not None:
            search.replay(case.first)
        waiting, before = test.waiting.get(label, []), search.explorer.executions
        while waiting and goes_on(half_s):
            item = waiting.pop()
            choices = choices_of(item.data)
            if choices is not None:
                self._shelf.judge(item, search, added=search.replay(choices))
        self._report_coverage(IMPORTED)
        # Once a call is set up, run at least one test case, however short the time is.
        while search.explorer.executions == before or goes_on(until_s):
            kept = search.step()
            if kept is not None:
                self._shelf.store(kept)
                self._report_coverage(SEARCH)
            search.shrink(test.account.ran_s, self._now_s)
        self._report_coverage(SEARCH)

    def _sort(self, item: Item) -> None:
        """Queue a stored test case for the next time slices of its test."""
        test = self._by_name.get(test_of(item.data) or "")
        if test is not None:
            test.waiting.setdefault(label_of(item.data), []).append(item)

    def _report_test(self, test: Tested) -> None:
        self._channel.send(test.message())

    def _report_coverage(self, origin: str) -> None:
        if self._current is not None:
            pool = self._current.explorer.pool
            self._reached[self._current] = (pool.branches, pool.features)
        edges, features = (sum(it[part] for it in self._reached.values()) for part in (0, 1))
        self._channel.send(Coverage(edges, features, origin, self._around.executions))


def _saving(state: Any) -> Callable[[bytes], None]:
    """Return a function that saves a failing test case to the test's own Hypothesis database, where
    plain `pytest` finds it.
    """
    database, key = database_of(state)
    database = None if os.environ.get(NO_DATABASE) else database

    def save(choices: bytes) -> None:
        if database is not None:
            database.save(key, choices)

    return save
