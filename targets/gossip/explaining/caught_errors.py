"""Observes the exceptions that a node catches itself, as most real nodes do around a message."""

from __future__ import annotations

import ast
import asyncio
import contextlib
import functools
import linecache
import sys
from collections.abc import Iterator, Sequence
from types import FrameType
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.gossip.checks.machine.node_errors import OF_THE_NETWORK, NodeErrors, Route
from fuzzfarm.targets.toolkit.source_lines import LastLine
from fuzzfarm.targets.toolkit.world.loop import LIFE

_CONTROL_FLOW: Final = (StopIteration, StopAsyncIteration, asyncio.QueueEmpty, *OF_THE_NETWORK)


@contextlib.contextmanager
def observing(errors: NodeErrors, modules: Sequence[str]) -> Iterator[None]:
    """Add the exceptions that these modules catch to `errors`. This is too slow for a search."""
    is_own = LastLine(modules).is_own

    def on_call(frame: FrameType, _event: str, _argument: object) -> Any:
        return on_event if is_own(frame) else None

    def on_event(_frame: FrameType, event: str, argument: Any) -> Any:
        if event == "exception":
            _, error, traceback = argument
            if isinstance(error, Exception):
                return functools.partial(after, error.with_traceback(traceback))
        return on_event

    def after(error: Exception, frame: FrameType, event: str, argument: object) -> Any:
        """Handle the event after an exception, which is a line only if a handler has begun."""
        life = LIFE.get()
        if event == "line" and life is not None and not _is_expected(error, frame):
            errors.add(error, life, Route.HANDLER)
        return on_event(frame, event, argument)

    previous = sys.gettrace()
    sys.settrace(on_call)
    try:
        yield
    finally:
        sys.settrace(previous)


def _is_expected(error: Exception, handler: FrameType) -> bool:
    """Return whether an exception is a way to ask, as in `try: table[key]; except KeyError`."""
    if isinstance(error, _CONTROL_FLOW):
        return True
    entry = rejections.innermost(error)
    is_named = type(error).__name__ in handler.f_code.co_names
    if not is_named or entry.tb_frame is not handler or rejections.is_raise(entry):
        return False
    return not _gives_up(handler.f_code.co_filename, entry.tb_lineno)


@functools.cache
def _gives_up(file: str, line: int) -> bool:
    """Return whether an exception in this line makes its `try` statement skip further work."""
    try:
        tree = ast.parse("".join(linecache.getlines(file)))
    except SyntaxError:  # the file has changed since it was imported
        return False
    guards = [node for node in ast.walk(tree) if isinstance(node, ast.Try) and _guards(node, line)]
    if not guards:
        return False
    innermost = guards[-1]
    if len(innermost.body) > 1:
        return True
    if isinstance(innermost.body[0], ast.Return):  # its handlers return a default instead
        return False
    endings = (handler.body[-1] for handler in innermost.handlers)
    return any(isinstance(ending, ast.Return | ast.Continue) for ending in endings)


def _guards(statement: ast.Try, line: int) -> bool:
    return bool(statement.handlers) and statement.lineno <= line < statement.handlers[0].lineno
