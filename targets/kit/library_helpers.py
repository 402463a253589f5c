"""Gives a script the functions that stand in for the peer of a shipped library."""

from __future__ import annotations

import ast
import inspect
from collections.abc import Callable

from fuzzfarm.targets.toolkit.scripts import Setting


def with_helpers(setting: Setting, *helpers: Callable[..., object]) -> Setting:
    """Return a setting whose session imports some functions of a module, and whose test has them.

    The session thus begins with the failing call, and the test runs without fuzzfarm.
    """
    names = ", ".join(helper.__name__ for helper in helpers)
    imports = [f"from {helpers[0].__module__} import {names}", "from unittest import mock"]
    return setting.extended(imports, (), map(definition_of, helpers))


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
