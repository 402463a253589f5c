"""Changes which inputs of a function fail, and compares each command's result with the model."""

from __future__ import annotations

import json
import pathlib
import re
import shutil
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Done, git
from fuzzfarm.harness.tests.verdicts.inputs import project
from fuzzfarm.harness.tests.verdicts.inputs.model import Crash, Model
from fuzzfarm.harness.tests.verdicts.inputs.project import INPUTS, Input, Kind, Version
from fuzzfarm.harness.tests.verdicts.session import NEWS_ONLY, STATES, Session, State, Step

BUDGET = ("--executions", "150", "--jobs", "1")


class InputSession(Session):
    """A session with partial fixes, widened bugs, rewrites, marks and edited tests."""

    def __init__(self, folder: pathlib.Path, kind: Kind) -> None:
        super().__init__(folder, kind.value)
        self.model = Model(Version(kind), Version(kind))
        self._has_test = kind is not Kind.CALLS
        project.create(kind, self.farm.project)
        self._commit()

    def edits(self) -> Iterator[Step]:
        model = self.model
        failing = model.version.failing
        for count in range(project.COUNTS):
            row = {(count, size) for size in range(project.SIZES)}
            if row - failing:
                yield self._edit(f"break the count {count}", 4 if failing else 20, failing | row)
        if failing:
            yield self._edit("fix every input", 10, ())
            yield self._edit("exchange the failing and the passing inputs", 3, INPUTS - failing)
            rewritten = replace(model.version, rewrites=model.version.rewrites + 1)
            yield Step("rewrite the statement", 8, partial(self._write, rewritten))
        if len(failing) > 1:
            yield self._edit("fix all but the largest input", 8, {max(failing)})
        if reported := failing & {crash.shown for crash in model.open.values()}:
            yield self._edit("fix the reported inputs", 25, failing - reported)
        if self._has_test:
            for edit in project.TEST_EDITS:
                yield Step(edit, 5, partial(project.edit_test, edit, self.farm.project))
        if model.marked:
            yield Step("remove the marks", 4, self._remove_marks)
        if model.stored:
            yield Step("lose the state directory", 3, self._lose_state)
        yield Step("commit", 25, self._commit)

    def commands(self) -> Iterator[Step]:
        model = self.model
        is_unseen = model.version.failing and not model.open and not model.marked
        yield Step("run", 20 if is_unseen else 3, partial(self._run, "known"))
        yield Step(f"run --fail-on {NEWS_ONLY}", 3, partial(self._run, NEWS_ONLY))
        yield Step("gate", 10 if self._changed_files() else 1, self._gate)
        if model.stored:
            weight = 10 if any(map(model.is_partly_fixed, model.open.values())) else 3
            yield Step("verify", weight, self._verify)
            yield Step("verify --json", weight, partial(self._verify, "--json"))
        for name, crash in model.open.items():
            yield Step(f"replay {name}", 2, partial(self._replay, name))
            if name not in model.kept:
                yield Step(f"keep {name}", 3, partial(self._keep, name))
            if name not in model.accepted:
                yield Step(f"accept {name}", 1, partial(self._accept, name))
            if self._has_test and name not in model.marked and model.occurs(crash):
                yield Step(f"mark {name}", 5, partial(self._mark, name))

    def uncleared(self, command: str) -> list[object]:
        model = self.model
        if model.accepted or model.marked or (command == "gate" and not model.regressions):
            return []
        return [name for name, crash in model.open.items() if model.occurs(crash)]

    def _edit(self, text: str, weight: int, failing: Iterable[Input]) -> Step:
        version = replace(self.model.version, failing=frozenset(failing))
        return Step(text, weight, partial(self._write, version))

    def _write(self, version: Version) -> None:
        self.model.version = version
        project.write_function(version, self.farm.project)

    def _commit(self) -> None:
        self._commit_files()
        self.model.base = self.model.version

    def _remove_marks(self) -> None:
        project.remove_marks(self.farm.project)
        self.model.marked = {}

    def _lose_state(self) -> None:
        shutil.rmtree(self.farm.home)
        self.model.stored = {}

    def _run(self, fail_on: str) -> None:
        model = self.model
        selection = "tests/" if self._has_test else "lab:price"
        options = ("--fail-on", fail_on) if fail_on == NEWS_ONLY else ()
        was_open = set(model.open)
        done = self.farm.fuzz("run", selection, "--seed", "1", *options, *BUDGET)
        self._check(done, model.run(fails_on_known="known" in fail_on), model.states_after_run)
        if done.code == 1:
            model.reported |= self._regressed_among(model.stored.keys() - model.accepted.keys())
        counted = re.search(r"\d+ known.*?(\d+) fixed", done.stdout)
        if counted and int(counted[1]) > len(was_open - set(model.open)):
            self._report("the summary counts an open crash as fixed")
        if not model.marked:
            self._check_shown_inputs()
            if model.version.failing and not model.open:
                self._report("the bug has no open crash")

    def _gate(self) -> None:
        codes = self.model.gate(self._changed_files())
        done = self.farm.fuzz("gate", "--base", "HEAD", *BUDGET)
        self._check(done, codes)
        if self.model.regressions and done.code == 0 == min(codes) and "accept" not in self._output:
            self._report("the wider failure of an accepted crash is not mentioned")

    def _verify(self, *options: str) -> None:
        model = self.model
        partly_fixed = [name for name, one in model.stored.items() if model.is_partly_fixed(one)]
        done = self.farm.triage("verify", "--all", "--times", "2", *options)
        self._check(done, model.verify(), model.states_after_verify)
        self._check_shown_inputs()
        phrase = '"incomplete": true' if options else "incomplete fix"
        incomplete = "\n".join(line for line in done.stdout.splitlines() if phrase in line)
        # A crash gets a new ID if its test was renamed.
        reported = [record for name, record in self.farm.crashes.items() if name in incomplete]
        names = {name for record in reported for name in (record["id"], *record["aliases"])}
        if missed := [name for name in partly_fixed if name not in names]:
            self._report(f"the fix of {missed} is not reported as incomplete")
        if incomplete and not model.version.failing:
            self._report("a complete fix is reported as incomplete")

    def _replay(self, name: str) -> None:
        codes = self.model.replay(self.model.stored[name])
        self._check(self.farm.fuzz("replay", name), codes, self.model.states_after_replay)

    def _keep(self, name: str) -> None:
        self.model.kept[name] = self.model.stored[name]
        self._check(self.farm.triage("keep", name), {0})

    def _accept(self, name: str) -> None:
        self.model.accepted[name] = self.model.kept[name] = self.model.stored[name]
        self._check(self.farm.triage("accept", name, "--reason", "tolerated"), {0})

    def _mark(self, name: str) -> None:
        patch = str(self.farm.project.parent / "marks.patch")
        done = self.farm.triage("export", name, "--format", "xfail", "-o", patch)
        self._check(done, {0})
        if done.code == 0:
            git(self.farm.project, "apply", patch)
            self.model.marked[name] = self.model.stored[name]

    def _check(
        self,
        done: Done,
        codes: set[int],
        states: Callable[[Crash], set[State]] = lambda crash: {crash.state},
    ) -> None:
        """Compare a command's exit code and the stored crashes with the predictions."""
        model = self.model
        self._check_exit_code(done, codes)
        self._check_states({name: states(crash) for name, crash in model.stored.items()})
        model.reported = self._regressed_among(model.reported)
        sites = {name: crash.site for name, crash in model.stored.items()}
        model.stored = {
            name: Crash(
                sites.get(name, model.version.site),
                self._shown_input(name),
                STATES.get(record["state"], State.OPEN),
            )
            for name, record in self.farm.crashes.items()
        }

    def _check_shown_inputs(self) -> None:
        for name, crash in self.model.stored.items():
            if self.model.is_partly_fixed(crash):
                self._report(f"{name} shows the input {crash.shown}, which passes")

    def _shown_input(self, name: str) -> Input:
        example = store.load(open_home(self.farm.home), name).example
        if example.failure.case:
            values = dict(text.split("=") for text in example.failure.case.arguments)
        else:
            _, _, arguments, keywords = json.loads(example.data)["steps"][-1][:4]
            values = dict(zip(("count", "size"), arguments, strict=False)) | keywords
            for parameter, value in values.items():
                if isinstance(value, list) and value[0] == "ref":
                    values[parameter] = 1  # the result of each call that passes
        return int(values["count"]) % project.COUNTS, int(values["size"]) % project.SIZES
