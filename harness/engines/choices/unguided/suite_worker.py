"""The unguided worker for a pytest suite. A time slice is one round of each call in a test."""

from __future__ import annotations

import dataclasses
import os
import signal
import traceback
from collections.abc import Iterable
from typing import Final

from hypothesis.errors import FailedHealthCheck, HypothesisException, Unsatisfiable

from fuzzfarm.harness.engines.choices.stored_cases import CaseStore
from fuzzfarm.harness.engines.choices.suites import objections, suite_order
from fuzzfarm.harness.engines.choices.suites.expected_failures import ExpectedFailures
from fuzzfarm.harness.engines.choices.suites.quotas import Quotas
from fuzzfarm.harness.engines.choices.suites.suite_replay import run_unwatched
from fuzzfarm.harness.engines.choices.unguided import rounds
from fuzzfarm.harness.engines.choices.unguided.calls import given_call
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.protocol.messages import InternalError, Over, Test
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.frontends.pytest.stored import label_of, stored, test_of
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.frontends.pytest.watcher import Ended
from fuzzfarm.targets.support.unpatched import unpatched

MOST_DOUBLINGS: Final = 5
MANY_CASES: Final = 3 * rounds.MIN_EXAMPLES
"""The number of test cases from which a first round has rejected suspiciously many."""
_FILTERS: Final = "filter_too_much"
"""The name of the health check, which its error has only in its message."""


@dataclasses.dataclass(slots=True)
class _Tested:
    """The record of one test in this process."""

    name: str
    turns: int = 0
    active_s: float = 0.0
    searches: dict[str, rounds.UnguidedSearch] = dataclasses.field(default_factory=dict)
    waiting: dict[str, list[bytes]] = dataclasses.field(default_factory=dict)
    """The stored test cases to run first, by the label of their call."""
    failing: set[str] = dataclasses.field(default_factory=set)
    """The calls of a plain test whose failures fail the test."""
    expected: set[str] = dataclasses.field(default_factory=set)
    """The calls whose failure the test catches. They are left to Hypothesis."""
    fingerprints: set[str] = dataclasses.field(default_factory=set)
    """The fingerprints of the failures outside test cases."""
    compared: set[str] = dataclasses.field(default_factory=set)
    """The fingerprints of the failures that were looked for in an ordinary run of the test."""
    note: str = ""
    meant: bool = False
    """Whether the test is left out on purpose."""
    over: bool = False
    has_died: bool = False
    rejection: str = ""
    """Hypothesis's objection to an ordinary run of the test."""
    has_passed: bool = False
    """Whether an ordinary run of the test has passed."""

    @property
    def executions(self) -> int:
        return sum(search.executions for search in self.searches.values())

    @property
    def has_tested(self) -> bool:
        return bool(self.fingerprints) or any(
            search.has_tested for search in self.searches.values()
        )

    def end(self, note: str, *, meant: bool) -> None:
        self.note = note
        self.meant = meant
        self.over = True

    def review(self, ended: Ended, *, is_plain: bool) -> None:
        """Decide after a time slice whether the test gets another."""
        labels = set(ended.calls.labels if ended.calls else ())
        skipped = next((it.body.skipped for it in self.searches.values()), "")
        if ended.reason:
            self.end(ended.reason, meant=ended.meant)
        elif labels and labels <= self.expected:
            note = "expected to fail: the test catches the failure of its @given function"
            self.end(note, meant=True)
        elif self.searches:
            if self.executions >= rounds.MANY and not self.has_tested:
                rejected = "nothing was tested, because assume() or filter() rejected every case"
                self.end(f"skipped: {skipped}" if skipped else rejected, meant=bool(skipped))
        elif ended.error is not None:
            if self.turns > 1:  # the first time, it may have been an explicit example
                self.end("the test fails before its first test case", meant=False)
        elif is_plain:
            self.end("not fuzzed, because its main thread called no @given function", meant=True)
        else:
            self.end("Hypothesis ran no test cases for this test", meant=False)

    def message(self) -> Test:
        failures = self.fingerprints.union(*(search.inputs for search in self.searches.values()))
        return Test(
            name=self.name,
            executions=self.executions,
            active_s=round(self.active_s, 3),
            features=0,
            failures=tuple(sorted(failures)),
            note=self.note,
            idle=self.over and not self.executions and not failures and not self.meant,
            has_died=self.has_died,
        )


class SuiteWorker:
    """The state of a worker that runs rounds of all tests. It never changes the corpus."""

    def __init__(self, context: WorkerContext, suite: TestSuite) -> None:
        spec = context.spec
        channel = context.channel
        loaded = context.loaded
        self._suite = suite
        self._channel = channel
        self._shelf = CaseStore(spec, channel, loaded.check.max_size_bytes)
        deaths = suite_order.deaths(context.folder)
        self._process = rounds.WorkerState(context)
        self._expected = ExpectedFailures(context, suite, self._process.recorder)
        names = suite_order.ordered(suite_order.wanted(suite.tests, spec), spec.job, deaths)
        self._tests = {name: _Tested(name, has_died=name in deaths) for name in names}
        self._quotas = Quotas(spec, names) if spec.shared_cases else None
        for name, test in self._tests.items():
            if deaths.get(name, 0) >= suite_order.DEATHS:
                test.end(f"stopped after killing {deaths[name]} worker processes", meant=True)

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives, the executions are done, or no test is left to run."""
        process = self._process
        signal.signal(signal.SIGTERM, self._stop)
        process.begin()
        objections.report_left_out(self._suite, self._channel)
        if self._quotas is None:  # a shared budget passes over tests on purpose
            objections.report_examples(self._suite, self._tests, self._channel)
        self._sort(self._shelf.begin())
        self._sort(item.data for item in self._shelf.everything_due())
        for test in self._tests.values():
            self._report(test)
        last = None
        chosen = self._next(None)
        while chosen is not None and not process.is_stopping:
            after = self._next(chosen)
            if self._quotas is not None:
                self._run_quota(chosen, after.name if after else None, self._quotas)
            elif process.is_over and chosen.turns:  # every test gets its first round regardless
                break
            else:
                self._run_slice(chosen, after.name if after else None)
            self._sort(item.data for item in self._shelf.portion())
            last = chosen
            chosen = after
            if chosen is None or chosen.over:
                chosen = self._next(None)
        ended = self._suite.close()
        if last is not None:
            self._keep(last, ended)
            tested = any(test.has_tested for test in self._tests.values())
            if not tested and not any(map(self._expected.has_failed, self._tests)):
                self._channel.send(self._message(last)._replace(idle=True))  # the run must not pass
        process.report()
        if chosen is None:
            self._channel.send(Over())
        os._exit(0)

    @unpatched
    def _stop(self, _number: int, _frame: object) -> None:
        """Stop after the current test case, so that fixtures are torn down."""
        if self._process.is_stopping:
            os._exit(0)
        self._process.is_stopping = True

    def _report(self, test: _Tested) -> None:
        self._channel.send(self._message(test))

    def _message(self, test: _Tested) -> Test:
        return objections.added_to(
            self._expected.added_to(test.message()),
            self._suite,
            test.rejection,
            has_tested=test.has_tested,
            has_passed=test.has_passed,
        )

    def _sort(self, inputs: Iterable[bytes]) -> None:
        for data in inputs:
            if test := self._tests.get(test_of(data) or ""):
                test.waiting.setdefault(label_of(data), []).append(data.partition(b"\0")[2])
                if self._quotas is not None:
                    self._quotas.add_stored(test.name)

    def _next(self, now: _Tested | None) -> _Tested | None:
        """Return the test that has had the least time, other than `now` if there is one."""
        waiting = (test for test in self._tests.values() if not test.over and test is not now)
        is_counted = self._process.spec.executions >= 0
        return min(waiting, key=lambda it: it.turns if is_counted else it.active_s, default=now)

    def _run_quota(self, test: _Tested, after: str | None, quotas: Quotas) -> None:
        process = self._process
        before = self._process.executions
        process.limit = before + quotas.left[test.name]
        quotas.begin_slice(test.name)
        self._run_slice(test, after)
        quotas.charge(test.name, process.executions - before)
        test.over = test.over or quotas.left[test.name] <= 0

    def _run_slice(self, test: _Tested, after: str | None) -> None:
        began_s = now_s()
        is_plain = self._suite.is_plain(test.name)
        held: tuple[str, rounds.FoundFailure] | None = None

        def body(call: Call) -> None:
            nonlocal held
            if call.label in test.expected:
                run_unwatched(call)
            elif held is None:
                # A plain test may expect the failure, so the first one is raised to the test.
                keeps = not is_plain or call.label in test.failing
                found = self._explore(test, call, keeps=keeps)
                if found is not None and not keeps:
                    held = call.label, found
                    raise found.error

        self._process.record(stored(test.name, b""), 0)  # the fixtures may kill the process
        ended = self._suite.turn(test.name, body, after, lambda _: test.turns == 0)
        if held is not None and ended.error is not None and ended.in_call:
            test.failing.add(held[0])
            test.searches[held[0]].keep(held[1])
        elif held is not None:
            test.expected.add(held[0])
        elif is_plain and ended.error is not None and ended.in_call:
            self._compare(test, ended.error, after)
        else:
            self._keep(test, ended)
        if not test.turns and self._is_in_doubt(test):
            self._run_as_pytest(test, after)
        test.turns += 1
        test.active_s += now_s() - began_s
        test.review(ended, is_plain=is_plain)
        self._report(test)

    def _is_in_doubt(self, test: _Tested) -> bool:
        """Return whether a test's first round suggests that pytest fails it without a crash."""
        report = self._message(test)
        if report.failures or report.expected_failures or self._process.is_stopping:
            return False
        if test.searches and objections.must_fail(self._suite, test.name):
            return True
        return any(
            not search.has_tested or search.executions >= MANY_CASES
            for search in test.searches.values()
        )

    def _run_as_pytest(self, test: _Tested, after: str | None) -> None:
        """Run a test with its own settings, because rounds suppress the health checks."""
        rejection = ""

        def body(call: Call) -> None:
            nonlocal rejection
            try:
                run_unwatched(call)
            except (Unsatisfiable, FailedHealthCheck) as error:
                if isinstance(error, Unsatisfiable) or _FILTERS in str(error):
                    rejection = objections.UNHEALTHY.format(_FILTERS)
                raise

        ended = self._suite.turn(test.name, body, after, lambda _: False)
        test.rejection = rejection if ended.reason else ""  # a plain test may catch the error
        test.has_passed = ended.error is None and not ended.reason

    def _explore(self, test: _Tested, call: Call, *, keeps: bool) -> rounds.FoundFailure | None:
        if call.label not in test.searches:
            name = stored(test.name, b"", call.label)
            test.searches[call.label] = rounds.UnguidedSearch(
                self._process, name, self._suite.patches
            )
        search = test.searches[call.label]
        waiting = test.waiting.get(call.label, [])
        size = min(rounds.MIN_EXAMPLES << min(test.turns, MOST_DOUBLINGS), rounds.MAX_EXAMPLES)
        try:
            given = given_call(call)
            end_s = self._process.clock_s() + rounds.ROUND_S
            while waiting and self._process.clock_s() < end_s and not self._process.is_stopping:
                if found := search.replay(given, waiting.pop()):
                    if not keeps:
                        return found
                    search.keep(found)
            return search.round(given, size, keeps=keeps)
        except HypothesisException:  # the test is written wrongly, which pytest reports
            raise
        except Exception:  # our own bug, which pytest would report as a test failure
            self._channel.send(InternalError(traceback.format_exc()))
            os._exit(lifecycle.INTERNAL_ERROR)

    def _compare(self, test: _Tested, error: BaseException, after: str | None) -> None:
        """Record a failure of the code around the calls if an ordinary run fails like that, too."""
        fingerprint_of = self._process.recorder.fingerprint_of
        fingerprint = fingerprint_of(error)
        if fingerprint not in test.compared:
            test.compared.add(fingerprint)
            usual = self._suite.turn(test.name, run_unwatched, after, lambda _: True)
            if usual.error is not None and fingerprint_of(usual.error) == fingerprint:
                self._keep(test, usual)

    def _keep(self, test: _Tested, ended: Ended) -> None:
        """Record a failure that happened outside test cases."""
        recorder = self._process.recorder
        if ended.error is not None and not recorder.is_blocked(ended.error):
            test = self._tests.get(ended.test, test)
            recorder.keep(ended.error, stored(test.name, b""))
            test.fingerprints.add(recorder.fingerprint_of(ended.error))
            self._report(test)
