"""Copies a helper function of a check into the script of a finding."""

from __future__ import annotations

import ast
import inspect
from collections.abc import Callable


def definition_of(helper: Callable[..., object]) -> str:
    """Return the source of a function without its docstring and its annotations."""
    source = inspect.getsource(helper)
    (function,) = ast.parse(source).body
    assert isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef), "it is no lambda"
    for node in ast.walk(function.args):
        if isinstance(node, ast.arg):
            node.annotation = None
    opening, _, _ = source.partition("(")
    docstring = function.body[0]
    body = filter(None, source.splitlines()[docstring.end_lineno :])
    return "\n".join([f"{opening}({ast.unparse(function.args)}):", *body])
