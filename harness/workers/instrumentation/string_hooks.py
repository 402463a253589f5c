"""Rewrites the subject's string tests as calls of hooks, so that a worker can see their operands.

`"--" in text`, `text.startswith(word)` and `text.partition(":")` compare inside the interpreter,
where bytecode instrumentation cannot see them. This module turns them into calls with the same
results. If atheris is not available to trace ordinary comparisons, those become calls too.
"""

from __future__ import annotations

import ast
import builtins
import operator
import zlib
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import sys_monitoring
from fuzzfarm.targets.support.bytecode import FLAG_BITS

_CONTAINS: Final = "_fuzz_contains"
_ASKS: Final = "_fuzz_asks"
_COMPARES: Final = "_fuzz_compares"
"""The names of the hooks. They are added to `builtins`, so every module can call them."""
BEGINS: Final = frozenset({"startswith", "removeprefix"})
ENDS: Final = frozenset({"endswith", "removesuffix"})
SEEKS: Final = frozenset(
    {"find", "rfind", "index", "rindex", "partition", "rpartition", "split", "rsplit"}
)
KINDS: Final = {
    "isdecimal": "7",
    "isdigit": "7",
    "isnumeric": "7",
    "isalnum": "a",
    "isalpha": "a",
    "isidentifier": "a",
    "islower": "a",
    "isupper": "A",
    "isspace": " ",
}
"""The methods that test for a class of characters, each with a character of that class."""
_METHODS: Final = BEGINS | ENDS | SEEKS | KINDS.keys()


Compares = Callable[[Any, Any, int, int, bool], Any]
"""The comparison hook, with atheris's signature: `(left, right, index in OPERATORS, location, left
is a constant)`.
"""
_SIGNS: Final = (ast.Lt, ast.LtE, ast.Eq, ast.NotEq, ast.Gt, ast.GtE)
_ORDER: Final = (operator.lt, operator.le, operator.eq, operator.ne, operator.gt, operator.ge)
OPERATORS: Final = tuple(one for one in _ORDER for _ in range(1 << FLAG_BITS))
"""The comparison operators, indexed by the argument of COMPARE_OP."""


def contains(item: Any, container: Any) -> bool:
    """Return `item in container`. This is the default hook."""
    return item in container


def asks(method: Callable[..., Any], _site: int, *given: Any) -> Any:
    """Call a method such as `text.startswith` and return its result. This is the default hook."""
    return method(*given)


def compares(left: Any, right: Any, which: int, _site: int, _constant: bool) -> Any:
    """Return the result of a comparison such as `left < right`. This is the default hook."""
    return OPERATORS[which](left, right)


def wanted(text: Any, method: str, given: tuple[Any, ...]) -> Iterator[tuple[Any, Any]]:
    """Yield pairs of a part of the text and the value it needs for the method to match.

    Yield nothing if the method already matches.
    """
    if method in KINDS:
        if not getattr(text, method)():
            sample = KINDS[method]
            yield text, sample if type(text) is str else sample.encode()
        return
    words: Any = given[:1] if not given or type(given[0]) is not tuple else given[0]
    words = [word for word in words if type(word) is type(text) and word]
    if method in SEEKS:
        yield from ((text, text + word) for word in words if word not in text)
        return
    ends = method in ENDS
    if words and not (text.endswith if ends else text.startswith)(tuple(words), *given[1:]):
        yield from ((text[-len(word) :] if ends else text[: len(word)], word) for word in words)


def answer(
    by_contains: Callable[[Any, Any], bool] = contains,
    by_asks: Callable[..., Any] = asks,
    by_compares: Compares = compares,
) -> None:
    """Install these functions as the hooks that rewritten code calls."""
    setattr(builtins, _CONTAINS, by_contains)
    setattr(builtins, _ASKS, by_asks)
    setattr(builtins, _COMPARES, by_compares)


def rewritten(source: bytes, path: str, *, wholly: bool | None = None) -> ast.Module:
    """Parse a module and replace its string tests with calls of the hooks.

    A module that is nested too deeply to rewrite is returned unchanged. With `wholly`, ordinary
    comparisons are replaced too, which is the default if atheris is not available.
    """
    wholly = not sys_monitoring.has_atheris() if wholly is None else wholly
    try:
        tree: ast.Module = _Rewriter(path, wholly).visit(ast.parse(source, path))
    except RecursionError:
        return ast.parse(source, path)
    return tree


def wholly_rewritten(source: bytes, path: str) -> ast.Module:
    """Parse a module and replace its string tests and its comparisons with calls of the hooks."""
    return rewritten(source, path, wholly=True)


class _Rewriter(ast.NodeTransformer):
    def __init__(self, path: str, wholly: bool) -> None:
        self._path = path
        self._wholly = wholly

    def visit_Compare(self, node: ast.Compare) -> ast.AST:
        """Rewrite `a in b` or `a < b`, but not a chain such as `a < b < c`."""
        self.generic_visit(node)
        if len(node.ops) > 1:
            return node
        if self._wholly and type(node.ops[0]) in _SIGNS:
            which = ast.copy_location(
                ast.Constant(_SIGNS.index(type(node.ops[0])) << FLAG_BITS), node
            )
            constant = ast.copy_location(ast.Constant(False), node)
            given = [node.left, node.comparators[0], which, self._site(node), constant]
            return self._call(node, _COMPARES, given)
        if not isinstance(node.ops[0], ast.In | ast.NotIn):
            return node
        asked = self._call(node, _CONTAINS, [node.left, node.comparators[0]])
        if isinstance(node.ops[0], ast.In):
            return asked
        return ast.copy_location(ast.UnaryOp(ast.copy_location(ast.Not(), node), asked), node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """Rewrite a call such as `a.startswith(b)`, whatever the type of `a` is."""
        self.generic_visit(node)
        asked = node.func
        if not isinstance(asked, ast.Attribute) or asked.attr not in _METHODS or node.keywords:
            return node
        return self._call(node, _ASKS, [asked, self._site(node), *node.args])

    def _call(self, node: ast.expr, name: str, given: list[ast.expr]) -> ast.Call:
        function = ast.copy_location(ast.Name(name, ast.Load()), node)
        return ast.copy_location(ast.Call(function, given, []), node)

    def _site(self, node: ast.expr) -> ast.Constant:
        """Return a location number for a node that cannot collide with those of atheris, which
        start at 0.
        """
        where = f"{self._path}:{node.lineno}:{node.col_offset}".encode()
        return ast.copy_location(ast.Constant(zlib.crc32(where) | 1 << 32), node)


answer()  # cached code calls the hooks on import, even if this process has rewritten nothing
