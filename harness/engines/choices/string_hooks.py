"""Lets a worker see what a subject asks of texts without comparing by itself.

`"--" in text`, `text.startswith(word)` and `text.partition(":")` compare within the interpreter,
where no instrumentation of bytecode looks. In the subject's source they become calls, whose answers
are the same. Without atheris, which sees other comparisons, these become calls as well.
"""

from __future__ import annotations

import ast
import builtins
import operator
import sys
import zlib
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.instrumentation import sys_monitoring

_CONTAINS: Final = "_fuzz_contains"
_ASKS: Final = "_fuzz_asks"
_COMPARES: Final = "_fuzz_compares"
"""Names of these calls; like built-in functions, they are known in every module."""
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
"""Methods that ask for a kind of characters, with one of it."""
_METHODS: Final = BEGINS | ENDS | SEEKS | KINDS.keys()


Compares = Callable[[Any, Any, int, int, bool], Any]
"""`compares(left, right, index in OPERATORS, place, left is a constant)`, as atheris calls it."""
_SIGNS: Final = (ast.Lt, ast.LtE, ast.Eq, ast.NotEq, ast.Gt, ast.GtE)
_ORDER: Final = (operator.lt, operator.le, operator.eq, operator.ne, operator.gt, operator.ge)
_FLAG_BITS: Final = 0 if sys.version_info < (3, 12) else 4 if sys.version_info < (3, 13) else 5
"""Lowest bits of the argument of COMPARE_OP that do not say which comparison it is."""
OPERATORS: Final = tuple(one for one in _ORDER for _ in range(1 << _FLAG_BITS))
"""Operators, by the arguments of COMPARE_OP."""


def contains(item: Any, container: Any) -> bool:
    """What `item in container` says."""
    return item in container


def asks(method: Callable[..., Any], _place: int, *given: Any) -> Any:
    """What a method such as `text.startswith` says."""
    return method(*given)


def compares(left: Any, right: Any, which: int, _place: int, _constant: bool) -> Any:
    """What `left < right` and the like says."""
    return OPERATORS[which](left, right)


def answer(
    by_contains: Callable[[Any, Any], bool] = contains,
    by_asks: Callable[..., Any] = asks,
    by_compares: Compares = compares,
) -> None:
    """Have these functions answer from now on."""
    setattr(builtins, _CONTAINS, by_contains)
    setattr(builtins, _ASKS, by_asks)
    setattr(builtins, _COMPARES, by_compares)


def rewritten(source: bytes, path: str, *, wholly: bool | None = None) -> ast.Module:
    """The module with calls in place of questions; as it is where it nests too deep for that.

    `wholly`: all comparisons are questions; by default, where there is no atheris.
    """
    wholly = not sys_monitoring.has_atheris() if wholly is None else wholly
    try:
        tree: ast.Module = _Rewriter(path, wholly).visit(ast.parse(source, path))
    except RecursionError:
        return ast.parse(source, path)
    return tree


class _Rewriter(ast.NodeTransformer):
    def __init__(self, path: str, wholly: bool) -> None:
        self._path = path
        self._wholly = wholly

    def visit_Compare(self, node: ast.Compare) -> ast.AST:
        """`a in b` or `a < b`, but not a chain such as `a < b < c`."""
        self.generic_visit(node)
        if len(node.ops) > 1:
            return node
        if self._wholly and type(node.ops[0]) in _SIGNS:
            which = ast.copy_location(
                ast.Constant(_SIGNS.index(type(node.ops[0])) << _FLAG_BITS), node
            )
            constant = ast.copy_location(ast.Constant(False), node)
            given = [node.left, node.comparators[0], which, self._place(node), constant]
            return self._call(node, _COMPARES, given)
        if not isinstance(node.ops[0], ast.In | ast.NotIn):
            return node
        asked = self._call(node, _CONTAINS, [node.left, node.comparators[0]])
        if isinstance(node.ops[0], ast.In):
            return asked
        return ast.copy_location(ast.UnaryOp(ast.copy_location(ast.Not(), node), asked), node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """`a.startswith(b)` and the like, whatever `a` is."""
        self.generic_visit(node)
        asked = node.func
        if not isinstance(asked, ast.Attribute) or asked.attr not in _METHODS or node.keywords:
            return node
        return self._call(node, _ASKS, [asked, self._place(node), *node.args])

    def _call(self, node: ast.expr, name: str, given: list[ast.expr]) -> ast.Call:
        function = ast.copy_location(ast.Name(name, ast.Load()), node)
        return ast.copy_location(ast.Call(function, given, []), node)

    def _place(self, node: ast.expr) -> ast.Constant:
        """A number that no comparison has: those of atheris begin at 0."""
        where = f"{self._path}:{node.lineno}:{node.col_offset}".encode()
        return ast.copy_location(ast.Constant(zlib.crc32(where) | 1 << 32), node)


answer()  # code that was kept asks when it is imported, though nothing was rewritten before
