"""Adds errors, hangs and rare failures, and hides them with edits of the harness."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from fuzzfarm.harness.tests.farm import Done
from fuzzfarm.harness.tests.verdicts.failures import project
from fuzzfarm.harness.tests.verdicts.failures.project import HARNESS, Bug, Harness, Version
from fuzzfarm.harness.tests.verdicts.session import Session, Step

FAILURES = "a harness meets errors, hangs and rare failures"
JOB = (HARNESS, "--executions", "300", "--jobs", "1")


class FailureSession(Session):
    """A session whose model is little more than the rule that a failure stays red."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, FAILURES)
        self._version = self._base = Version()
        self._accepted: set[Bug] = set()
        self._ids: dict[Bug, str] = {}
        self._failed_in: dict[Bug, frozenset[Bug]] = {}
        """The code in which each open crash has last failed."""
        project.create(self.farm.project)
        self._write(self._version)
        self._commit()

    def edits(self) -> Iterator[Step]:
        version = self._version
        for bug in Bug:
            verb = "fix" if bug in version.bugs else "add"
            edited = replace(version, bugs=version.bugs ^ {bug})
            yield Step(f"{verb} the {bug.name.lower()} bug", 10, partial(self._write, edited))
        for harness in Harness:
            if harness is not version.harness:
                weight = 20 if harness is Harness.STRICT else 6
                write = partial(self._write, replace(version, harness=harness))
                yield Step(f"make the harness {harness.name.lower()}", weight, write)
        yield Step("commit", 15, self._commit)

    def commands(self) -> Iterator[Step]:
        for seed in ("1", "2"):  # the machine never takes one step twice in a row
            yield Step(f"run --seed {seed}", 5, partial(self._run, seed))
        if self._version != self._base:
            yield Step("gate", 7, self._gate)
        if self._failed_in:
            yield Step("verify", 7, self._verify)
        for bug in sorted(self._failed_in.keys() - self._accepted, key=str):
            yield Step(f"accept the {bug.name.lower()} bug", 1, partial(self._accept, bug))

    def uncleared(self, command: str) -> list[object]:
        bugs = self._version.reachable - self._accepted
        if command == "gate":
            return [*(bugs - self._base.bugs) & self._failed_in.keys()]
        return [*bugs & self._failed_in.keys(), *self._hidden]

    @property
    def _hidden(self) -> set[Bug]:
        """The open crashes that only an edit of the harness keeps from failing."""
        version = self._version
        unchanged = {bug for bug, code in self._failed_in.items() if code == version.bugs}
        return unchanged - version.reachable - self._accepted

    def _write(self, version: Version) -> None:
        self._version = version
        project.write(version, self.farm.project)

    def _commit(self) -> None:
        self._commit_files()
        self._base = self._version

    def _codes(self, failing: frozenset[Bug]) -> set[int]:
        """Return the right exit codes of a command that reaches these bugs."""
        if failing - {Bug.RARE} or failing & self._failed_in.keys():
            return {1}
        # No search is sure to meet a rare failure, and an edited harness may leave a crash open.
        codes = {0, 1} if failing else {0}
        return codes | {3} if self._version.harness is not Harness.STRICT else codes

    def _run(self, seed: str) -> None:
        done = self.farm.fuzz("run", *JOB, "--seed", seed)
        self._check(done, self._codes(self._version.reachable - self._accepted))

    def _gate(self) -> None:
        failing = self._version.reachable - self._accepted
        codes = self._codes(failing - self._base.bugs)
        if failing - self._base.reachable:
            codes |= {1}  # the base has the bug, but its own harness does not show it
        self._check_exit_code(self.farm.fuzz("gate", *JOB, "--base", "HEAD"), codes)

    def _verify(self) -> None:
        failing = (self._version.reachable - self._accepted) & self._ids.keys()
        codes = self._codes(frozenset(failing))
        if self._version.harness is not Harness.STRICT or self._version.reachable - self._accepted:
            codes |= {1}  # for a crash that stays open, or another one that the search meets
        self._check(self.farm.triage("verify", "--all", "--executions", "50"), codes)

    def _accept(self, bug: Bug) -> None:
        done = self.farm.triage("accept", self._ids[bug], "--reason", "tolerated")
        self._check_exit_code(done, {0})
        self._accepted.add(bug)

    def _check(self, done: Done, codes: set[int]) -> None:
        self._check_exit_code(done, codes)
        for name, record in self.farm.crashes.items():
            bug = next((bug for bug in Bug if bug.value in record["title"]), None)
            if bug is None or self._ids.setdefault(bug, name) != name:
                self._report(f"{name} is no bug of the project, or a second ID: {record['title']}")
            elif record["state"] != "fixed" and bug in self._version.reachable:
                self._failed_in[bug] = self._version.bugs
            elif record["state"] == "fixed":
                if bug in self._hidden or bug in self._version.reachable & self._failed_in.keys():
                    self._report(f"{name} is called fixed")
                self._failed_in.pop(bug, None)
            elif bug not in self._version.bugs and self._version.harness is Harness.STRICT:
                self._report(f"{name} is {record['state']} after its fix")
