"""Adds up the results of a suite's tests over worker processes and jobs."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fuzzfarm.harness.events.events import SuiteTestFinished
    from fuzzfarm.harness.workers.protocol.messages import Test


class SuiteTotals:
    """The results of one job's tests, accumulated over its processes."""

    def __init__(self) -> None:
        self._before: dict[str, SuiteTestFinished] = {}
        self._now: dict[str, SuiteTestFinished] = {}

    def begin(self) -> None:
        """Record that a new process of the job starts counting from zero."""
        self._before, self._now = {test.test: test for test in self.finished()}, {}

    def receive(self, report: Test) -> None:
        """Record the current process's report on one test, which replaces its previous report."""
        from fuzzfarm.harness.events.events import SuiteTestFinished  # keeps the startup fast

        self._now[report.name] = SuiteTestFinished(
            test=report.name,
            executions=report.executions,
            active_s=report.active_s,
            features=report.features,
            failures=report.failures,
            note=report.note,
            idle=report.idle,
            has_died=report.has_died,
            is_xfail=report.is_xfail,
            expected_failures=report.expected_failures,
            is_vacuous=report.is_vacuous,
            objection=report.objection,
        )

    def forget(self, fingerprint: str, *, notes: bool) -> None:
        """Drop a failure that instrumentation caused. With `notes`, also clear the notes."""
        for tests in (self._before, self._now):
            for name, test in tests.items():
                failures = tuple(one for one in test.failures if one != fingerprint)
                tests[name] = test._replace(failures=failures, note="" if notes else test.note)

    def finished(self) -> list[SuiteTestFinished]:
        """Return the totals for each test, in the order of the suite."""
        return together([*self._before.values(), *self._now.values()])


def with_xfail_notes(tests: Sequence[SuiteTestFinished]) -> list[SuiteTestFinished]:
    """Return the totals of a suite, with notes on `xfail` marks and on open crashes."""
    # One mark covers all parameters of a function, of which only some need to fail.
    still_failing = {
        test.test.partition("[")[0]
        for test in tests
        if test.expected_failures or test.failures or test.has_died or test.open_crashes
    }
    noted = []
    for test in tests:
        note, function = test.note, test.test.partition("[")[0]
        if test.expected_failures:
            note = "; ".join(filter(None, ("still fails, as its xfail mark expects", note)))
        elif test.open_crashes and not (test.failures or test.has_died):
            note = "; ".join(filter(None, (f"still open: {', '.join(test.open_crashes)}", note)))
        elif test.is_xfail and test.executions and not note and function not in still_failing:
            note = "marked xfail, but did not fail: remove the mark if the bug is fixed"
        noted.append(test._replace(note=note))
    return noted


def together(tests: Iterable[SuiteTestFinished]) -> list[SuiteTestFinished]:
    """Combine the results for each test: add counts, keep the most features, merge failures."""
    found: dict[str, SuiteTestFinished] = {}
    for test in tests:
        before = found.get(test.test)
        found[test.test] = (
            test
            if before is None
            else test._replace(
                executions=before.executions + test.executions,
                active_s=before.active_s + test.active_s,
                features=max(before.features, test.features),
                failures=tuple(sorted({*before.failures, *test.failures})),
                note=test.note or before.note,
                idle=test.idle and before.idle,
                has_died=test.has_died or before.has_died,
                expected_failures=before.expected_failures + test.expected_failures,
                is_vacuous=test.is_vacuous and before.is_vacuous,
                objection=_objection(before, test),
            )
        )
    return list(found.values())


def _objection(*reports: SuiteTestFinished) -> str:
    """Return the objection that no process contradicts, because health checks depend on chance."""
    objections = [report.objection for report in reports if not report.is_vacuous]
    if objections:
        return objections[0] if all(objections) else ""
    return max(report.objection for report in reports)
