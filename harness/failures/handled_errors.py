"""Detects whether a function catches an error from the same call elsewhere in its body.

A typical check ignores inputs that a parser rejects, and then makes the parser read the subject's
own output. All errors from that second call are one bug, whatever the parser complains about.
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
"""The exception types that are too broad to show that a function expects a particular error."""
_RUNNERS: Final = (
    "fuzzfarm.harness.engines.choices.",
    "fuzzfarm.harness.workers.",
    "fuzzfarm.targets.support.libraries.",
    "hypothesis.",
)
"""The modules around a check, whose source would take a third of a replay to parse."""


def is_known(entry: TracebackType, error: BaseException, statement: str) -> bool:
    """Return whether the frame's function catches this error around the call in `statement`
    elsewhere, but not at the failing line.
    """
    frame, called = entry.tb_frame, statement.partition("(")[0].strip()
    if not frame.f_code.co_exceptiontable or not called:
        return False
    if str(frame.f_globals.get("__name__")).startswith(_RUNNERS):
        return False
    try:
        body = _body(frame)
    except Exception:  # the source is unavailable, or differs from the code that ran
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
    """Return the statements of the frame's function, with line numbers relative to its first
    line."""
    code = frame.f_code
    lines = linecache.getlines(code.co_filename, frame.f_globals)[code.co_firstlineno - 1 :]
    return _first_block(tuple(lines))


@functools.lru_cache(maxsize=256)  # a recursion has the same function in a thousand frames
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
    """Yield the names of the functions that these statements call, as written in the source."""
    for statement in statements:
        for node in ast.walk(statement):
            if isinstance(node, ast.Call):
                yield ast.unparse(node.func)


def _within(statements: list[ast.stmt], line: int) -> bool:
    return any(one.lineno <= line <= (one.end_lineno or 0) for one in statements)


def _catches(names: ast.expr | None, frame: FrameType, error: BaseException) -> bool:
    """Return whether an `except` clause with these names catches the error.

    Only plain and dotted names are resolved.
    """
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
