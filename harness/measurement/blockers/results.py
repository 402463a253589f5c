"""The lists of a measurement, and their file in the state directory."""

from __future__ import annotations

import dataclasses
import enum
import hashlib
import json
import pathlib
from dataclasses import MISSING
from typing import Any, Final

from fuzzfarm.harness.support.home import Home, write_atomic

FORMAT: Final = 1
"""The version of the stored format. Fields may be added without changing it."""
STORED: Final = 32
"""The number of entries of each list that are stored."""
_TYPES: Final = {"str": str, "int": int, "bool": bool}


@dataclasses.dataclass(frozen=True, slots=True)
class Blocker:
    """An outcome of a reached condition that was never seen, and the code behind it."""

    file: str
    path: str
    line: int
    function: str
    kind: str
    outcome: str
    code: str
    guarded: int
    """The statements behind the outcome that never ran and that no earlier blocker counts."""
    reachable: int
    """The statements guarded by the outcome that never ran, even if another blocker counts them."""
    calls: tuple[str, ...]
    """The largest functions among the guarded code."""


@dataclasses.dataclass(frozen=True, slots=True)
class Uncalled:
    """A public function or method that was never called."""

    name: str
    file: str
    path: str
    line: int
    statements: int
    reachable: int
    """The statements of this function and of the uncalled functions that it can reach."""


@dataclasses.dataclass(frozen=True, slots=True)
class Unimported:
    """A module of the library that was never imported."""

    name: str
    file: str
    path: str
    statements: int


@dataclasses.dataclass(frozen=True, slots=True)
class Unvaried:
    """A public function that was called, with the parameters that always had their defaults."""

    name: str
    file: str
    path: str
    line: int
    parameters: tuple[str, ...]
    """Each as `name=default`, or as `**name` if that was always empty."""


@dataclasses.dataclass(frozen=True, slots=True)
class Branch:
    """A step from a line with several successors to one of them."""

    file: str
    path: str
    line: int
    to_line: int
    """The successor, or 0 for leaving the function or module."""


class Origin(enum.StrEnum):
    """The source of an input that no property has made. The values appear in JSON."""

    RECORDED_CALL = "recorded call"
    EXAMPLE = "example"
    TEST = "test"
    """An ordinary test whose calls could not be recorded. The input is the test's ID."""
    PACKAGE_RUN = "package run"


@dataclasses.dataclass(frozen=True, slots=True)
class MissedBranch(Branch):
    """A branch that no property takes, though another input does."""

    function: str
    code: str
    is_near: bool
    """Whether a property reaches the condition."""

    @property
    def outcome(self) -> str:
        """The missing step in words."""
        return f"never goes to line {self.to_line}" if self.to_line else "never ends the function"


@dataclasses.dataclass(frozen=True, slots=True)
class Missed:
    """An input, and its branches that no property takes. Each branch is listed for one input."""

    origin: Origin
    input: str
    branches: tuple[MissedBranch, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Rejection:
    """A `raise` statement that no property executes, with an input that does if one is known."""

    file: str
    path: str
    line: int
    function: str
    code: str
    origin: Origin | None
    input: str


class Weakness(enum.StrEnum):
    """The reason why a test checks little, with the worst first. The values appear in JSON."""

    NO_LIBRARY = "no_library"
    DISCARDS = "discards"
    NOT_RUN = "not_run"
    NONE = "none"


@dataclasses.dataclass(frozen=True, slots=True)
class SuiteTest:
    """A Hypothesis test, and the numbers of its test cases that ran."""

    name: str
    stored: int
    generated: int
    discarded: int
    """The generated test cases that were rejected, skipped or too large for Hypothesis."""
    reaches_library: bool
    weakness: Weakness
    reason: str
    """pytest's reason for not running the test, if it has one."""

    @property
    def problem(self) -> str:
        """The weakness in words, or an empty string."""
        match self.weakness:
            case Weakness.NO_LIBRARY:
                return "reaches no Python code of the library"
            case Weakness.DISCARDS:
                return f"discards {self.discarded} of {self.generated} generated test cases"
            case Weakness.NOT_RUN:
                return self.reason or "completed no generated test case"
        return ""


@dataclasses.dataclass(frozen=True, slots=True)
class SuiteGaps:
    """The parts of a library that its Hypothesis tests leave untested, most important first."""

    packages: tuple[str, ...]
    tests: tuple[SuiteTest, ...]
    unimported: tuple[Unimported, ...]
    unvaried: tuple[Unvaried, ...]
    unreached: tuple[Branch, ...]
    """All branches that were never taken, by location. They are not stored."""
    missed: tuple[Missed, ...] = ()
    rejections: tuple[Rejection, ...] = ()
    shared_branches: int = 0
    """The number of branches that both the properties and the ordinary tests take."""
    ordinary_branches: int = 0
    """The number of branches that the ordinary tests take."""

    @property
    def generated(self) -> int:
        """The number of test cases that were generated for the measurement."""
        return sum(test.generated for test in self.tests)

    @property
    def weak_tests(self) -> list[SuiteTest]:
        """The tests that have a weakness, with the worst first."""
        weak = (test for test in self.tests if test.weakness is not Weakness.NONE)
        return sorted(weak, key=lambda test: list(Weakness).index(test.weakness))


@dataclasses.dataclass(frozen=True, slots=True)
class Measurement:
    """The result of one `fuzz coverage`."""

    selections: tuple[str, ...]
    time_s: int
    inputs: int
    lines: int
    all_lines: int
    crashes: tuple[str, ...]
    """The IDs of the crashes whose inputs may have run, and whose place the lists may disclose."""
    blockers: tuple[Blocker, ...]
    all_blockers: int
    uncalled: tuple[Uncalled, ...]
    all_uncalled: int
    has_python: bool = True
    """Whether Python code was measured. Only that is searched for blockers."""
    notes: tuple[str, ...] = ()
    """The limits of the measurement, such as lines that were derived from basic blocks."""
    suite: SuiteGaps | None = None
    """The further lists for Hypothesis tests, if any were measured."""
    unmeasured: tuple[str, ...] = ()
    """The inputs, tests and jobs for which the time budget did not suffice."""


_RECORDS: Final = {
    kind.__name__: kind
    for kind in (
        Blocker,
        Uncalled,
        Unimported,
        Unvaried,
        Branch,
        SuiteTest,
        SuiteGaps,
        Missed,
        MissedBranch,
        Rejection,
    )
}
_ENUMS: Final = {"Weakness": Weakness, "Origin": Origin}


def save(home: Home, result: Measurement) -> None:
    """Store the top of the lists, in place of the last result for the same selections."""
    short = dataclasses.replace(
        result, blockers=result.blockers[:STORED], uncalled=result.uncalled[:STORED]
    )
    if result.suite is not None:
        short = dataclasses.replace(short, suite=dataclasses.replace(result.suite, unreached=()))
    key = hashlib.sha256(json.dumps(sorted(result.selections)).encode()).hexdigest()[:16]
    home.coverage.mkdir(exist_ok=True)
    record = {"format": FORMAT, **dataclasses.asdict(short)}
    write_atomic(home.coverage / f"blockers-{key}.json", json.dumps(record, indent=1).encode())


def stored(home: Home) -> list[pathlib.Path]:
    """Return the files of all stored measurements."""
    return sorted(home.coverage.glob("blockers-*.json"))


def read(path: pathlib.Path) -> Measurement | str:
    """Return a stored measurement, or the reason why it cannot be read."""
    try:
        if not path.is_file():
            return "it is not a regular file"
        record = json.loads(path.read_bytes())
        if record["format"] != FORMAT:
            return "another version of fuzzfarm wrote it"
        return Measurement(**_fields(Measurement, record))
    except OSError as error:
        return error.strerror or str(error)
    except (ValueError, LookupError, TypeError, RecursionError):
        return "it is damaged"


def _fields(kind: Any, record: Any) -> dict[str, Any]:
    # An older file lacks the fields that have a default.
    fields = [it for it in dataclasses.fields(kind) if it.default is MISSING or it.name in record]
    return {it.name: _checked(str(it.type), record[it.name]) for it in fields}


def _checked(annotation: str, value: Any) -> Any:
    """Return a value of JSON as the type with this name. Raise TypeError if it has another type."""
    if annotation.endswith(" | None"):
        return None if value is None else _checked(annotation.removesuffix(" | None"), value)
    if kind := _RECORDS.get(annotation):
        return kind(**_fields(kind, value))
    if annotation in _ENUMS:
        return _ENUMS[annotation](value)
    if type(value) is not _TYPES.get(annotation, list):
        raise TypeError(annotation)
    if type(value) is list:
        item = annotation.removeprefix("tuple[").removesuffix(", ...]")
        return tuple(_checked(item, it) for it in value)
    if type(value) is int and not 0 <= value < 1 << 36:  # a larger time has no date
        raise TypeError(annotation)
    return value
