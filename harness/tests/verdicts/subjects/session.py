"""Edits a subject and its features, and compares each command's result with the model."""

from __future__ import annotations

import pathlib
import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from fuzzfarm.harness.tests.farm import Done
from fuzzfarm.harness.tests.verdicts.session import STATES, Session, State, Step
from fuzzfarm.harness.tests.verdicts.subjects import project
from fuzzfarm.harness.tests.verdicts.subjects.model import Bug, Model
from fuzzfarm.harness.tests.verdicts.subjects.project import Replies, Sample, Version

SUBJECTS = "a subject of a built-in target"
JOB = ("resp:parse", "--executions", "400", "--jobs", "1")


class SubjectSession(Session):
    """A session with broken samples, worse bugs, more rejections, moves and changed features."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, SUBJECTS)
        self.model = Model()
        self._ids: dict[Bug, str] = {}
        self._write(self.model.version)
        self._commit()

    def edits(self) -> Iterator[Step]:
        version = self.model.version
        edited = partial(replace, version)
        for text, weight, new in (
            ("raise on the sample", 4, edited(sample=Sample.RAISES)),
            ("reject the sample", 4, edited(sample=Sample.REJECTED)),
            ("repair the sample", 50, edited(sample=Sample.ANSWERED)),
            ("reject some replies", 10, edited(replies=Replies.SOME_REJECTED)),
            ("reject all replies", 8, edited(replies=Replies.ALL_REJECTED)),
            ("read all replies", 10, edited(replies=Replies.READ)),
            ("reject long strings", 7, edited(has_limit=True)),
            ("read long strings", 7, edited(has_limit=False)),
            ("declare the limit", 7, edited(declares_limit=True)),
            ("withdraw the limit", 7, edited(declares_limit=False)),
            ("declare strict", 4, edited(declares_strict=True)),
            ("withdraw strict", 4, edited(declares_strict=False)),
            ("change the signature", 4, edited(returns_rest=not version.returns_rest)),
            *((f"move to {place}", 5, edited(place=place)) for place in project.PLACES),
        ):
            if new != version:
                yield Step(text, weight, partial(self._write, new))
        if self.farm.home.exists():
            yield Step("lose the state directory", 2, self._lose_state)
        yield Step("commit", 20, self._commit)

    def commands(self) -> Iterator[Step]:
        model = self.model
        weight = 10 if model.bugs - model.stored.keys() or not model.last_tested else 3
        for seed in ("1", "2"):  # the machine never takes one step twice in a row
            yield Step(f"run --seed {seed}", weight, partial(self._run, seed))
        if model.version != model.base:
            yield Step("gate", 7, self._gate)
        if model.stored:
            yield Step("verify", 6, self._verify)

    def uncleared(self, command: str) -> list[object]:
        model = self.model
        if command == "gate":  # the other bugs depend on the contract, which the base decides
            is_new = model.base.sample is Sample.ANSWERED
            return [*model.bugs & model.stored.keys() & {Bug.RAISES}] if is_new else []
        return [*model.bugs & model.stored.keys()]

    def _write(self, version: Version) -> None:
        self.model.version = version
        project.write(version, self.farm.project)

    def _commit(self) -> None:
        self._commit_files()
        self.model.base = self.model.version

    def _lose_state(self) -> None:
        shutil.rmtree(self.farm.home)
        self.model = Model(self.model.version, self.model.base)
        self._ids = {}

    def _run(self, seed: str) -> None:
        model = self.model
        done = self.farm.fuzz("run", *JOB, "--seed", seed)
        self._check(done, model.run(), model.states_after_replay)
        for bug in model.bugs - model.stored.keys():
            self._report(f"the bug {bug.name} has no crash")
        model.learn_from_run()

    def _gate(self) -> None:
        done = self.farm.fuzz("gate", *JOB, "--base", "HEAD")
        self._check(done, self.model.gate(), lambda bug: {self.model.stored[bug]})

    def _verify(self) -> None:
        model = self.model
        done = self.farm.triage("verify", "--all", "--times", "2", "--executions", "50")
        self._check(done, model.verify(), model.states_after_replay)

    def _check(self, done: Done, codes: set[int], states: Callable[[Bug], set[State]]) -> None:
        """Compare a command's exit code and the stored crashes with the predictions."""
        model = self.model
        self._check_exit_code(done, codes)
        self._check_states({name: states(bug) for bug, name in self._ids.items()})
        for name, record in self.farm.crashes.items():
            bug = next((bug for bug in Bug if bug.value in record["title"]), None)
            if bug is None or bug not in model.bugs | model.stored.keys():
                self._report(f"{name} is no bug of the subject: {record['title']}")
            elif self._ids.setdefault(bug, name) != name:
                self._report(f"{name} is a second ID for {self._ids[bug]}")
            else:
                model.stored[bug] = STATES.get(record["state"], State.OPEN)
