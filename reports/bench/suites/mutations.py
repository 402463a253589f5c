"""Lists the one-line faults that fixed rules can make in the functions of a module."""

from __future__ import annotations

import ast
import copy
import dataclasses
import pathlib
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.support.home import write_atomic

_COMPARISONS: Final[dict[type[ast.cmpop], tuple[ast.cmpop, ...]]] = {
    ast.Lt: (ast.LtE(),),
    ast.LtE: (ast.Lt(),),
    ast.Gt: (ast.GtE(),),
    ast.GtE: (ast.Gt(),),
    ast.Eq: (ast.LtE(), ast.GtE()),
    ast.NotEq: (ast.Lt(), ast.Gt()),
}
_NAMES: Final = {"min": "max", "max": "min", "any": "all", "all": "any", "sorted": "list"}


@dataclasses.dataclass(frozen=True, slots=True)
class Fault:
    """The replacement of one line. `file` is relative to `site-packages`."""

    file: str
    function: str
    line: int
    old: str
    new: str
    first_line: int
    last_line: int
    """The end of the line's statement, without any block."""

    @property
    def name(self) -> str:
        """The location and the new text."""
        return f"{self.file}:{self.line}: {self.new.strip()}"


def faults_in(file: str, source: str) -> Iterator[Fault]:
    """Yield every fault of a module. Raise SyntaxError if it cannot be parsed."""
    lines = source.split("\n")
    for function, statement in _statements(ast.parse(source), "", is_inside=False):
        expressions = list(_expressions(statement))
        last_line = max([statement.lineno, *(node.end_lineno or 0 for node in expressions)])
        for node, text in _edits(statement, expressions):
            if node.lineno != node.end_lineno:
                continue
            old = lines[node.lineno - 1]
            encoded = old.encode()  # the columns count bytes
            new = encoded[: node.col_offset] + text.encode() + encoded[node.end_col_offset :]
            yield Fault(file, function, node.lineno, old, new.decode(), statement.lineno, last_line)


def inject(faults: Sequence[Fault], site_packages: pathlib.Path) -> None:
    """Change an installed library. Files are replaced, because uv links them to its cache."""
    for fault in faults:
        path = site_packages / fault.file
        lines = path.read_text(encoding="utf-8").split("\n")
        lines[fault.line - 1] = fault.new
        write_atomic(path, "\n".join(lines).encode(), durable=False)


def _statements(node: ast.AST, scope: str, *, is_inside: bool) -> Iterator[tuple[str, ast.stmt]]:
    """Yield the statements inside functions, except those that only word an error."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            name = f"{scope}.{child.name}".lstrip(".")
            yield from _statements(child, name, is_inside=not isinstance(child, ast.ClassDef))
        elif not isinstance(child, ast.expr | ast.Raise | ast.Assert):
            if is_inside and isinstance(child, ast.stmt):
                yield scope, child
            yield from _statements(child, scope, is_inside=is_inside)


def _expressions(node: ast.AST) -> Iterator[ast.expr]:
    """Yield a statement's own expressions. Python 3.11 has no exact columns inside f-strings."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.stmt | ast.excepthandler | ast.match_case | ast.JoinedStr):
            continue
        if isinstance(node, ast.AnnAssign) and child is node.annotation:
            continue
        if isinstance(child, ast.expr):
            yield child
        yield from _expressions(child)


def _edits(
    statement: ast.stmt, expressions: Sequence[ast.expr]
) -> Iterator[tuple[ast.stmt | ast.expr, str]]:
    match statement:
        case ast.Expr(ast.Call()) | ast.AugAssign() | ast.Break() | ast.Continue():
            yield statement, "pass"
        case ast.Assign([ast.Attribute() | ast.Subscript()]):
            yield statement, "pass"
        case ast.If(test):
            yield test, "(False)"
    for expression in expressions:
        for other in (*_near_misses(expression), *_omissions(expression)):
            yield expression, f"({ast.unparse(other)})"


def _near_misses(node: ast.expr) -> Iterator[ast.expr]:
    match node:
        case ast.Compare(left, [ast.Is()], [ast.Constant(None)]):
            yield ast.UnaryOp(ast.Not(), left)
        case ast.Compare(left, [ast.IsNot()], [ast.Constant(None)]):
            yield ast.Call(ast.Name("bool"), [left], [])
        case ast.Compare(left, operators, right):
            for at, operator in enumerate(operators):
                for other in _COMPARISONS.get(type(operator), ()):
                    yield ast.Compare(left, [*operators[:at], other, *operators[at + 1 :]], right)
        case ast.Constant(bool(value)):
            yield ast.Constant(not value)
        case ast.Constant(int(number)):
            yield from (ast.Constant(number + 1), ast.Constant(number - 1))
        case ast.Call(ast.Name(name), arguments, keywords) if name in _NAMES:
            yield ast.Call(ast.Name(_NAMES[name]), arguments, keywords)


def _omissions(node: ast.expr) -> Iterator[ast.expr]:
    match node:
        case ast.BoolOp():
            yield from _without_one(node, "values")
        case ast.Tuple([_, _, *_], ast.Load()) | ast.List([_, _, *_], ast.Load()):
            if not any(isinstance(item, ast.Slice) for item in node.elts):
                yield from _without_one(node, "elts")
        case ast.BinOp(left, ast.Add() | ast.Sub() | ast.Mult(), right) | ast.IfExp(_, left, right):
            yield from (left, right)
        case ast.Call(ast.Attribute(receiver), _, []):
            yield receiver
        case ast.Call(ast.Name(), [argument], []) if not isinstance(argument, ast.Starred):
            yield argument
        case ast.Call():
            yield from _without_one(node, "keywords")


def _without_one(node: ast.expr, field: str) -> Iterator[ast.expr]:
    items = getattr(node, field)
    for at in range(len(items)):
        shorter = copy.copy(node)
        setattr(shorter, field, items[:at] + items[at + 1 :])
        yield shorter
