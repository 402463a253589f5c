"""Lists the public functions and methods that were never called."""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.measurement.blockers.calls import UncalledGraph
from fuzzfarm.harness.measurement.blockers.results import Uncalled
from fuzzfarm.harness.measurement.blockers.source import package_of, short_path
from fuzzfarm.harness.measurement.blockers.symbols import MeasuredScope, SymbolTable
from fuzzfarm.targets.support.inventory.package_files import is_test
from fuzzfarm.targets.support.source.imports import Imported
from fuzzfarm.targets.support.source.scopes import Function

_DECLARATIONS: Final = frozenset(("overload", "abstractmethod", "abstractproperty"))
"""The decorators of definitions that are not meant to run."""


def public_names(
    symbols: SymbolTable, packages: Sequence[str], harnesses: Collection[str]
) -> dict[MeasuredScope, str]:
    """Return the public functions and methods, including special methods, with their best names.

    `packages` are the subject's prefixes, and `harnesses` are the paths of files that only call it.
    """
    names: dict[MeasuredScope, tuple[bool, bool, int, bool, str]] = {}
    for module in symbols.modules:
        if module.source.coverage.path in harnesses or not _is_public(module, packages):
            continue
        for name in _exports(module, symbols):
            for found in _definitions(symbols, module, name):
                path = f"{module.source.module}.{name}"
                for full, function, is_inherited in _functions(symbols, found, path, ()):
                    is_alias = not full.endswith(f".{function.name}")
                    rank = _is_special(full), is_inherited, full.count("."), is_alias, full
                    names[function] = min(rank, names.get(function, rank))
    return {function: rank[-1] for function, rank in names.items()}


def uncalled(
    public: Mapping[MeasuredScope, str], calls: UncalledGraph, *, with_special: bool
) -> list[Uncalled]:
    """Return the public functions that never ran, those that reach the most code first.

    `with_special` includes constructors and operators, for which properties can be written.
    """
    listed = [
        _described(function, name, calls)
        for function, name in public.items()
        if is_missed(function) and (with_special or not _is_special(name))
    ]
    return sorted(listed, key=lambda it: (-it.reachable, -it.statements, it.name, it.path, it.line))


def _is_special(name: str) -> bool:
    return name.endswith("__") and not name.endswith(".__call__")


def _is_public(module: MeasuredScope, packages: Sequence[str]) -> bool:
    """Return whether a module is public. One that the subject names is, whatever its name."""
    name = module.source.module
    parts = name.removeprefix(package_of(name, packages)).split(".")
    is_private = any(part.startswith("_") for part in parts)
    return not is_private and not is_test(name, module.source.coverage.path)


def _exports(module: MeasuredScope, symbols: SymbolTable) -> list[str]:
    """Return the public names of a module. Only a package re-exports its plain imports."""
    prefix = module.source.module
    if module.exported is not None:
        listed = [*module.exported, *_included(module, symbols)]
        # A package that lists only its submodules does so for `import *`, not to hide functions.
        if not listed or not all(symbols.module(f"{prefix}.{it}", module) for it in listed):
            return listed
    names = [
        name
        for name, bound in module.names.items()
        if module.is_package or any(not isinstance(it, Imported) or it.is_exported for it in bound)
    ]
    names += symbols.starred_names(module)
    return [name for name in names if not name.startswith("_")]


def _included(module: MeasuredScope, symbols: SymbolTable) -> Iterator[str]:
    """Yield the names that `__all__` takes from other modules, as in `__all__ += core.__all__`."""
    for node in module.export_nodes:
        if isinstance(node, ast.Attribute) and node.attr == "__all__":
            for other in symbols.definitions(node.value, module):
                yield from other.exported or ()


def _definitions(symbols: SymbolTable, scope: MeasuredScope, name: str) -> list[MeasuredScope]:
    """Return the definitions of a name, but not the entries of a table with that name."""
    return [it for it in symbols.member(scope, name) if isinstance(it, MeasuredScope)]


def _functions(
    symbols: SymbolTable, scope: MeasuredScope, name: str, outer: tuple[MeasuredScope, ...]
) -> Iterator[tuple[str, MeasuredScope, bool]]:
    """Yield a function, or a class's public methods, with their names and whether inherited."""
    if scope.is_function:
        yield name, scope, bool(outer) and scope.parent is not outer[-1]
    elif scope.is_class and scope not in outer:
        for member in symbols.member_names(scope):
            if member.endswith("__") or not member.startswith("_"):
                for found in _definitions(symbols, scope, member):
                    yield from _functions(symbols, found, f"{name}.{member}", (*outer, scope))


def is_missed(function: MeasuredScope) -> bool:
    """Return whether a function exists at run time, has code of its own, and never ran."""
    node, coverage = function.node, function.source.coverage
    if not isinstance(node, Function) or function.was_called or not function.size:
        return False
    if function.decorators & _DECLARATIONS or node.lineno in coverage.excluded:
        return False
    # A definition that the import skipped is for another platform or version of Python.
    body = function.source.tree.body
    was_imported = any(it.lineno in coverage.executed for it in body)
    is_skipped = was_imported and node.lineno in coverage.missing
    return not is_skipped and not all(map(_is_placeholder, node.body))


def _is_placeholder(statement: ast.stmt) -> bool:
    match statement:
        case ast.Pass() | ast.Expr(value=ast.Constant()):
            return True
        case ast.Raise(exc=ast.Name(id=name) | ast.Call(func=ast.Name(id=name))):
            return name == "NotImplementedError"
    return False


def _described(function: MeasuredScope, name: str, calls: UncalledGraph) -> Uncalled:
    path = function.source.coverage.path
    line = getattr(function.node, "lineno", 1)
    reachable = sum(it.size for it in calls.reachable([function]))
    return Uncalled(name, short_path(path), path, line, function.size, reachable)
