"""Recognizes the failures that the `xfail` mark of the running test expects."""

from __future__ import annotations

import collections

from fuzzfarm.harness.failures.masked import Scope, ids_of
from fuzzfarm.harness.workers import servers
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.failure_recorder import FailureRecorder
from fuzzfarm.harness.workers.protocol.messages import Test
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.support.unpatched import unpatched


class ExpectedFailures:
    """The expected failures of one worker. Creating it makes the recorder pass over them."""

    def __init__(self, context: WorkerContext, suite: TestSuite, recorder: FailureRecorder) -> None:
        self._suite, self._recorder = suite, recorder
        self._scope = Scope(*context.spec.id_scope, own=context.loaded.own)
        self._ids: dict[str, tuple[str, ...]] = {}
        """The crash IDs of each fingerprint."""
        self._counts = collections.Counter[str]()
        if not context.spec.checks_fix:  # the mark may still name the crash
            recorder.is_expected = self._is_expected

    def has_failed(self, test: str) -> bool:
        """Return whether a test has failed as its mark expects."""
        return test in self._counts

    def added_to(self, report: Test) -> Test:
        """Return the report of a test with its mark and the number of its expected failures."""
        count = self._counts[report.name]
        return report._replace(
            is_xfail=self._suite.expectation(report.name) is not None,
            expected_failures=count,
            idle=report.idle and not count,
        )

    @unpatched
    def _is_expected(self, error: BaseException) -> bool:
        test = self._suite.latest
        expectation = self._suite.expectation(test) if test else None
        if expectation is None or not expectation.has_type(error):
            return False
        if expectation.crashes and expectation.crashes.isdisjoint(self._ids_of(error)):
            return False
        self._counts[test] += 1
        return True

    def _ids_of(self, error: BaseException) -> tuple[str, ...]:
        fingerprint = self._recorder.fingerprint_of(error)
        if fingerprint not in self._ids:
            self._ids[fingerprint] = ids_of(servers.failure_of(error), self._scope)
        return self._ids[fingerprint]
