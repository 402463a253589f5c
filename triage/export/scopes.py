"""Finds the global names that Python code reads, and the names that it binds."""

from __future__ import annotations

import ast
import collections
from collections.abc import Iterable, Iterator

from fuzzfarm.targets.support.source.scopes import Function
from fuzzfarm.targets.support.source.trees import all_parameters, children

Read = tuple[str, str | None]
"""A global name and the attribute that is read from it, or None if the name is used directly."""
_Definition = Function | ast.ClassDef
_Importing = ast.Import | ast.ImportFrom
_Comprehension = ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp


def reads(node: ast.AST) -> frozenset[Read]:
    """Return every name in `node` that no enclosing function binds.

    The result errs on the side of too many: it includes names that a class body binds.
    """
    found: set[Read] = set()
    _read(node, frozenset(), found)
    return frozenset(found)


def binds(nodes: Iterable[ast.AST]) -> frozenset[str]:
    """Return the names that these statements bind in their own scope."""
    bound: set[str] = set()
    for node in nodes:
        _bind(node, bound)
    return frozenset(bound)


def bound_by(name: ast.alias) -> str:
    """Return the name that an `import` clause binds."""
    return name.asname or name.name.partition(".")[0]


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the node and all statements and clauses below it, in the order of `ast.walk`.

    `ast.walk` itself takes ten times as long, because it visits every expression.
    """
    waiting = collections.deque([node])
    while waiting:
        one = waiting.popleft()
        yield one
        for block in ("body", "handlers", "orelse", "finalbody", "cases"):
            below: object = getattr(one, block, None)
            if isinstance(below, list):
                waiting.extend(below)


def _read(node: ast.AST, known: frozenset[str], found: set[Read]) -> None:
    match node:
        case ast.Attribute(value=ast.Name(id=name), attr=attribute):
            if name not in known:
                found.add((name, attribute))
        case ast.Name(id=name):
            if name not in known:
                found.add((name, None))
        case ast.FunctionDef() | ast.AsyncFunctionDef():
            _read_function(node, known, found)
        case ast.Lambda(args=arguments, body=body):
            _read_all([*arguments.defaults, *arguments.kw_defaults], known, found)
            _read(body, known | _parameters(arguments), found)
        case ast.ListComp() | ast.SetComp() | ast.DictComp() | ast.GeneratorExp():
            _read(node.generators[0].iter, known, found)
            targets = binds(generator.target for generator in node.generators)
            _read_all(children(node), known | targets, found)
        case _:
            _read_all(children(node), known | _type_parameters(node), found)


def _read_all(nodes: Iterable[ast.AST | None], known: frozenset[str], found: set[Read]) -> None:
    for node in nodes:
        if node is not None:
            _read(node, known, found)


def _read_function(node: Function, known: frozenset[str], found: set[Read]) -> None:
    outside = known | _type_parameters(node)
    arguments = node.args
    _read_all([*node.decorator_list, *arguments.defaults, *arguments.kw_defaults], known, found)
    _read_all([item.annotation for item in all_parameters(arguments)], outside, found)
    _read_all([node.returns], outside, found)
    declared = {
        name for item in statements(node) if isinstance(item, ast.Global) for name in item.names
    }
    inside = (outside | _parameters(arguments) | binds(node.body)) - declared
    _read_all(node.body, inside, found)


def _parameters(arguments: ast.arguments) -> frozenset[str]:
    return frozenset(item.arg for item in all_parameters(arguments))


def _type_parameters(node: ast.AST) -> frozenset[str]:
    """Return the type parameters, such as `T` in `def f[T]()` (CPython 3.12 and later)."""
    return frozenset(item.name for item in getattr(node, "type_params", ()))


def _bind(node: ast.AST, bound: set[str]) -> None:
    if isinstance(node, ast.Name):  # most nodes are names, or other expressions
        if isinstance(node.ctx, ast.Store):
            bound.add(node.id)
    elif isinstance(node, _Comprehension):
        _bind_around(node, bound)
    elif isinstance(node, _Definition):
        bound.add(node.name)  # its body is a separate scope
    elif isinstance(node, _Importing):
        bound.update(bound_by(name) for name in node.names)
    elif not isinstance(node, ast.Lambda):
        if not isinstance(node, ast.expr):
            # An except clause or a pattern binds `name`; a mapping pattern binds `rest`.
            named = (getattr(node, "name", None), getattr(node, "rest", None))
            bound.update(item for item in named if isinstance(item, str))
        for child in children(node):
            _bind(child, bound)


def _bind_around(node: _Comprehension, bound: set[str]) -> None:
    """Add the names that a comprehension binds in the enclosing scope, by `:=`."""
    for item in ast.walk(node):
        if isinstance(item, ast.NamedExpr):
            bound.add(item.target.id)
