"""The course of one test case of `session`, which goes on after a failure.

Otherwise a bug that most test cases meet early, such as a wrong flag at the login, would keep all
later steps from being judged.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.mysql_proxy import failures
from fuzzfarm.targets.mysql_proxy.failures import Taken
from fuzzfarm.targets.mysql_proxy.rig import Rig, remarked
from fuzzfarm.targets.mysql_proxy.session.clients import COUNT, Clients
from fuzzfarm.targets.toolkit.oracles import Violation

MOST_RESTARTS: Final = 3
"""The number of failures that end all sessions, after which the remaining steps are skipped."""


class Course:
    """The steps and failures of a test case. After a grave failure, new clients take over."""

    def __init__(self, rig: Rig) -> None:
        self.clients = Clients(rig)
        self.failures: list[Violation] = []
        self.restarts = 0
        self.is_over = False
        self._rig = rig
        self._has_begun = False
        self._steps: list[Taken] = []
        """The steps since the clients were last replaced."""
        self._steps_after_failure = 0

    def take(self, step: Taken, work: Callable[[], Any]) -> None:
        """Run the coroutine of a step."""
        self._steps_after_failure += bool(self.failures)
        self._steps.append(step)
        self._attempt(lambda: self._rig.run(work()))

    def end(self, *, is_thorough: bool = False) -> None:
        """Compare the final session states, unless no failure there would be chosen."""
        is_open = not self.failures or self._steps_after_failure or is_thorough
        if is_open and (self._has_begun or not self.restarts):
            self._attempt(lambda: self._rig.run(self.clients.look_back()))
        if self._has_begun:
            self._attempt(self._rig.end)
        self._rig.end()
        if self.failures:
            self._rig.close()  # the next test case must not inherit what has gone wrong

    def chosen_failure(self) -> Violation | None:
        """Return the failure that the test case stands for.

        An input must always give the same crash, and each failure needs a chance. So the number of
        steps after the first failure selects one. Removing those steps leaves the first.
        """
        by_key: dict[str, Violation] = {}
        for failure in self.failures:
            by_key.setdefault(failure.oracle, failure)
        distinct = [*by_key.values()]
        return distinct[self._steps_after_failure % len(distinct)] if distinct else None

    def _attempt(self, action: Callable[[], object]) -> None:
        if self.is_over:
            return
        self.is_over = True  # it stays so after an error that is no verdict
        try:
            with remarked():
                self._begin()
                action()
                self.is_over = False
            self._collect()
        except Violation as violation:
            statements = self.clients.shared.statements
            evidence = failures.evidence_of(violation)
            violation.facts = dataclasses.replace(evidence, statements=statements)
            self._collect(violation)
            self.clients, self._steps, self._has_begun = Clients(self._rig), [], False
            self.restarts += 1
            self.is_over = self.restarts >= MOST_RESTARTS

    def _begin(self) -> None:
        if not self._has_begun:
            self._rig.begin(COUNT, "session")
            self._rig.run(self._rig.tables.renew())
            self._has_begun = True

    def _collect(self, *grave: Violation) -> None:
        differences = self.clients.shared.differences
        for violation in (*differences, *grave):
            evidence = failures.evidence_of(violation)
            violation.facts = dataclasses.replace(evidence, steps=tuple(self._steps))
            self.failures.append(violation)
        differences.clear()
