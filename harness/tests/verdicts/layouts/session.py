"""Moves code and bugs around a package, and compares each command's result with the model."""

from __future__ import annotations

import json
import pathlib
import re
import shutil
from collections.abc import Callable, Iterator
from functools import partial

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Done
from fuzzfarm.harness.tests.verdicts.layouts import writer
from fuzzfarm.harness.tests.verdicts.layouts.edits import possible_edits
from fuzzfarm.harness.tests.verdicts.layouts.model import Crash, Model, Replay
from fuzzfarm.harness.tests.verdicts.layouts.project import PACKAGE, Project
from fuzzfarm.harness.tests.verdicts.session import NEWS_ONLY, STATES, Session, State, Step

BUDGET = ("--executions", "300", "--jobs", "1")
LAYOUTS = "a package changes its layout"


class LayoutSession(Session):
    """A session in which functions are added, renamed, moved and re-exported."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, LAYOUTS)
        self.model = Model()
        self._kept_by_request: set[str] = set()
        writer.write(self.model.project, self.farm.project)
        self._commit()

    def edits(self) -> Iterator[Step]:
        project = self.model.project
        for edit in possible_edits(project, self.model.base):
            yield Step(edit.text, edit.weight, partial(self._write, edit.result))
        has_broken_caller = any(
            function.callers and project.module_of(number).is_broken
            for number, function in project.functions.items()
        )
        if project.is_importable and not has_broken_caller:
            yield Step("commit", 40, self._commit)
        if self.model.stored:
            yield Step("lose the state directory", 10, self._lose_state)
        for name, crash in self.model.kept.items():
            if self.model.replay(crash) is Replay.IMPOSSIBLE and name not in self.model.accepted:
                yield Step(f"delete the input of {name}", 40, partial(self._delete_input, name))

    def commands(self) -> Iterator[Step]:
        model = self.model
        is_changed = model.project != model.base
        unseen_bugs = model.project.bugs - {crash.bug for crash in model.stored.values()}
        yield Step("run", 10 if unseen_bugs else 3, partial(self._run, "known"))
        yield Step(f"run --fail-on {NEWS_ONLY}", 3, partial(self._run, NEWS_ONLY))
        yield Step("gate", 12 if is_changed or model.kept else 1, self._gate)
        for fail_on in ("crashes", "differences"):
            weight = 4 if is_changed else 1
            yield Step(f"diff --fail-on {fail_on}", weight, partial(self._diff, fail_on))
        if model.stored:
            outcomes = set(map(model.replay, model.stored.values()))
            yield Step("verify", 2 if outcomes == {Replay.FAILS} else 6, self._verify)
        for name in model.stored:
            if name not in model.kept:
                yield Step(f"keep {name}", 5, partial(self._keep, name))
            if name in model.accepted:
                yield Step(f"undo the acceptance of {name}", 5, partial(self._undo, name))
            else:
                yield Step(f"accept {name}", 3, partial(self._accept, name))

    def uncleared(self, command: str) -> list[object]:
        model = self.model
        cleared = {crash.bug for crash in model.accepted.values()}
        if command == "gate":
            cleared |= {number for number, it in model.base.functions.items() if it.has_bug}
        failing = (name for name, it in model.stored.items() if model.replay(it) is Replay.FAILS)
        return [name for name in failing if model.stored[name].bug not in cleared]

    def _write(self, project: Project) -> None:
        self.model.project = project
        writer.write(project, self.farm.project)

    def _commit(self) -> None:
        self._commit_files()
        self.model.base = self.model.project

    def _lose_state(self) -> None:
        shutil.rmtree(self.farm.home)
        self.model.stored = {}

    def _delete_input(self, name: str) -> None:
        for file in self._kept_files(name):
            file.unlink()
        del self.model.kept[name]
        self._kept_by_request.discard(name)

    def _run(self, fail_on: str) -> None:
        model = self.model
        options = ("--seed", "1", "--fail-on", f"{fail_on},possible", *BUDGET)
        done = self.farm.fuzz("run", PACKAGE, *options)
        self._check(done, model.run(fails_on_known=fail_on != NEWS_ONLY), model.states_after_run)
        if done.code == 1:
            model.reported |= self._regressed_among(model.stored.keys() - model.accepted.keys())
        found = {crash.bug for crash in model.stored.values() if crash.state is not State.FIXED}
        if missed := model.project.bugs - found:
            self._report(f"the bugs {sorted(missed)} have no open crash")

    def _gate(self) -> None:
        changed_files = self._changed_files()
        done = self.farm.fuzz("gate", "--base", "HEAD", *BUDGET)
        self._check(done, self.model.gate(changed_files))

    def _diff(self, fail_on: str) -> None:
        codes = self.model.diff(on_differences=fail_on == "differences")
        done = self.farm.fuzz("diff", "HEAD", "--seed", "1", "--fail-on", fail_on, *BUDGET)
        self._check(done, codes, self.model.states_after_diff)

    def _verify(self) -> None:
        done = self.farm.triage("verify", "--all", "--times", "2")
        self._check(done, self.model.verify(), self.model.states_after_replay)

    def _keep(self, name: str) -> None:
        self._check(self.farm.triage("keep", name), {0})
        self.model.kept[name] = self.model.stored[name]
        self._kept_by_request.add(name)

    def _accept(self, name: str) -> None:
        self._check(self.farm.triage("accept", name, "--reason", "tolerated"), {0})
        self.model.accepted[name] = self.model.kept[name] = self.model.stored[name]

    def _undo(self, name: str) -> None:
        self._check(self.farm.triage("accept", name, "--undo"), {0})
        del self.model.accepted[name]
        is_left = bool(self._kept_files(name))
        if is_left != (name in self._kept_by_request) and "regressions/" not in self._output:
            self._report(f"the input was silently {'left' if is_left else 'removed'}")
        if not is_left:
            self._delete_input(name)

    def _check(
        self,
        done: Done,
        codes: set[int],
        states: Callable[[Crash], set[State]] = lambda crash: {crash.state},
    ) -> None:
        """Compare a command's exit code and the stored crashes with the predictions."""
        self._check_exit_code(done, codes)
        stored = dict(self._read_crashes())
        self._check_states({name: states(crash) for name, crash in self.model.stored.items()})
        self.model.stored = stored
        self.model.reported = self._regressed_among(self.model.reported)

    def _read_crashes(self) -> Iterator[tuple[str, Crash]]:
        project = self.model.project
        for name, record in self.farm.crashes.items():
            match = re.search(r"bug(\d+)", record["title"])
            bug = int(match[1]) if match else 0
            known = self.model.stored.get(name)
            if record["state"] not in STATES or not (known or bug in project.bugs):
                self._report(f"{name} is unexpected: {record['state']}, {record['title']}")
                # The model cannot follow such a crash, so both sides go on without it.
                shutil.rmtree(self.farm.home / "crashes" / name)
                self.model.stored.pop(name, None)
                continue
            steps = json.loads(store.load(open_home(self.farm.home), name).data)["steps"]
            calls = tuple((step[1], frozenset(step[3])) for step in steps if step[0] == "call")
            site = known.site if known else project.site(bug)
            yield name, Crash(bug, site, calls, STATES[record["state"]])
