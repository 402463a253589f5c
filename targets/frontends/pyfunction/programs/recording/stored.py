"""A recording and its file, which has one JSON object on each line."""

from __future__ import annotations

import contextlib
import dataclasses
import json
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    Program,
    Step,
    encoded,
    uses_stand_in,
)

FORMAT: Final = 3
TESTS = "tests"
EXAMPLES = "examples"
EDITED = "edited tests"
"""The origins of calls. The last is for passing tests that a change has added or edited."""


class Check(NamedTuple):
    """The interest of an edited test in one of its calls."""

    test: str
    """A key for the test, which is the same in each run."""
    aspects: Sequence[str]
    """The things that it checks; see `assertions`."""


class Call(NamedTuple):
    """A recorded call, as the last step of a program that also makes its arguments."""

    program: Program
    error: str
    """The class of the error that the test expected, or "" if the call returned."""
    origin: str
    check: Check | None = None

    @property
    def is_exact(self) -> bool:
        """Whether the test has made this very call, and no stand-in replaces any of its code."""
        return not uses_stand_in(self.program)

    def line(self) -> bytes:
        """Return the line of the file."""
        if self.check is None:
            return line(steps=self.program.steps, error=self.error, origin=self.origin)
        return line(
            steps=self.program.steps, error=self.error, check=self.check, origin=self.origin
        )

    def spare_line(self) -> bytes:
        """Return the line for one of `Recording.spare`."""
        check = {} if self.check is None else {"check": self.check}
        return line(spare=self.program.steps, error=self.error, **check, origin=self.origin)


class Expectation(NamedTuple):
    """An error that a passing test has caught from a callable."""

    kind: str
    name: str
    """The kind and the name of the step that calls it."""
    error: str


class Totals(NamedTuple):
    """The tests that the project's command has run. Skipped ones do not count."""

    command: str
    ran: int
    passed: int
    is_complete: bool
    """Whether every test had the time to end."""


@dataclasses.dataclass(slots=True)
class Recording:
    """The contents of the file."""

    calls: list[Call] = dataclasses.field(default_factory=list)
    spare: list[Call] = dataclasses.field(default_factory=list)
    """Calls that nothing learns from: those beyond the samples, and those that failed a test."""
    effects: set[str] = dataclasses.field(default_factory=set)
    """The callables that attempted something which the sandbox blocked."""
    texts: list[str] = dataclasses.field(default_factory=list)
    """The literals in the tests and documents, for code whose tests cannot run."""
    documented: set[str] = dataclasses.field(default_factory=set)
    """The public functions, classes and modules that the README or the manual names."""
    problems: list[str] = dataclasses.field(default_factory=list)
    """Sentences about the tests that could not be recorded, and about stand-ins."""
    reads: dict[str, bool] = dataclasses.field(default_factory=dict)
    """The files that the tests have read, each with whether it counted as local."""
    expectations: list[Expectation] = dataclasses.field(default_factory=list)
    totals: Totals | None = None
    searched: set[str] = dataclasses.field(default_factory=set)
    """The names whose tests were recorded by themselves, because the whole suite had no time."""


def line(**fields: object) -> bytes:
    """Return a line with these fields."""
    return encoded(fields) + b"\n"


def parse(lines: Iterable[bytes]) -> Recording:
    """Return the recording in some lines. Damaged ones are skipped, as a test may end a process."""
    found = Recording()
    for text in lines:
        with contextlib.suppress(ValueError, KeyError, TypeError):
            record = json.loads(text.decode(errors="surrogatepass"))
            if "effect" in record:
                found.effects.add(record["effect"])
            elif "documented" in record:
                found.documented.update(record["documented"])
            elif "text" in record:
                found.texts.append(record["text"])
            elif "problem" in record:
                found.problems.append(record["problem"])
            elif "expects" in record:
                found.expectations.append(Expectation(*record["expects"]))
            elif "totals" in record:
                found.totals = Totals(*record["totals"])
            elif "searched" in record:
                found.searched.add(record["searched"])
            elif "read" in record:
                found.reads[record["read"]] = record["is_local"]
            else:
                key, calls = ("spare", found.spare) if "spare" in record else ("steps", found.calls)
                steps = [Step(*fields) for fields in record[key]]
                call = Call(Program(steps), record["error"], record["origin"])
                if "check" in record:
                    call = call._replace(check=Check(*record["check"]))
                calls.append(call)
    return found
