"""Decides whether the project's tests expect an error that would fail a run.

A large suite has no time to run whole, so the answer may need a recording of further tests.
"""

from __future__ import annotations

import builtins
import pathlib
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import Step, loads
from fuzzfarm.targets.frontends.pyfunction.programs.recording import naming_tests, sources, stored
from fuzzfarm.targets.toolkit import doubts, input_sequences
from fuzzfarm.targets.toolkit.kinds import Subject

_FACTS: Final = (b'{"expects"', b'{"totals"', b'{"searched"')
_ANY_ERROR: Final = {"Exception", "BaseException", "object"}
"""The classes that show nothing about a particular error if a test expects them."""


class Question(NamedTuple):
    """A call that has raised an error, and the names of that error's class and bases."""

    step: Step
    errors: frozenset[str]

    @property
    def word(self) -> str:
        """The name by which tests mention the callable."""
        return naming_tests.word_for(self.step)

    def answer_in(self, recording: pathlib.Path) -> bool | None:
        """Return whether a test expects the error, or None if some tests have yet to run."""
        try:
            lines = recording.read_bytes().split(b"\n")
        except OSError:  # a later command has replaced it
            return False
        facts = stored.parse(line for line in lines if line.startswith(_FACTS))
        for kind, name, error in facts.expectations:
            # The recorder may know the callable under another module's name.
            is_same = properties.short(name) == properties.short(self.step.name)
            if is_same and kind == self.step.kind and error in self.errors:
                return True
        if (facts.totals and facts.totals.is_complete) or self.word in facts.searched:
            return False
        return None

    def task_for(self, subject: Subject, version: str | None) -> dict[str, Any] | None:
        """Return the recorder's task for the tests that name the callable, or None if none does."""
        found = sources.of(subject, version)
        if found is None:
            return None
        _, task = found
        if not task["root"]:
            return None
        tests = naming_tests.tests_in(task["tests"], self.word)
        if not tests:
            return None
        wishes = {"only": tests, "test_s": task["seconds"]}
        return {**task, "wishes": wishes, "omits_examples": True}

    def add_to(self, recording: pathlib.Path, output: bytes) -> None:
        """Append the errors that the further tests expect, from which later runs learn, too."""
        found = stored.parse(output.split(b"\n")).expectations
        lines = [stored.line(expects=expectation) for expectation in found]
        with recording.open("ab") as file:
            file.write(b"".join([*lines, stored.line(searched=self.word)]))


def question_about(data: bytes, failure: Failure, *, is_of_package: bool) -> Question | None:
    """Return the question that a failure raises, or None if no test could excuse it."""
    program = loads(input_sequences.split(data)[-1])
    if program is None or program.prop or failure.kind != "exception":
        return None
    if is_of_package and doubts.of(data):  # it fails no run
        return None
    _, _, name = failure.type.rpartition(".")
    bases = getattr(getattr(builtins, name, None), "__mro__", ())
    errors = {name, *(base.__name__ for base in bases)} - _ANY_ERROR
    return Question(program.steps[-1], frozenset(errors))
