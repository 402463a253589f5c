"""Finds the modules that a Python file may import, by static analysis."""

from __future__ import annotations

import ast
import dataclasses
import functools
import pathlib
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm import _EXPORTS
from fuzzfarm.targets.discovery.registry import FARM

_MODULE: Final = re.compile(r"([^\W\d]\w*(?:\.[^\W\d]\w*)*)(?::[\w.]*)?")
"""A module name with an optional `:object` suffix, as used by entry points and targets."""
_BY_NAME: Final = frozenset(
    ("import_module", "__import__", "find_spec", "importorskip", "run_module", "load")
)
"""Functions that import the module that their first argument names."""
_BY_FILE: Final = frozenset(
    (
        "exec",
        "run_path",
        "spec_from_file_location",
        "SourceFileLoader",
        "entry_points",
        "iter_entry_points",
    )
)
"""Functions that load code in ways that static analysis cannot follow."""
_HIDDEN: Final = frozenset(("import_module", "__import__", "run_module"))
"""Import functions that defeat the analysis if their argument is computed at run time."""


@dataclasses.dataclass(frozen=True, slots=True)
class Imports:
    """The absolute names of the modules that a file may import.

    `names` are imported modules or their attributes: `from a import b` yields `a` and `a.b`.
    `texts` are string literals that may be module names. Any module in a package in `below` may be
    imported. `hidden` is the first line with an import that cannot be analyzed, or 0.
    """

    names: frozenset[str]
    texts: frozenset[str] = frozenset()
    below: frozenset[str] = frozenset()
    hidden: int = 0


def imports_of(path: pathlib.Path, package: str) -> Imports:
    """Return the imports of a file in `package`, which is "" for a top-level module.

    A file that cannot be parsed is treated as if it could import anything.
    """
    if package == FARM and path.name == "__init__.py":
        return Imports(frozenset())  # a public name counts only for the file that uses it
    status = path.stat()
    return _read(path, package, (status.st_mtime_ns, status.st_size))


@functools.lru_cache(maxsize=20_000)
def _read(path: pathlib.Path, package: str, _state: tuple[int, int]) -> Imports:
    try:
        tree = ast.parse(path.read_bytes())
    except (SyntaxError, ValueError, RecursionError):
        return Imports(frozenset(), hidden=1)
    names: set[str] = set()
    texts: set[str] = set()
    below: set[str] = set()
    hidden: set[int] = set()
    for node in _nodes(tree):
        match node:
            case ast.Import():
                names.update(alias.name for alias in node.names)
                below.update(FARM for alias in node.names if alias.name == FARM and alias.asname)
            case ast.Attribute(value=ast.Name(id=top), attr=name) if top == FARM:
                names.add(f"{FARM}.{name}")
            case ast.ImportFrom():
                source = _absolute("." * node.level + (node.module or ""), package)
                names.add(source)
                renamed = any(alias.asname and alias.name in _HIDDEN for alias in node.names)
                hidden.update([node.lineno] if renamed else ())
                for alias in node.names:
                    # A star import may import any submodule that the package's `__all__` names.
                    (below if alias.name == "*" else names).add(_joined(source, alias.name))
            case ast.Constant(value=str(text)):
                found = _MODULE.fullmatch(text) if "." in text or ":" in text else None
                texts.update([found[1]] if found else ())
            case ast.Call():
                some, under, is_hidden = _called(node, package)
                names.update(some)
                below.update(under)
                hidden.update([node.lineno] if is_hidden else ())
            case _:
                pass
    below = {name.removesuffix(".*") for name in below}
    if FARM in below:
        names.update(_EXPORTS.values())
    return Imports(
        frozenset(names - {""}),
        frozenset(texts),
        frozenset(below - {""}),
        min(hidden, default=0),
    )


def _nodes(tree: ast.AST) -> Iterator[ast.AST]:
    """Yield all nodes like `ast.walk`, but in a different order and three times as fast."""
    waiting = [tree]
    while waiting:
        node = waiting.pop()
        yield node
        for value in vars(node).values():
            if isinstance(value, ast.AST):
                waiting.append(value)
            elif isinstance(value, list):
                waiting += [item for item in value if isinstance(item, ast.AST)]


def _called(node: ast.Call, package: str) -> tuple[list[str], list[str], bool]:
    """Return the modules and the whole packages that a call may import, and whether it is opaque.

    An opaque call may import anything.
    """
    function = node.func
    name = function.attr if isinstance(function, ast.Attribute) else getattr(function, "id", "")
    if name in _BY_FILE:
        return [], [], True
    if name not in _BY_NAME or not node.args:
        return [], [], False
    match node.args[0]:
        case ast.Constant(value=str(text)):
            return [_absolute(text.partition(":")[0], package)], [], False
        case (
            ast.JoinedStr(values=[ast.Constant(value=str(text)), *_])
            | ast.BinOp(left=ast.Constant(value=str(text)), op=ast.Add() | ast.Mod())
        ) if _MODULE.fullmatch(text.rpartition(".")[0].lstrip(".")):
            return [], [_absolute(text.rpartition(".")[0], package)], False
        case _:
            return [], [], name in _HIDDEN


def _absolute(name: str, package: str) -> str:
    """Resolve a relative module name from `package`. Return "" if it goes above the top level."""
    rest = name.lstrip(".")
    up = len(name) - len(rest)
    if not up:
        return rest
    parts = package.split(".") if package else []
    if up > len(parts):
        return ""
    return ".".join([*parts[: len(parts) - up + 1], *([rest] if rest else [])])


def _joined(source: str, name: str) -> str:
    return f"{source}.{name}" if source else name


def defining_module(name: str) -> str:
    """Return the module that defines a public name of fuzzfarm, or else `name` itself.

    >>> defining_module("fuzzfarm.Violation")
    'fuzzfarm.targets.toolkit.oracles'
    """
    top, _, rest = name.partition(".")
    if top == FARM and rest in _EXPORTS:
        return _EXPORTS[rest]
    return name
