"""Modules that one file of Python may import, read from its text without running it."""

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
from fuzzfarm.targets.support.moved import current_name

_MODULE: Final = re.compile(r"([^\W\d]\w*(?:\.[^\W\d]\w*)*)(?::[\w.]*)?")
"""A module's name, maybe with an object behind it, as entry points and targets write them."""
_BY_NAME: Final = frozenset(
    ("import_module", "__import__", "find_spec", "importorskip", "run_module", "load")
)
"""Functions that import what their first argument names."""
_BY_FILE: Final = frozenset(
    (
        *("exec", "run_path", "spec_from_file_location", "SourceFileLoader"),
        *("entry_points", "iter_entry_points"),
    )
)
"""Functions that find code in ways that its text does not tell."""
_HIDDEN: Final = frozenset(("import_module", "__import__", "run_module"))
"""Those of which an argument that is computed says that the text does not tell all."""


@dataclasses.dataclass(frozen=True, slots=True)
class Imports:
    """Names of modules, absolute, as a file may ask for them.

    `names` are imported, or belong to a module that is: `from a import b` has `a` and `a.b`.
    `texts` are words that may be the name of a module. All below a package in `below` may be
    imported. `hidden` is the line from which on the text does not tell what is imported; 0: none.
    """

    names: frozenset[str]
    texts: frozenset[str] = frozenset()
    below: frozenset[str] = frozenset()
    hidden: int = 0


def imports_of(path: pathlib.Path, package: str) -> Imports:
    """Imports of a file whose code runs in `package` (empty: at the top).

    One that cannot be parsed hides all that it imports.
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
                    # A star imports the modules that `__all__` of a package names.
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
    """As `ast.walk`, in another order and a third of the time."""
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
    """Modules that a call imports, packages below which it does, and whether it hides some."""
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
    """A name that may begin with dots, as seen from a package; empty when it leads out of all."""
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
    """Return the module behind a public name or an old name of the farm, or else `name` itself.

    >>> defining_module("fuzzfarm.Violation"), defining_module("targets.oracles")
    ('fuzzfarm.targets.toolkit.oracles', 'fuzzfarm.targets.toolkit.oracles')
    """
    top, _, rest = name.partition(".")
    if top == FARM and rest in _EXPORTS:
        return _EXPORTS[rest]
    return current_name(f"{FARM}.{name}" if top == "targets" else name)


def parents(name: str) -> Iterator[str]:
    """The packages around a module, which are imported before it, the outermost first."""
    parts = name.split(".")
    yield from (".".join(parts[:count]) for count in range(1, len(parts)))
