"""Recognizes functions that numba compiles from their bytecode, which must not be instrumented.

This only saves time: a function that is missed here is found after its first failure.
"""

from __future__ import annotations

import ast
import types
from typing import Final

from fuzzfarm.harness.workers.instrumentation import exclusions

REASON: Final = "numba compiles such code from its bytecode, so it runs without coverage"
_PACKAGE: Final = "numba"
_MARKS: Final = (b"numba", b"njit")
"""The words that suggest numba. A source file that has neither is not parsed."""


def compiled_functions(source: bytes, plain: types.CodeType) -> set[str]:
    """Return the qualified names of the functions of a module that are handed to numba."""
    if not any(mark in source for mark in _MARKS):
        return set()
    try:
        nodes = list(ast.walk(ast.parse(source, plain.co_filename)))
    except (SyntaxError, ValueError, RecursionError):  # the file has changed, or is nested deeply
        return set()
    names = _imported_names(nodes)
    passed = {
        argument.id
        for node in nodes
        if isinstance(node, ast.Call) and _root(node.func) in names
        for argument in node.args[:1]
        if isinstance(argument, ast.Name)
    }
    lines = {
        line
        for node in nodes
        if isinstance(node, ast.FunctionDef | ast.ClassDef)
        if any(_root(decorator) in names for decorator in node.decorator_list)
        or (isinstance(node, ast.FunctionDef) and node.name in passed)
        for line in range(_first_line(node), (node.end_lineno or node.lineno) + 1)
    }
    found, waiting = set(), [plain]
    for code in waiting:
        for function in exclusions.functions_of(code):
            if function.co_firstlineno in lines:
                found.add(function.co_qualname)
            else:
                waiting.append(function)
    return found


def _imported_names(nodes: list[ast.AST]) -> set[str]:
    """Return the names that refer to numba. Projects often import `njit` through a shim."""
    names = {"njit"}
    for node in nodes:
        if isinstance(node, ast.Import):
            own = [one for one in node.names if one.name.partition(".")[0] == _PACKAGE]
            names.update(one.asname or _PACKAGE for one in own)
        elif isinstance(node, ast.ImportFrom) and (node.module or "").partition(".")[0] == _PACKAGE:
            names.update(one.asname or one.name for one in node.names)
    return names


def _root(node: ast.expr) -> str:
    """Return the name that an expression such as `numba.njit(cache=True)` begins with."""
    while isinstance(node, ast.Call | ast.Attribute):
        node = node.func if isinstance(node, ast.Call) else node.value
    return node.id if isinstance(node, ast.Name) else ""


def _first_line(node: ast.FunctionDef | ast.ClassDef) -> int:
    return min(part.lineno for part in (node, *node.decorator_list))
