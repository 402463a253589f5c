"""Resolves names through imports, aliases and base classes, from source code alone.

Nothing is imported, so this also works for another environment and for modules that never ran.
"""

from __future__ import annotations

import abc
import ast
import dataclasses
from collections.abc import Iterator
from typing import Final, Generic, TypeVar, cast

from fuzzfarm.targets.support.source.graphs import reachable
from fuzzfarm.targets.support.source.imports import Imported
from fuzzfarm.targets.support.source.scopes import Scope

MAX_ALIASES: Final = 40
"""The number of imports and assignments through which a name is followed."""
S = TypeVar("S", bound=Scope)


@dataclasses.dataclass(frozen=True, slots=True)
class Value(Generic[S]):
    """An assigned expression that names no definition, such as a call or a table."""

    node: ast.expr
    scope: S


class Symbols(abc.ABC, Generic[S]):
    """The meanings of the names in some modules.

    A name has one meaning for each statement that binds it, in the order of the source code.
    A string is the dotted name of something that is imported from a module without source.
    """

    def __init__(self) -> None:
        self._members: dict[tuple[S, str], list[S | Value[S] | str]] = {}
        self._lineages: dict[S, list[S]] = {}
        self._providers: dict[S, dict[str, list[S]]] = {}
        self._depth = 0

    @abc.abstractmethod
    def module(self, name: str, near: S) -> S | None:
        """Return the module that an import of this dotted name finds from the scope `near`."""

    def resolve(self, node: ast.expr, scope: S) -> list[S | Value[S] | str]:
        """Return the meanings of a name or a dotted name in the code of a scope."""
        if isinstance(node, ast.Name):
            return self.member(scope.binder(node.id), node.id)
        found: list[S | Value[S] | str] = []
        if isinstance(node, ast.Attribute):
            for owner in self.resolve(node.value, scope):
                if isinstance(owner, str):
                    found.append(f"{owner}.{node.attr}")
                elif not isinstance(owner, Value) and not owner.is_function:
                    found += self.member(owner, node.attr)
        return found

    def member(self, scope: S, name: str) -> list[S | Value[S] | str]:
        """Return the meanings of a name in a scope, its base classes or its star imports."""
        if (scope, name) not in self._members and self._depth < MAX_ALIASES:
            self._members[scope, name] = []  # ends circular imports and assignments
            self._depth += 1
            self._members[scope, name] = list(dict.fromkeys(self._search(scope, name)))
            self._depth -= 1
        return self._members.get((scope, name), [])

    def lineage(self, scope: S) -> list[S]:
        """Return a scope, followed by its known base classes if it is a class."""
        parent = cast("S | None", scope.parent)  # mypy does not bind `Self` to a type variable
        if not isinstance(scope.node, ast.ClassDef) or parent is None:
            return [scope]
        if scope not in self._lineages:
            self._lineages[scope] = [scope]  # `class A(A)` refers to itself
            found = [scope]
            for base in scope.node.bases:
                plain = base.value if isinstance(base, ast.Subscript) else base
                for one in self.resolve(plain, parent):
                    if not isinstance(one, str | Value) and one.is_class:
                        found += [it for it in self.lineage(one) if it is not scope]
            # A shared base comes after all of its subclasses, as in Python's own order.
            self._lineages[scope] = list(dict.fromkeys(reversed(found)))[::-1]
        return self._lineages[scope]

    def member_names(self, scope: S) -> list[str]:
        """Return the names that a class binds or inherits, those of its bases first."""
        return list({name: None for it in reversed(self.lineage(scope)) for name in it.names})

    def starred_names(self, module: S) -> Iterator[str]:
        """Yield the names that a module gets through star imports, even indirect ones."""
        for other in reachable(self._stars(module), self._passed_on, [module]):
            yield from other.names if other.exported is None else other.exported

    def _stars(self, module: S) -> list[S]:
        return [it for name in module.stars if (it := self.module(name, module))]

    def _passed_on(self, module: S) -> list[S]:
        # `__all__` may be composed of those of other modules, and then lists only its own part.
        is_composed = any(isinstance(it, ast.Attribute) for it in module.export_nodes)
        return self._stars(module) if is_composed or not module.exported else []

    def _providing(self, module: S, name: str) -> list[S]:
        """Return those modules of a module's star imports that may provide a name."""
        if module not in self._providers:
            index = self._providers[module] = {}
            for star in self._stars(module):
                for bound in {it for one in reachable([star], self._stars) for it in one.names}:
                    index.setdefault(bound, []).append(star)
        return self._providers[module].get(name, [])

    def _search(self, scope: S, name: str) -> list[S | Value[S] | str]:
        for owner in self.lineage(scope):
            if name in owner.names:
                return [it for bound in owner.names[name] for it in self._follow(bound, owner)]
        if scope.parent is not None:
            return []
        found = [it for star in self._providing(scope, name) for it in self.member(star, name)]
        return found or self._submodule(f"{scope.module_name}.{name}", scope)

    def _follow(self, bound: S | Imported | ast.expr, scope: S) -> list[S | Value[S] | str]:
        if isinstance(bound, ast.expr):
            # A local variable may hold something else at each use.
            return ([] if scope.is_function else self.resolve(bound, scope)) or [
                Value(bound, scope)
            ]
        if not isinstance(bound, Imported):
            return [bound]
        around = self.module(bound.dotted.rpartition(".")[0], scope)
        found = self.member(around, bound.name) if around and bound.name else []
        # In a package, `from . import name` names a submodule and not the import itself.
        found = found or self._submodule(bound.dotted, scope)
        return found or ([] if around and around.names else [bound.dotted])

    def _submodule(self, name: str, near: S) -> list[S | Value[S] | str]:
        return [module] if (module := self.module(name, near)) else []
