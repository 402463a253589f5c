"""The modules, classes and functions in a syntax tree, and the names that each of them binds."""

from __future__ import annotations

import ast
import dataclasses
import functools
import pathlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Self

from fuzzfarm.targets.support.source import trees
from fuzzfarm.targets.support.source.imports import Imported, bound_by

Function = ast.FunctionDef | ast.AsyncFunctionDef
_BLOCKS: Final = (ast.stmt, ast.ExceptHandler, ast.match_case)


@dataclasses.dataclass(frozen=True, eq=False)
class Scope:
    """A module, a class or a function. Its body is read when a name is first needed."""

    module_name: str
    file: pathlib.Path
    node: ast.Module | ast.ClassDef | Function
    parent: Self | None

    @property
    def is_class(self) -> bool:
        """Whether this is a class."""
        return isinstance(self.node, ast.ClassDef)

    @functools.cached_property
    def is_function(self) -> bool:
        """Whether this is a function or a method."""
        return isinstance(self.node, Function)

    @property
    def is_method(self) -> bool:
        """Whether this is a function directly in a class."""
        return self.is_function and self.parent is not None and self.parent.is_class

    @property
    def is_static(self) -> bool:
        """Whether this is a method that can be called without an instance."""
        return not self.decorators.isdisjoint(("staticmethod", "classmethod"))

    @functools.cached_property
    def is_package(self) -> bool:
        """Whether the file is the `__init__` of a package."""
        return self.file.stem == "__init__"

    @property
    def name(self) -> str:
        """The qualified name within the module."""
        if self.parent is None or isinstance(self.node, ast.Module):
            return ""
        return f"{self.parent.name}.{self.node.name}".removeprefix(".")

    @property
    def module(self) -> Self:
        """The outermost scope."""
        return self.parent.module if self.parent else self

    @property
    def owner(self) -> Self | None:
        """The innermost class that contains this scope."""
        return self.parent and (self.parent if self.parent.is_class else self.parent.owner)

    @functools.cached_property
    def decorators(self) -> set[str]:
        """The last part of the name of each decorator."""
        nodes = () if isinstance(self.node, ast.Module) else self.node.decorator_list
        return {trees.last_name(it.func if isinstance(it, ast.Call) else it) for it in nodes}

    @functools.cached_property
    def code(self) -> dict[ast.AST, Self]:
        """The nodes of the body that can contain a name, each with the scope of its names.

        The statements are in order, and the nodes of each are breadth first.
        """
        scopes: dict[ast.AST, Self] = {}
        for statement in self.node.body:
            scopes[statement] = self
            waiting: list[ast.AST] = [statement]
            for node in waiting:
                if not isinstance(node, ast.Name):
                    inner = scopes[node].children.get(node, scopes[node])
                    for child in trees.children(node):
                        scopes[child] = inner
                        waiting.append(child)
        return scopes

    @functools.cached_property
    def bindings(self) -> list[tuple[str, Self | Imported | ast.expr]]:
        """The definitions, imports and assignments in order. A star import has the name `*`."""
        found: list[tuple[str, Self | Imported | ast.expr]] = []
        for node in statements(self.node.body):
            if isinstance(node, ast.ClassDef | Function):
                found.append((node.name, dataclasses.replace(self, node=node, parent=self)))
            elif isinstance(node, ast.Import | ast.ImportFrom):
                found += bound_by(node, self.module_name, is_package=self.is_package)
            else:
                found += _assigned(node)
        return found

    @functools.cached_property
    def names(self) -> dict[str, list[Self | Imported | ast.expr]]:
        """The bindings of each name. A parameter or a loop variable of a function has none."""
        names: dict[str, list[Self | Imported | ast.expr]] = {}
        if isinstance(self.node, Function):
            names = {it.arg: [] for it in trees.all_parameters(self.node.args)}
            for node, scope in self.code.items():
                if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store) and scope is self:
                    names[node.id] = []
        for name, bound in self.bindings:
            if name != "*":
                names.setdefault(name, []).append(bound)
        return names

    @functools.cached_property
    def stars(self) -> list[str]:
        """The modules of `from MODULE import *`."""
        return [it.module for name, it in self.bindings if name == "*" and isinstance(it, Imported)]

    @functools.cached_property
    def children(self) -> dict[ast.AST, Self]:
        """The classes and functions that are defined directly in this scope, by their nodes."""
        return {it.node: it for _, it in self.bindings if isinstance(it, Scope)}

    @functools.cached_property
    def export_nodes(self) -> list[ast.AST]:
        """All nodes of the expressions that make up a module's `__all__`."""
        values = (it for it in self.names.get("__all__", ()) if isinstance(it, ast.expr))
        return [node for value in values for node in ast.walk(value)]

    @functools.cached_property
    def exported(self) -> list[str] | None:
        """The names in a module's `__all__`, or None if it has none or computes it."""
        parts = self.export_nodes
        if not parts or any(isinstance(it, ast.comprehension) for it in parts):
            return None
        texts = (it.value for it in parts if isinstance(it, ast.Constant))
        return [name for text in texts if isinstance(text, str) for name in text.split()]

    def binder(self, name: str) -> Self:
        """Return the scope in which Python looks for a name that this scope's code uses."""
        scope = self
        while scope.parent and not (name in scope.names and (scope is self or scope.is_function)):
            scope = scope.parent
        return scope

    def walk(self) -> Iterator[Self]:
        """Yield this scope and all scopes in it."""
        yield self
        for child in self.children.values():
            yield from child.walk()


def statements(body: Sequence[ast.AST]) -> Iterator[ast.AST]:
    """Yield the statements of a block in order, without those in its functions and classes."""
    waiting = list(reversed(body))
    while waiting:
        yield (node := waiting.pop())
        if isinstance(node, ast.Match):
            waiting += reversed(node.cases)
        elif hasattr(node, "body") and not isinstance(node, ast.ClassDef | Function):
            waiting += reversed(
                [it for it in ast.iter_child_nodes(node) if isinstance(it, _BLOCKS)]
            )


def _assigned(node: ast.AST) -> Iterable[tuple[str, ast.expr]]:
    """Return the names that a statement assigns or extends, each with the value."""
    match node:
        case ast.Assign(targets=targets, value=value):
            return [(it.id, value) for it in targets if isinstance(it, ast.Name)]
        case (
            ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value)
            | ast.AugAssign(target=ast.Name(id=name), value=value)
            | ast.Expr(
                ast.Call(ast.Attribute(ast.Name("__all__" as name), "append" | "extend"), [value])
            )
        ):
            return [(name, value)]
    if isinstance(alias := getattr(node, "name", None), ast.Name):  # `type`, since Python 3.12
        return [(alias.id, vars(node)["value"])]
    return ()
