"""What the tests of a suite did, added up over the processes of a job and over jobs. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fuzzfarm.harness.protocol.messages import Test
    from fuzzfarm.harness.runs.events import SuiteTestFinished


class Tally:
    """Hears of one job's tests, process by process."""

    def __init__(self) -> None:
        self._before: dict[str, SuiteTestFinished] = {}
        self._now: dict[str, SuiteTestFinished] = {}

    def begin(self) -> None:
        """Note that another process of the job begins to count from nothing."""
        self._before, self._now = {test.test: test for test in self.finished()}, {}

    def hear(self, said: Test) -> None:
        """Take what the process says of one test; it replaces what it said before."""
        from fuzzfarm.harness.runs.events import SuiteTestFinished  # imported after a run begins

        self._now[said.name] = SuiteTestFinished(
            test=said.name,
            executions=said.executions,
            active_s=said.active_s,
            features=said.features,
            failures=said.failures,
            note=said.note,
            idle=said.idle,
        )

    def forget(self, fingerprint: str, *, notes: bool) -> None:
        """Drop a failure that was the farm's own, and the notes if the job begins again."""
        for tests in (self._before, self._now):
            for name, test in tests.items():
                failures = tuple(one for one in test.failures if one != fingerprint)
                tests[name] = test._replace(failures=failures, note="" if notes else test.note)

    def finished(self) -> list[SuiteTestFinished]:
        """Totals, in the order of the suite."""
        return together([*self._before.values(), *self._now.values()])


def together(tests: Iterable[SuiteTestFinished]) -> list[SuiteTestFinished]:
    """One for each test: counts added, features the best, every failure once."""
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
            )
        )
    return list(found.values())
