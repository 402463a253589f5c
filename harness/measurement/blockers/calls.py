"""Estimates which of the functions that were never called a statement can reach.

The type of an object is usually unknown, so its methods are found by their names.
"""

from __future__ import annotations

import ast
import collections
import io
import re
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from fuzzfarm.harness.measurement.blockers.flow import FlowStep
from fuzzfarm.harness.measurement.blockers.symbols import MeasuredScope, SymbolTable
from fuzzfarm.targets.support.source.graphs import reachable
from fuzzfarm.targets.support.source.scopes import Function

_CONSTRUCTORS: Final = ("__new__", "__init__", "__post_init__", "__call__", "__enter__", "__exit__")
"""The methods that run without being named when a new object is used."""
_BUILT_IN: Final = frozenset(
    name
    for kind in (str, bytes, int, list, dict, set, io.BytesIO, re.Pattern, re.Match)
    for name in dir(kind)
)
"""Method names that more likely belong to a built-in object than to a class of the subject."""
_PREFIX: Final = re.compile(r"(_*[A-Za-z]\w*_)(\{\w*\}|%s)?")
"""The start of computed method names, as in `"visit_" + kind`."""


class UncalledGraph:
    """The static call graph among the functions that were never called."""

    def __init__(self, symbols: SymbolTable) -> None:
        self._symbols = symbols
        self._callees: dict[MeasuredScope, set[MeasuredScope]] = {}
        self._methods = collections.defaultdict[str, list[MeasuredScope]](list)
        self._heirs = collections.defaultdict[MeasuredScope, list[MeasuredScope]](list)
        """Each class and its subclasses."""
        self._used_classes: set[MeasuredScope] = set()
        self._used_names: set[str] = set()
        """The attributes that the functions which ran may use on any object."""
        for scope in symbols.scopes:
            if scope.is_class:
                for base in symbols.lineage(scope):
                    self._heirs[base].append(scope)
            elif isinstance(scope.node, Function) and scope.parent and scope.parent.is_class:
                self._methods[scope.node.name].append(scope)
                if scope.was_called:
                    self._used_classes.update(symbols.lineage(scope.parent))
            if scope.was_called:
                attributes = (it for it in ast.walk(scope.node) if isinstance(it, ast.Attribute))
                self._used_names.update(it.attr for it in attributes if not _is_self(it.value))
                nodes = (it for step in scope.steps if step.ran for it in step.expressions)
                for callee in (it for node in nodes for it in _callees(node)):
                    self._used_classes.update(symbols.definitions(callee, scope))

    def named_by(self, steps: Iterable[FlowStep], scope: MeasuredScope) -> set[MeasuredScope]:
        """Return the functions that were never called and that steps of `scope` refer to."""
        nodes = (node for step in steps if not step.is_excluded for node in step.expressions)
        found = (it for node in nodes for it in self._references(node, scope))
        return {it for it in found if it.is_function and not it.was_called}

    def reachable(
        self, starts: Iterable[MeasuredScope], taken: Collection[MeasuredScope] = ()
    ) -> set[MeasuredScope]:
        """Return the functions `starts` and all that they reach, except for those in `taken`."""
        return set(reachable(starts, self._called_by, taken))

    def _called_by(self, function: MeasuredScope) -> set[MeasuredScope]:
        if function not in self._callees:
            self._callees[function] = self.named_by(function.steps, function)
        return self._callees[function]

    def _references(self, root: ast.AST, scope: MeasuredScope) -> Iterator[MeasuredScope]:
        if isinstance(root, Function | ast.ClassDef):
            if root.decorator_list:  # a decorator may register the function, as for a route
                yield scope.children[root]
            return
        callees = _callees(root)
        for node in ast.walk(root):
            match node:
                case ast.Name(ctx=ast.Load()):
                    yield from self._symbols.definitions(node, scope)
                case ast.Attribute(ctx=ast.Load()):
                    yield from self._attribute(node, scope, is_called=node in callees)
                case ast.Call(func=callee):
                    for made in self._symbols.definitions(callee, scope):
                        yield from self._constructed(made) if made.is_class else ()
                case ast.Constant(value=str(text)) if prefix := _PREFIX.fullmatch(text):
                    yield from self._dispatched(prefix[1], scope)

    def _attribute(
        self, node: ast.Attribute, scope: MeasuredScope, *, is_called: bool
    ) -> list[MeasuredScope]:
        symbols, owner = self._symbols, scope.owner
        match node.value:
            case ast.Name(id="self" | "cls") if owner is not None:
                heirs = (it for it in self._heirs[owner] if it is owner or it in self._used_classes)
                return [found for it in heirs for found in symbols.attributes(it, node.attr)]
            case ast.Call(func=ast.Name(id="super")) if owner is not None:
                bases = symbols.lineage(owner)[1:]
                return next(filter(None, (symbols.attributes(it, node.attr) for it in bases)), [])
            case ast.Call(func=callee):
                if made := [it for it in symbols.definitions(callee, scope) if it.is_class]:
                    return [found for it in made for found in symbols.attributes(it, node.attr)]
        if symbols.definitions(node.value, scope):
            return symbols.definitions(node, scope)
        methods = [] if node.attr in _BUILT_IN else self._methods.get(node.attr, [])
        if any(it.was_called for it in methods):  # the object probably has that method
            return []
        likely = (it for it in methods if len(methods) == 1 or it.parent in self._used_classes)
        return [it for it in likely if is_called != _is_property(it)]

    def _constructed(self, made: MeasuredScope) -> Iterator[MeasuredScope]:
        """Yield the methods that may run once an object of a class exists."""
        names = set(_CONSTRUCTORS)
        if made not in self._used_classes:
            # The object may be a plug-in, such as a filter, whose methods other code calls.
            own = set(self._symbols.member_names(made))
            names |= (own & self._used_names) - _BUILT_IN
        for name in names:
            yield from self._symbols.attributes(made, name)

    def _dispatched(self, prefix: str, scope: MeasuredScope) -> Iterator[MeasuredScope]:
        """Yield the methods that a function with `getattr` may select by this prefix."""
        names = (it.id for it in ast.walk(scope.node) if isinstance(it, ast.Name))
        if scope.owner is not None and "getattr" in names:
            for owner in self._symbols.lineage(scope.owner):
                for name in owner.names:
                    yield from (
                        self._symbols.attributes(owner, name) if name.startswith(prefix) else ()
                    )


def _callees(root: ast.AST) -> set[ast.expr]:
    return {it.func for it in ast.walk(root) if isinstance(it, ast.Call)}


def _is_property(method: MeasuredScope) -> bool:
    return any(name.endswith("property") for name in method.decorators)


def _is_self(node: ast.expr) -> bool:
    return isinstance(node, ast.Name) and node.id in ("self", "cls")
