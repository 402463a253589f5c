"""Takes named steps in a real repository, and collects the results that contradict a model."""

from __future__ import annotations

import abc
import collections
import enum
import pathlib
import textwrap
import traceback
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from fuzzfarm.harness.tests.farm import Done, Farm, git


class State(enum.Enum):
    OPEN = "open"
    FIXED = "fixed"
    REGRESSED = "regressed"


STATES = {
    "confirmed": State.OPEN,
    "minimized": State.OPEN,
    "fixed": State.FIXED,
    "regressed": State.REGRESSED,
}
VERDICTS = ("run", "gate", "verify")
NEWS_ONLY = "new,regressed"
"""The value of `--fail-on` with which the user tolerates known crashes."""


class Step(NamedTuple):
    text: str
    weight: int
    action: Callable[[], None]


class Session(abc.ABC):
    """A repository and its model. The first line of the history is the kind of session.

    The farm chooses the IDs and inputs of crashes, so the model learns those from the state
    directory. It also adopts each state after checking it, so that a mismatch causes no others.
    """

    def __init__(self, folder: pathlib.Path, kind: str) -> None:
        self.farm = Farm(folder / "home", folder / "project")
        self.history = [kind]
        self.mismatches: list[str] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self._output = ""
        self.farm.project.mkdir(parents=True)
        (self.farm.project / ".gitignore").write_text("__pycache__/\n.hypothesis/\n")
        git(self.farm.project, "init", "-q", "-b", "main")

    @abc.abstractmethod
    def edits(self) -> Iterator[Step]:
        """Yield the possible steps that need no command of the farm."""

    @abc.abstractmethod
    def commands(self) -> Iterator[Step]:
        """Yield the possible commands, with more weight on those that have something to find."""

    @abc.abstractmethod
    def uncleared(self, command: str) -> list[object]:
        """Return the bugs that a command has seen, and that this one of `VERDICTS` can reach.

        Those that are fixed or accepted are left out, and for the gate those of the base.
        """

    def take(self, text: str) -> None:
        """Take the edit or command with this description."""
        steps = {step.text: step for step in (*self.edits(), *self.commands())}
        self.history.append(text)
        try:
            steps[text].action()
        except Exception:  # such as a command that hangs, which must not end a long search
            self._output = traceback.format_exc()
            self._report("the step could not be completed")

    def _commit_files(self) -> None:
        git(self.farm.project, "add", "-A")
        git(self.farm.project, "commit", "-q", "--allow-empty", "-m", "Edit the project")

    def _changed_files(self) -> str:
        return git(self.farm.project, "status", "--porcelain", "--untracked-files=all")

    def _kept_files(self, name: str) -> list[pathlib.Path]:
        return list(self.farm.project.glob(f".fuzzfarm/*/regressions/*/{name}*"))

    def _regressed_among(self, names: set[str]) -> set[str]:
        """Return the current IDs of those of these crashes that are regressed."""
        return {
            name
            for name, record in self.farm.crashes.items()
            if record["state"] == "regressed" and not names.isdisjoint((name, *record["aliases"]))
        }

    def _check_exit_code(self, done: Done, codes: set[int]) -> None:
        self.counts[self.history[-1].split()[0]] += 1
        self.counts["with a choice of exit codes"] += len(codes) > 1
        self._output = done.stderr + done.stdout
        # The invariant of every kind of session: a failure that was seen stays red.
        command, *options = self.history[-1].split()
        is_lenient = NEWS_ONLY in options
        if done.code == 0 and command in VERDICTS and not is_lenient and self.uncleared(command):
            self._report(f"it is green despite {self.uncleared(command)}")
        elif done.code not in codes:
            self._report(f"the exit code is {done.code}, not one of {sorted(codes)}")

    def _check_states(self, predicted: Mapping[str, set[State]]) -> None:
        records = self.farm.crashes
        for name, states in predicted.items():
            if name not in records:
                # An accepted crash whose code has moved lives on under a new ID.
                if not any(name in record["aliases"] for record in records.values()):
                    self._report(f"{name} has disappeared")
            elif STATES.get(records[name]["state"]) not in states:
                expected = " or ".join(sorted(state.value for state in states))
                self._report(f"{name} is {records[name]['state']}, not {expected}")

    def _report(self, problem: str) -> None:
        steps = textwrap.indent("\n".join(self.history), "    ")
        output = textwrap.indent(self._output, "    | ")
        self.mismatches.append(f"MISMATCH in {self.history[-1]}: {problem}\n{steps}\n\n{output}")
