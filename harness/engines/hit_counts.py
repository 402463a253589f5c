"""The coverage of source files in any language, and its form as LCOV text."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple


class FunctionHits(NamedTuple):
    """A function, its first line, and the number of its calls."""

    line: int
    name: str
    calls: int


@dataclasses.dataclass(frozen=True, slots=True)
class FileHits:
    """How often the parts of one source file ran. A tool without counts gives 0 or 1."""

    path: str
    """The absolute path of the file."""
    lines: Mapping[int, int]
    """The count of each line that has code."""
    branches: Mapping[tuple[int, int], int] = dataclasses.field(default_factory=dict)
    """The count of each outcome of a condition, by its line and its number on that line."""
    functions: tuple[FunctionHits, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Hits:
    """The coverage of one subject by a list of inputs."""

    files: tuple[FileHits, ...]
    inputs: int
    """The number of inputs that ran."""
    failing: int = 0
    """The number of those inputs that crashed or hung."""
    notes: tuple[str, ...] = ()
    """One line for each limit of this measurement that the user should know."""
    late: int = 0
    """The number of inputs that did not run, because the deadline had passed."""


def merged(files: Iterable[FileHits]) -> tuple[FileHits, ...]:
    """Return one record for each path, with the sums of the counts.

    Functions on one line count as one, because they are usually instances of one template.
    """
    by_path = collections.defaultdict[str, list[FileHits]](list)
    for file in files:
        by_path[file.path].append(file)
    return tuple(_sum(path, by_path[path]) for path in sorted(by_path))


def _sum(path: str, files: list[FileHits]) -> FileHits:
    lines, branches = collections.Counter[int](), collections.Counter[tuple[int, int]]()
    functions: dict[int, FunctionHits] = {}
    for file in files:
        lines.update(file.lines)
        branches.update(file.branches)
        for line, name, calls in sorted(file.functions, key=lambda it: (len(it.name), it.name)):
            first = functions.get(line, FunctionHits(line, name, 0))
            functions[line] = first._replace(calls=first.calls + calls)
    ordered = dict(sorted(lines.items())), dict(sorted(branches.items()))
    return FileHits(path, *ordered, tuple(sorted(functions.values())))


def from_lcov(text: str) -> Iterator[FileHits]:
    r"""Yield the files of an LCOV text, whose relative paths start at the working directory.

    >>> next(from_lcov("SF:/a.c\nFN:1,f\nFNDA:3,f\nDA:2,3\nBRDA:2,0,0,-\nend_of_record\n")).branches
    {(2, 0): 0}
    """
    for record in text.split("end_of_record\n"):
        values = collections.defaultdict[str, list[str]](list)
        for row in record.split("\n"):
            key, _, value = row.partition(":")
            values[key].append(value)
        if not values["SF"]:
            continue
        lines = {int(it[0]): _count(it[1]) for it in (row.split(",") for row in values["DA"])}
        branches, numbers = {}, collections.Counter[int]()
        for fields in (row.split(",") for row in values["BRDA"]):
            line = int(fields[0])
            branches[line, numbers[line]] = _count(fields[-1])
            numbers[line] += 1
        calls = {name: _count(it) for it, name in (row.split(",", 1) for row in values["FNDA"])}
        starts = (row.split(",", 1) for row in values["FN"])
        functions = tuple(FunctionHits(int(it), name, calls.get(name, 0)) for it, name in starts)
        yield FileHits(str(pathlib.Path(values["SF"][0]).absolute()), lines, branches, functions)


def _count(text: str) -> int:
    """Return a count. llvm-cov subtracts counters, which can underflow after a crash."""
    return int(text) if text.isdigit() and int(text) < 1 << 63 else 0


def to_lcov(files: Iterable[FileHits]) -> str:
    """Return the LCOV text. The paths of files below the working directory are relative."""
    return "".join(f"{row}\n" for file in files for row in _rows(file))


def _rows(file: FileHits) -> Iterator[str]:
    path, here = pathlib.Path(file.path), pathlib.Path.cwd()
    yield f"SF:{path.relative_to(here) if path.is_relative_to(here) else path}"
    # LCOV identifies a function by its name, which overloads and closures share.
    uses = collections.Counter(it.name for it in file.functions)
    names = [f"{it.name}:{it.line}" if uses[it.name] > 1 else it.name for it in file.functions]
    yield from (f"FN:{it.line},{name}" for it, name in zip(file.functions, names, strict=True))
    yield from (f"FNDA:{it.calls},{name}" for it, name in zip(file.functions, names, strict=True))
    yield from _totals("FN", [it.calls for it in file.functions])
    yield from (f"BRDA:{line},0,{number},{it}" for (line, number), it in file.branches.items())
    yield from _totals("BR", [*file.branches.values()])
    yield from (f"DA:{line},{count}" for line, count in file.lines.items())
    yield from _totals("L", [*file.lines.values()])
    yield "end_of_record"


def _totals(key: str, counts: list[int]) -> list[str]:
    return [f"{key}F:{len(counts)}", f"{key}H:{sum(map(bool, counts))}"] if counts else []
