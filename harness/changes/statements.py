"""Divides a module into statements, without its comments, docstrings, layout and type hints."""

from __future__ import annotations

import ast
import copy
import dataclasses
import functools
import warnings
from collections.abc import Iterator, Sequence
from typing import Any, Final

_BLOCKS: Final = ("body", "handlers", "orelse", "finalbody", "cases")
_FUNCTIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef)
_IMPORTS: Final = (ast.Import, ast.ImportFrom)


@dataclasses.dataclass(frozen=True)
class Statement:
    """A simple statement, or the header of a compound one."""

    node: Any
    scope: str
    """The qualified name of the innermost function or class, including that of a header."""
    block: str
    """The depth and the kind of the enclosing block, which distinguish moved statements."""
    line: int
    runs: bool
    """Whether it executes in a call, and not while its module is imported."""

    @functools.cached_property
    def text(self) -> str:
        """The code in a normal form."""
        return f"{self.block} {ast.unparse(self.node).strip()}"

    @functools.cached_property
    def parts(self) -> list[Any]:
        """All nodes of the statement."""
        return [*ast.walk(self.node)]

    @property
    def end(self) -> int:
        """The last line."""
        if not any(hasattr(self.node, field) for field in _BLOCKS):
            return int(self.node.end_lineno or self.line)
        # A compound statement itself ends with its last block.
        ends = (getattr(part, "end_lineno", None) or 0 for part in self.parts[1:])
        return max((self.line, *ends))

    @property
    def is_definition(self) -> bool:
        """Whether it is the header of a function or a class."""
        return isinstance(self.node, (*_FUNCTIONS, ast.ClassDef))

    @property
    def is_import(self) -> bool:
        """Whether it imports one name."""
        return isinstance(self.node, _IMPORTS)

    @functools.cached_property
    def uses(self) -> set[str]:
        """The names and attributes that it mentions."""
        fields = {ast.Name: "id", ast.Attribute: "attr", ast.alias: "name"}
        return {getattr(it, fields[type(it)]) for it in self.parts if type(it) in fields}

    def has_attribute(self, name: str) -> bool:
        """Return whether it mentions a name after a dot."""
        return any(type(it) is ast.Attribute and it.attr == name for it in self.parts)

    @property
    def defines(self) -> set[str]:
        """The names whose values it sets or changes."""
        node = self.node
        if self.is_definition:
            return {node.name}
        if self.is_import:
            return {(node.names[0].asname or node.names[0].name).partition(".")[0]}
        targets = getattr(node, "targets", [getattr(node, "target", None)])
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
            targets = [getattr(node.value.func, "value", None)]  # as in `TABLE.update(...)`
        return {name for it in targets for name in _assigned(it)}

    @functools.cached_property
    def constants(self) -> set[Any]:
        """The texts, bytes and numbers in it."""
        found = (it.value for it in self.parts if type(it) is ast.Constant)
        return {it for it in found if type(it) in (str, bytes, int, float)}


def statements_of(source: bytes) -> list[Statement]:
    """Return the statements of a module, or none if it does not compile."""
    try:
        with warnings.catch_warnings(action="ignore"):
            return [*_of_block(ast.parse(source).body, "", "0", runs=False)]
    except (SyntaxError, ValueError, RecursionError):
        return []


def _assigned(target: Any) -> Iterator[str]:
    if isinstance(target, ast.Name | ast.Attribute):
        yield target.id if isinstance(target, ast.Name) else target.attr
    elif isinstance(target, ast.Subscript | ast.Starred):
        yield from _assigned(target.value)
    for item in getattr(target, "elts", ()):
        yield from _assigned(item)


def _of_block(nodes: Sequence[Any], scope: str, block: str, *, runs: bool) -> Iterator[Statement]:
    for node in (it for it in nodes if not _is_inert(it, is_field=bool(scope) and not runs)):
        is_definition = isinstance(node, (*_FUNCTIONS, ast.ClassDef))
        inner = f"{scope}.{node.name}".lstrip(".") if is_definition else scope
        line = getattr(node, "pattern", node).lineno
        is_silent = is_definition or isinstance(node, ast.Global | ast.Nonlocal)
        for header in _headers(node, is_field=bool(scope) and not runs):
            yield Statement(header, inner, block, line, runs and not is_silent)
        for field in _BLOCKS:
            below = getattr(node, field, ())
            is_elif = field == "orelse" and [*map(type, below)] == [ast.If]
            depth = 0 if is_definition else int(block.partition(" ")[0]) + (not is_elif)
            is_called = runs or isinstance(node, _FUNCTIONS)
            yield from _of_block(below, inner, f"{depth} {field}", runs=is_called)


def _is_inert(node: Any, *, is_field: bool) -> bool:
    """Return whether a statement is only for readers and type checkers."""
    if isinstance(node, ast.If):
        return _last_name(node.test) == "TYPE_CHECKING" and not node.orelse
    if isinstance(node, _FUNCTIONS):
        return any(_last_name(it) == "overload" for it in node.decorator_list) and all(
            _is_inert(statement, is_field=False) for statement in node.body
        )
    if isinstance(node, ast.AnnAssign):
        return node.value is None and not is_field
    return isinstance(node, ast.Pass) or (
        isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
    )


def _last_name(node: ast.AST) -> str:
    """Return the last part of a dotted name, or "" for any other expression."""
    if isinstance(node, ast.Attribute):
        return node.attr
    return node.id if isinstance(node, ast.Name) else ""


def _headers(node: Any, *, is_field: bool) -> Iterator[Any]:
    """Yield a node without its blocks and hints, or one node for each name that it imports."""
    header = copy.copy(node)
    vars(header).update({field: [] for field in _BLOCKS if hasattr(node, field)})
    if isinstance(node, _IMPORTS):
        for alias in node.names:
            header.names = [alias]
            yield copy.copy(header)
    elif isinstance(node, ast.AnnAssign) and node.value and not is_field:
        yield ast.copy_location(ast.Assign([node.target], node.value), node)
    else:
        plain = ("property", "staticmethod", "classmethod", "setter")
        # Other decorators may read the hints, to validate arguments or to dispatch on them.
        if isinstance(node, _FUNCTIONS) and all(
            _last_name(it) in plain for it in node.decorator_list
        ):
            header.returns = None
            for argument in (it for it in ast.walk(header.args) if isinstance(it, ast.arg)):
                argument.annotation = None
        yield header
