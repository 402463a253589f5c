"""One measured file: its syntax tree, and which of its lines ran."""

from __future__ import annotations

import ast
import dataclasses
import filecmp
import pathlib
import tokenize
from collections.abc import Sequence

from fuzzfarm.targets.support.source import trees
from fuzzfarm.targets.support.source.scopes import Function


@dataclasses.dataclass(frozen=True, slots=True)
class FileCoverage:
    """The result of coverage.py for one file. Each statement is identified by its first line."""

    path: str
    executed: frozenset[int]
    missing: frozenset[int]
    excluded: frozenset[int]
    missing_branches: frozenset[tuple[int, int]]
    entered: frozenset[int]
    """The first lines of the functions that were called."""
    by_inputs: frozenset[int]
    """The physical lines that ran during an input, as opposed to the loading of the subject."""
    executed_branches: frozenset[tuple[int, int]] = frozenset()


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class CoveredModule:
    """A parsed module and its coverage."""

    module: str
    tree: ast.Module
    lines: Sequence[str]
    coverage: FileCoverage

    def was_called(self, function: Function) -> bool:
        """Return whether a function has started at least once."""
        first = function.body[0].lineno
        # The body of a function of one line shares that line with `def`, which runs on import.
        if self.lines[first - 1].encode()[: function.body[0].col_offset].strip():
            start = min(it.lineno for it in (function, *function.decorator_list))
            return start in self.coverage.entered
        return not self.coverage.executed.isdisjoint(range(first, last_line(function) + 1))

    def text(self, first: int, last: int) -> str:
        """Return a range of lines and its closing brackets as one line, without comment lines."""
        while last < len(self.lines) and self.lines[last].lstrip().startswith((")", "]")):
            last += 1
        lines = (line.removesuffix("\\").strip() for line in self.lines[first - 1 : last])
        return " ".join(line for line in lines if line and not line.startswith("#"))


def last_line(node: ast.AST) -> int:
    """Return the line on which a statement, expression or pattern ends."""
    return int(getattr(node, "end_lineno", 0))


def parsed(coverage: FileCoverage, packages: Sequence[str]) -> CoveredModule | None:
    """Return the parsed file, or None if it is not valid Python."""
    try:
        with tokenize.open(coverage.path) as file:
            text = file.read()
    except (OSError, SyntaxError, ValueError):
        return None
    if (tree := trees.parsed(text)) is None:
        return None
    return CoveredModule(module_name(coverage.path, packages), tree, text.split("\n"), coverage)


def module_name(file: str, packages: Sequence[str]) -> str:
    """Return the name under which a file is imported. `packages` are the subject's prefixes."""
    path = pathlib.Path(file)
    depth = 0
    while (path.parents[depth] / "__init__.py").is_file() and depth + 1 < len(path.parents):
        depth += 1
    parts = (*path.parent.parts, path.stem)
    names = [
        ".".join(parts[start:]).removesuffix(".__init__")
        for start in range(len(parts) - depth - 1, 0, -1)
    ]
    # A namespace package has no `__init__.py`, and fuzzfarm's own folders may be links.
    candidates = (it for name in names for it in (name, f"fuzzfarm.{name}"))
    return next((it for it in candidates if package_of(it, packages)), names[0] if names else "")


def package_of(module: str, packages: Sequence[str]) -> str:
    """Return the longest of the prefixes that contains a module, or "" if none does."""
    return max((it for it in packages if f"{module}.".startswith(f"{it}.")), key=len, default="")


def is_copy(file: pathlib.Path, other: pathlib.Path) -> bool:
    """Return whether two files have the same name and content, as after an installation."""
    try:
        return file.name == other.name and filecmp.cmp(file, other, shallow=False)
    except OSError:
        return False


def short_path(name: str) -> str:
    """Return the path below `site-packages` or the working directory, or else its last parts."""
    for mark in ("site-packages/", "dist-packages/"):
        if mark in name:
            return name.rpartition(mark)[2]
    path = pathlib.Path(name)
    if path.is_relative_to(pathlib.Path.cwd()):
        return str(path.relative_to(pathlib.Path.cwd()))
    return "/".join(path.parts[-3:])
