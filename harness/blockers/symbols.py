"""The modules, classes and functions of the subject, and the resolution of names among them.

Nothing is imported, so this also works for another environment and for modules that never ran.
"""

from __future__ import annotations

import ast
import collections
import dataclasses
import functools
import os
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.blockers import flow
from fuzzfarm.harness.blockers.source import Definition, Source
from fuzzfarm.targets.support.source.imports import Imported, bound_by

MAX_ALIASES: Final = 12
"""The number of imports and assignments through which a name is followed. They may form cycles."""


@dataclasses.dataclass(eq=False)
class Scope:
    """A module, a class or a function, and the names that it binds."""

    source: Source
    node: ast.Module | ast.ClassDef | Definition
    parent: Scope | None
    names: dict[str, list[Scope | Imported | ast.expr]] = dataclasses.field(default_factory=dict)
    stars: list[str] = dataclasses.field(default_factory=list)
    """The modules of `from MODULE import *`."""

    @property
    def is_class(self) -> bool:
        """Whether this is a class."""
        return isinstance(self.node, ast.ClassDef)

    @property
    def is_function(self) -> bool:
        """Whether this is a function or a method."""
        return isinstance(self.node, Definition)

    @property
    def name(self) -> str:
        """The qualified name within the module."""
        if self.parent is None or isinstance(self.node, ast.Module):
            return ""
        return f"{self.parent.name}.{self.node.name}".removeprefix(".")

    @property
    def owner(self) -> Scope | None:
        """The innermost class that contains this scope."""
        return self.parent and (self.parent if self.parent.is_class else self.parent.owner)

    @property
    def decorators(self) -> set[str]:
        """The last part of the name of each decorator."""
        nodes = () if isinstance(self.node, ast.Module) else self.node.decorator_list
        return {ast.unparse(it).rpartition(".")[2] for it in nodes}

    @functools.cached_property
    def was_called(self) -> bool:
        """Whether this is a function that has run."""
        return isinstance(self.node, Definition) and self.source.was_called(self.node)

    @functools.cached_property
    def steps(self) -> list[flow.Step]:
        """The control-flow graph of a function."""
        try:
            return (
                flow.steps_of(self.node, self.source) if isinstance(self.node, Definition) else []
            )
        except RecursionError:  # generated code may have a chain of hundreds of `elif`
            return []

    @functools.cached_property
    def size(self) -> int:
        """The number of a function's own statements that never ran."""
        return sum(step.size for step in self.steps)

    @functools.cached_property
    def exported(self) -> list[str] | None:
        """The names in a module's `__all__`, or None if it has none or computes it."""
        values = [it for it in self.names.get("__all__", ()) if isinstance(it, ast.expr)]
        parts = [part for value in values for part in ast.walk(value)]
        if not values or any(isinstance(it, ast.comprehension) for it in parts):
            return None
        return [it.value for it in parts if isinstance(it, ast.Constant) and type(it.value) is str]


class Symbols:
    """All scopes of the measured files."""

    def __init__(self, sources: Iterable[Source]) -> None:
        self.scopes: dict[ast.AST, Scope] = {}
        self.modules = [self._scope(source, source.tree, None) for source in sources]
        self._by_name = collections.defaultdict[str, list[Scope]](list)
        for module in self.modules:
            self._by_name[module.source.module].append(module)
        self._lineages: dict[Scope, list[Scope]] = {}

    def module(self, name: str, near: Scope) -> list[Scope]:
        """Return the module with this name, if any. Of two releases, choose the one of `near`."""
        path = near.source.coverage.path
        return sorted(
            self._by_name.get(name, ()),
            key=lambda it: len(os.path.commonpath((path, it.source.coverage.path))),
        )[-1:]

    def resolve(self, node: ast.expr, scope: Scope, depth: int = 0) -> list[Scope]:
        """Return the definitions that a name, a dotted name or a table of functions stands for."""
        match node:
            case ast.Name(id=name):
                outer: Scope | None = scope
                while outer is not None:
                    is_visible = outer is scope or not outer.is_class
                    if is_visible and (name in outer.names or outer.parent is None):
                        return self.member(outer, name, depth)
                    outer = outer.parent
            case ast.Attribute(value=value, attr=name):
                owners = [it for it in self.resolve(value, scope, depth) if not it.is_function]
                return [found for it in owners for found in self.member(it, name, depth)]
            case ast.Dict(values=items) | ast.List(elts=items) | ast.Tuple(elts=items):
                found = (it for item in items for it in self.resolve(item, scope, depth))
                return [it for it in found if it.is_function]
        return []

    def member(self, scope: Scope, name: str, depth: int = 0) -> list[Scope]:
        """Return the definitions of a name in a scope, its base classes or its star imports."""
        if depth > MAX_ALIASES:
            return []
        for owner in self.lineage(scope):
            if name in owner.names:
                bound = (self._follow(it, owner, name, depth + 1) for it in owner.names[name])
                return list(dict.fromkeys(it for found in bound for it in found))
        if scope.parent is not None:
            return []
        for module in self.starred(scope):
            if name in module.names:
                return self.member(module, name, depth + 1)
        return self.module(f"{scope.source.module}.{name}", scope)

    def starred(self, module: Scope) -> list[Scope]:
        """Return the modules whose names a module gets through star imports, even indirect ones."""
        found = [module]
        for one in found:
            found += [it for name in one.stars for it in self.module(name, one) if it not in found]
        return found[1:]

    def lineage(self, scope: Scope) -> list[Scope]:
        """Return a scope, followed by its measured base classes if it is a class."""
        if not isinstance(scope.node, ast.ClassDef) or scope.parent is None:
            return [scope]
        if scope not in self._lineages:
            self._lineages[scope] = [scope]  # `class A(A)` refers to itself
            found = [scope]
            for base in scope.node.bases:
                plain = base.value if isinstance(base, ast.Subscript) else base
                classes = [it for it in self.resolve(plain, scope.parent) if it.is_class]
                found += [it for one in classes for it in self.lineage(one) if it is not scope]
            # A shared base comes after all of its subclasses, as in Python's own order.
            self._lineages[scope] = list(dict.fromkeys(reversed(found)))[::-1]
        return self._lineages[scope]

    def _follow(
        self, bound: Scope | Imported | ast.expr, scope: Scope, name: str, depth: int
    ) -> list[Scope]:
        if isinstance(bound, Scope):
            return [bound]
        if isinstance(bound, ast.expr):
            is_itself = any(isinstance(it, ast.Name) and it.id == name for it in ast.walk(bound))
            return [] if is_itself else self.resolve(bound, scope, depth)
        modules = self.module(bound.module, scope)
        if not bound.name:
            return modules
        # In a package, `from . import name` names a submodule and not the import itself.
        others = [it for it in modules if it is not scope]
        found = [it for module in others for it in self.member(module, bound.name, depth)]
        return found or self.module(f"{bound.module}.{bound.name}", scope)

    def _scope(
        self, source: Source, node: ast.Module | ast.ClassDef | Definition, parent: Scope | None
    ) -> Scope:
        scope = self.scopes[node] = Scope(source, node, parent)
        if isinstance(node, Definition):
            scope.names |= {it.arg: [] for it in ast.walk(node.args) if isinstance(it, ast.arg)}
        for part in _own_nodes(node.body):
            if isinstance(part, ast.ClassDef | Definition):
                scope.names.setdefault(part.name, []).append(self._scope(source, part, scope))
            elif isinstance(part, ast.Import | ast.ImportFrom):
                _bind_import(scope, part)
            elif not scope.is_function:
                for name, value in _assigned(part):
                    scope.names.setdefault(name, []).append(value)
            elif isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store):
                scope.names.setdefault(part.id, [])
        return scope


def _own_nodes(body: Sequence[ast.AST]) -> Iterator[ast.AST]:
    """Yield the nodes of a body in order, without the contents of its functions and classes."""
    waiting = list(reversed(body))
    while waiting:
        yield (node := waiting.pop())
        if not isinstance(node, ast.ClassDef | Definition):
            waiting += reversed(list(ast.iter_child_nodes(node)))


def _assigned(node: ast.AST) -> Iterator[tuple[str, ast.expr]]:
    """Yield the names that a statement assigns or extends, each with the value."""
    match node:
        case ast.Assign(targets=targets, value=value):
            yield from ((it.id, value) for it in targets if isinstance(it, ast.Name))
        case (
            ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value)
            | ast.AugAssign(target=ast.Name(id=name), value=value)
            | ast.Call(ast.Attribute(ast.Name(id="__all__" as name), "append" | "extend"), [value])
        ):
            yield name, value


def _bind_import(scope: Scope, node: ast.Import | ast.ImportFrom) -> None:
    for name, imported in bound_by(node, scope.source.module, is_package=scope.source.is_package):
        if name == "*":
            scope.stars.append(imported.module)
        else:
            scope.names.setdefault(name, []).append(imported)
