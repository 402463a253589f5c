"""The scopes of the measured files with their coverage, and the definitions of their names."""

from __future__ import annotations

import ast
import collections
import dataclasses
import functools
import os
import pathlib
from collections.abc import Iterable

from fuzzfarm.harness.measurement.blockers import flow
from fuzzfarm.harness.measurement.blockers.source import CoveredModule
from fuzzfarm.targets.support.source.graphs import reachable
from fuzzfarm.targets.support.source.scopes import Function, Scope
from fuzzfarm.targets.support.source.symbols import Symbols, Value


@dataclasses.dataclass(frozen=True, eq=False)
class MeasuredScope(Scope):
    """A module, a class or a function, and which of its statements ran."""

    source: CoveredModule

    @functools.cached_property
    def was_called(self) -> bool:
        """Whether this is a function that has run."""
        return isinstance(self.node, Function) and self.source.was_called(self.node)

    @functools.cached_property
    def steps(self) -> list[flow.FlowStep]:
        """The control-flow graph of a function."""
        try:
            return flow.steps_of(self.node, self.source) if isinstance(self.node, Function) else []
        except RecursionError:  # generated code may have a chain of hundreds of `elif`
            return []

    @functools.cached_property
    def size(self) -> int:
        """The number of a function's own statements that never ran."""
        return sum(step.size for step in self.steps)


class SymbolTable(Symbols[MeasuredScope]):
    """All scopes of the measured files."""

    def __init__(self, sources: Iterable[CoveredModule]) -> None:
        super().__init__()
        self.modules = [
            MeasuredScope(it.module, pathlib.Path(it.coverage.path), it.tree, None, it)
            for it in sources
        ]
        self.scopes = [it for module in self.modules for it in module.walk()]
        self._by_name = collections.defaultdict[str, list[MeasuredScope]](list)
        for module in reversed(self.modules):
            self._by_name[module.module_name].append(module)

    def module(self, name: str, near: MeasuredScope) -> MeasuredScope | None:
        """Return the module with this name, if any. Of two releases, choose the one of `near`."""
        found = self._by_name.get(name, ())
        return max(
            found, key=lambda it: len(os.path.commonpath((near.file, it.file))), default=None
        )

    def definitions(self, node: ast.expr, scope: MeasuredScope) -> list[MeasuredScope]:
        """Return the definitions that a name, a dotted name or a table of functions stands for."""
        return self._with_entries(self._meanings(node, scope))

    def attributes(self, scope: MeasuredScope, name: str) -> list[MeasuredScope]:
        """Return the definitions that an attribute of a class or a module stands for."""
        return self._with_entries(self.member(scope, name))

    def _meanings(
        self, node: ast.expr, scope: MeasuredScope
    ) -> list[MeasuredScope | Value[MeasuredScope] | str]:
        return [Value(node, scope)] if _items(node) else self.resolve(node, scope)

    def _with_entries(
        self, meanings: list[MeasuredScope | Value[MeasuredScope] | str]
    ) -> list[MeasuredScope]:
        """Return the definitions among meanings, and the functions in the tables among them."""

        def entries(table: object) -> list[MeasuredScope | Value[MeasuredScope] | str]:
            if not isinstance(table, Value):
                return []
            return [it for item in _items(table.node) for it in self._meanings(item, table.scope)]

        # Local tables are left out, because the statement that fills one refers to its entries.
        shared = [it for it in meanings if not (isinstance(it, Value) and it.scope.is_function)]
        found = (it for it in reachable(shared, entries) if isinstance(it, MeasuredScope))
        return [it for it in found if it.is_function or it in meanings]


def _items(node: ast.expr) -> list[ast.expr]:
    match node:
        case ast.Dict(values=items) | ast.List(elts=items) | ast.Tuple(elts=items):
            return items
    return []
