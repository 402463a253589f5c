"""Reports the tests that plain pytest would fail or leave out although no test case fails."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.workers.instrumentation import omissions
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.messages import Evidence, Test
from fuzzfarm.targets.frontends.pytest.suite import TestSuite

UNSATISFIABLE: Final = (
    "pytest fails it, because assume() or filter() reject every example: "
    "correct the code, or loosen the condition"
)
UNHEALTHY: Final = (
    "pytest fails it, because too few examples are valid: "
    "correct the code or the strategy, or suppress HealthCheck.{}"
)
PASSES: Final = "pytest fails it, because it passes despite a strict xfail mark: remove the mark"


def report_left_out(suite: TestSuite, channel: Channel) -> None:
    """Report the tests and files that the suite does not run. Those that were selected are owed."""
    for reason, names in suite.left_out.items():
        omissions.report("test", names, reason)
    for name, reason in suite.missing():
        kind = Owed.BROKEN_TESTS if suite.is_broken(name) else Owed.TEST
        channel.send(Evidence(kind, (name,), False, reason))


def report_examples(suite: TestSuite, tests: Iterable[str], channel: Channel) -> None:
    """Report the tests that have explicit examples. These are seeds, so the run owes them."""
    for test in tests:
        function = getattr(suite.item(test), "obj", None)
        if count := len(getattr(function, "hypothesis_explicit_examples", ())):
            cause = f"time ended before its seeds from @example ({count:,}) had all run"
            detail = f"{cause}; give it more time, or use --executions N without a time limit"
            channel.send(Evidence(Owed.EXAMPLES, (test,), False, detail))


def must_fail(suite: TestSuite, test: str) -> bool:
    """Return whether a test has a strict `xfail` mark."""
    expectation = suite.expectation(test)
    return expectation is not None and expectation.is_strict


def added_to(
    report: Test, suite: TestSuite, rejection: str, *, has_tested: bool, has_passed: bool
) -> Test:
    """Return the report of a test with the reason why pytest would fail it, if there is one.

    `rejection` is Hypothesis's objection. `has_passed` is whether a whole plain run has passed.
    """
    if report.failures or report.expected_failures or report.has_died:
        return report
    expectation = suite.expectation(report.name)
    if has_passed and must_fail(suite, report.name):
        objection = PASSES
    elif expectation is not None and expectation.raises is None:
        objection = ""  # the mark covers Hypothesis's errors, too
    elif rejection and not has_tested:
        objection = UNSATISFIABLE
    else:
        objection = rejection
    return report._replace(is_vacuous=not has_tested, objection=objection)
