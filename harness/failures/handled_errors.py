"""Whether a function knows an error: it handles it elsewhere, where it calls what now raised it.

A check that passes over what a parser refuses, and then has it read what it wrote itself, shows one
bug by whatever the parser finds wrong there.
"""

from __future__ import annotations

import ast
import functools
import inspect
import linecache
import textwrap
from collections.abc import Iterator
from types import FrameType, TracebackType
from typing import Final

_ANYTHING: Final = (BaseException, Exception)
"""Who catches these documents nothing."""


def is_known(entry: TracebackType, error: BaseException, statement: str) -> bool:
    """Whether the function of this call catches such an error of what it calls in `statement`, but
    not there."""
    frame, called = entry.tb_frame, statement.partition("(")[0].strip()
    if not frame.f_code.co_exceptiontable or not called:
        return False
    try:
        body = _body(frame)
    except Exception:  # the source is not what ran, or cannot be had
        return False
    line = entry.tb_lineno - frame.f_code.co_firstlineno + 1
    known = False
    for node in _tries(body):
        last = node.handlers[-1].end_lineno or 0
        if called in _calls(node.body) and any(
            _catches(handler.type, frame, error) for handler in node.handlers
        ):
            if node.body[0].lineno <= line <= last and not _within(node.orelse, line):
                return False
            known = True
    return known


def _body(frame: FrameType) -> list[ast.stmt]:
    """The statements of the function that runs, with lines counted from its first one on."""
    code = frame.f_code
    lines = linecache.getlines(code.co_filename, frame.f_globals)[code.co_firstlineno - 1 :]
    return _first_block(tuple(lines))


@functools.lru_cache(maxsize=256)  # a recursion has one function in a thousand calls
def _first_block(lines: tuple[str, ...]) -> list[ast.stmt]:
    function = ast.parse(textwrap.dedent("".join(inspect.getblock(list(lines))))).body[0]
    return function.body if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef) else []


def _tries(statements: list[ast.stmt]) -> Iterator[ast.Try]:
    for statement in statements:
        if isinstance(statement, ast.Try) and statement.handlers:
            yield statement
        if not isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            inner = [node for node in ast.iter_child_nodes(statement) if isinstance(node, ast.stmt)]
            yield from _tries(inner)


def _calls(statements: list[ast.stmt]) -> Iterator[str]:
    """Names of the functions that these statements call, as written in the source."""
    for statement in statements:
        for node in ast.walk(statement):
            if isinstance(node, ast.Call):
                yield ast.unparse(node.func)


def _within(statements: list[ast.stmt], line: int) -> bool:
    return any(one.lineno <= line <= (one.end_lineno or 0) for one in statements)


def _catches(names: ast.expr | None, frame: FrameType, error: BaseException) -> bool:
    """Whether an `except` with these names catches the error; only plain names are looked up."""
    match names:
        case ast.Tuple(elts=several):
            return any(_catches(one, frame, error) for one in several)
        case ast.Name() | ast.Attribute():
            caught = _value(names, frame)
            kinds = caught if isinstance(caught, tuple) else (caught,)
            return any(
                isinstance(kind, type) and kind not in _ANYTHING and isinstance(error, kind)
                for kind in kinds
            )
    return False


def _value(name: ast.expr, frame: FrameType) -> object:
    match name:
        case ast.Name(id=text):
            spaces = (frame.f_locals, frame.f_globals, frame.f_builtins)
            return next((space[text] for space in spaces if text in space), None)
        case ast.Attribute(value=of, attr=text):
            return getattr(_value(of, frame), text, None)
    return None
