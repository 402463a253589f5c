"""Parses Python code, and takes syntax trees apart."""

from __future__ import annotations

import ast
import warnings
from typing import Final

_LEAVES: Final = frozenset(
    leaf
    for kind in (ast.expr_context, ast.boolop, ast.operator, ast.unaryop, ast.cmpop)
    for leaf in kind.__subclasses__()
) | {ast.Constant}
"""The types of nodes that cannot contain a name."""


def parsed(source: str) -> ast.Module | None:
    """Return the syntax tree of some code, or None if it is not valid Python."""
    try:
        with warnings.catch_warnings(action="ignore"):  # invalid escapes are not our concern
            return ast.parse(source)
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return None


def children(node: ast.AST) -> list[ast.AST]:
    """Return the child nodes that can contain a name; `ast.iter_child_nodes` is half as fast."""
    found = []
    for name in node._fields:
        value: object = getattr(node, name, None)
        if isinstance(value, list):
            for item in value:
                if isinstance(item, ast.AST) and type(item) not in _LEAVES:
                    found.append(item)
        elif isinstance(value, ast.AST) and type(value) not in _LEAVES:
            found.append(value)
    return found


def all_parameters(arguments: ast.arguments) -> list[ast.arg]:
    """Return the parameters of a function or a lambda, including `*args` and `**kwargs`."""
    return [it for it in children(arguments) if isinstance(it, ast.arg)]


def last_name(node: ast.AST) -> str:
    """Return `c` for the expressions `c` and `a.b.c`, and otherwise ""."""
    if isinstance(node, ast.Attribute):
        return node.attr
    return node.id if isinstance(node, ast.Name) else ""
