"""The two lists of a measurement, and their file in the state directory."""

from __future__ import annotations

import dataclasses
import hashlib
import json
import pathlib
from dataclasses import MISSING
from typing import Any, Final, TypeVar

from fuzzfarm.harness.home import Home, write_atomic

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


_Record = TypeVar("_Record", Blocker, Uncalled, Measurement)


def save(home: Home, result: Measurement) -> None:
    """Store the top of both lists, in place of the last result for the same selections."""
    short = dataclasses.replace(
        result, blockers=result.blockers[:STORED], uncalled=result.uncalled[:STORED]
    )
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
        return _decoded(Measurement, record)
    except OSError as error:
        return error.strerror or str(error)
    except (ValueError, LookupError, TypeError, RecursionError):
        return "it is damaged"


def _decoded(kind: type[_Record], record: Any) -> _Record:
    # An older file lacks the fields that have a default.
    fields = [it for it in dataclasses.fields(kind) if it.default is MISSING or it.name in record]
    return kind(**{it.name: _checked(str(it.type), record[it.name]) for it in fields})


def _checked(annotation: str, value: Any) -> Any:
    """Return a value of JSON as the type with this name. Raise TypeError if it has another type."""
    if annotation == "Blocker":
        return _decoded(Blocker, value)
    if annotation == "Uncalled":
        return _decoded(Uncalled, value)
    if type(value) is not _TYPES.get(annotation, list):
        raise TypeError(annotation)
    if type(value) is list:
        item = annotation.removeprefix("tuple[").removesuffix(", ...]")
        return tuple(_checked(item, it) for it in value)
    if type(value) is int and not 0 <= value < 1 << 36:  # a larger time has no date
        raise TypeError(annotation)
    return value
