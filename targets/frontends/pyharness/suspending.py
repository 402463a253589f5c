"""Compiles a harness so that it can be stopped at `atheris.Fuzz()` without cleaning up.

`atheris.Fuzz` never returns, so a harness may call it inside `with mock.patch(...)`, or inside a
`try` whose `finally` removes a folder. The farm leaves the harness by raising `Suspended`, and the
statements around the call are rewritten to ignore that exception.
"""

from __future__ import annotations

import ast
import sys
import types
from typing import Any, Final

_SELF: Final = "__fuzzfarm_suspending__"
"""The global name under which the rewritten code finds the names that it needs."""


class Suspended(BaseException):
    """The exception that `atheris.Fuzz` raises in place of fuzzing."""


class KeptOpen:
    """A wrapper for a context manager that is not exited when the harness is suspended."""

    def __init__(self, manager: Any) -> None:
        self._manager = manager

    def __enter__(self) -> Any:
        return self._manager.__enter__()

    def __exit__(self, kind: type[BaseException] | None, *rest: Any) -> Any:
        if kind is not Suspended:
            return self._manager.__exit__(kind, *rest)
        _open.append(self._manager)  # a generator would run its `finally` when it is collected
        return False


_open: Final[list[object]] = []


def is_suspending() -> bool:
    """Return whether the exception that is being handled is `Suspended`."""
    return isinstance(sys.exception(), Suspended)


def execute(tree: ast.Module, path: str, namespace: dict[str, Any]) -> None:
    """Run a harness in a namespace, and let `Suspended` propagate."""
    namespace[_SELF] = types.SimpleNamespace(
        KeptOpen=KeptOpen, Suspended=Suspended, is_suspending=is_suspending
    )
    code: types.CodeType = compile(_rewritten(tree), path, "exec", dont_inherit=True)
    exec(code, namespace)


def _rewritten(tree: ast.Module) -> ast.Module:
    functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    starters = {"Fuzz"}
    while more := {it.name for it in functions if _calls(it.body, starters)} - starters:
        starters |= more
    for node in [*ast.walk(tree)]:
        if isinstance(node, ast.With) and _calls(node.body, starters):
            for item in node.items:
                item.context_expr = ast.Call(_ours("KeptOpen"), [item.context_expr], [])
        elif isinstance(node, ast.Try) and _calls(node.body, starters):
            node.handlers.insert(0, ast.ExceptHandler(_ours("Suspended"), None, [ast.Raise()]))
            if node.finalbody:
                is_suspending = ast.Call(_ours("is_suspending"), [], [])
                node.finalbody = [ast.If(is_suspending, [ast.Pass()], node.finalbody)]
    return ast.fix_missing_locations(tree)


def _ours(name: str) -> ast.expr:
    return ast.Attribute(ast.Name(_SELF, ast.Load()), name, ast.Load())


def _calls(body: list[ast.stmt], names: set[str]) -> bool:
    """Return whether the statements call a function or method with one of these names."""
    called = (it.func for node in body for it in ast.walk(node) if isinstance(it, ast.Call))
    return any(getattr(it, "id", getattr(it, "attr", "")) in names for it in called)
