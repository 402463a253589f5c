"""Reads from the source of a test what it checks about one of its calls."""

from __future__ import annotations

import ast
import functools
import itertools
import linecache
import os
import re
import traceback
import types
import zlib
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.programs.recording.stored import Check

_BLIND: Final = re.compile(r"print|callable|assert(IsNot|IsNotNone|NotEqual)|debug|info")
"""The functions that take a value without pinning it down."""
_OF_TYPE: Final = ("isinstance", "type", "assertIsInstance")
_WARNINGS: Final = re.compile(r"(?i)\bwarns\(|assertWarns|deprecated_call|catch_warnings|recwarn")
VALUE, TYPE, TRUTH, WARNING = "value", "type", "truth", "warning"
"""The aspects of a call that a test may check. The first three are those of its result."""


class Caller(NamedTuple):
    """The instruction that makes a call, and the test that is running."""

    code: types.CodeType
    offset: int
    test: str


def caller_of(frame: types.FrameType) -> Caller:
    """Return the position of a frame. This is fast, because few calls need `check_of`."""
    test = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    if not test:
        codes = (outer.f_code for outer, _ in traceback.walk_stack(frame))
        test = next((code.co_qualname for code in codes if code.co_name.startswith("test")), "")
    return Caller(frame.f_code, frame.f_lasti, test)


def check_of(caller: Caller) -> Check:
    """Return what a test checks about a call."""
    # The ID of a test may contain its arguments, so only a short checksum is stored.
    checksum = zlib.crc32(caller.test.encode(errors="replace")) & 0xFFFF
    test = f"{caller.code.co_qualname}-{checksum:04x}"
    return Check(test, sorted(_aspects(caller.code.co_filename, caller.code, caller.offset)))


@functools.lru_cache(1024)
def _aspects(file: str, code: types.CodeType, offset: int) -> set[str]:
    source = _source(file)
    # There is one position for every two bytes of code.
    _, end_line, _, end_column = next(itertools.islice(code.co_positions(), offset // 2, None))
    node = source.ending_at.get((end_line, end_column))
    if node is None:  # an implicit call, as by a `for` statement
        return {VALUE}
    aspects = source.checks(node, set())
    if _WARNINGS.search(ast.unparse(source.function_of(node))):
        aspects.add(WARNING)
    return aspects


class _Source:
    """The syntax tree of a file."""

    def __init__(self, file: str) -> None:
        try:
            tree = ast.parse("".join(linecache.getlines(file)))
        except (SyntaxError, ValueError):
            tree = ast.parse("")
        self._parents = {
            child: node for node in ast.walk(tree) for child in ast.iter_child_nodes(node)
        }
        self.ending_at: dict[tuple[int | None, int | None], ast.AST] = {
            (node.end_lineno, node.end_col_offset): node
            for node in ast.walk(tree)
            if isinstance(node, ast.Call | ast.Attribute | ast.Subscript | ast.BinOp)
        }
        """The innermost expression that may call the package and ends at a position."""

    def function_of(self, node: ast.AST) -> ast.AST:
        """Return the function around a node, or else the module."""
        while not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Module):
            node = self._parents[node]
        return node

    def checks(self, node: ast.AST, followed: set[ast.AST]) -> set[str]:
        """Return the aspects of an expression's value that the code around it checks."""
        if node in followed:
            return set()
        followed.add(node)
        match parent := self._parents[node]:
            case ast.Expr() | ast.Compare(ops=[ast.IsNot() | ast.NotEq()]):
                return set()
            case ast.Assert() | ast.UnaryOp(op=ast.Not()):
                return {TRUTH}
            case ast.Compare(ops=[ast.Lt() | ast.LtE() | ast.Gt() | ast.GtE()]):
                return set()
            case ast.Compare():
                return {VALUE}
            case (
                ast.Assign(targets=[ast.Name() as target])
                | ast.AnnAssign(target=ast.Name() as target)
            ):
                uses = self._uses(target)
                return {aspect for use in uses for aspect in self.checks(use, followed)}
            case ast.Call() if node is not parent.func:
                return self._as_argument(parent, followed)
            case ast.expr():
                return self.checks(parent, followed)
        return {VALUE}  # it leaves the function, as the result of a fixture does

    def _as_argument(self, call: ast.Call, followed: set[ast.AST]) -> set[str]:
        name = ast.unparse(call.func).rpartition(".")[2]
        if _BLIND.fullmatch(name):
            return set()
        if name in _OF_TYPE:
            return {TYPE}
        if name in ("assertTrue", "assertFalse", "bool"):
            return {TRUTH}
        if name in ("len", "list", "tuple", "sorted", "str", "repr"):
            return self.checks(call, followed)
        return {VALUE}  # a helper may compare it

    def _uses(self, variable: ast.Name) -> list[ast.Name]:
        """Return the reads of a variable between one assignment and the next."""
        later = [
            node
            for node in ast.walk(self.function_of(variable))
            if isinstance(node, ast.Name)
            and node.id == variable.id
            and node.lineno > variable.lineno
        ]
        later.sort(key=lambda node: (node.lineno, isinstance(node.ctx, ast.Store)))
        return [*itertools.takewhile(lambda node: isinstance(node.ctx, ast.Load), later)]


_source: Final = functools.lru_cache(32)(_Source)
