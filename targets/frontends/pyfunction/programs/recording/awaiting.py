"""Observes the outcome of an awaitable that a recorded call has returned.

A program awaits every such result, so the outcome is the result of its step.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import sys
from collections.abc import Awaitable, Callable, Generator
from types import CoroutineType
from typing import Any, Final, NamedTuple

METHODS: Final = ("__await__", "__aenter__")
"""The methods through which a test gets the outcome of one of the package's own awaitables."""


class Listener(NamedTuple):
    """The receivers of one outcome."""

    returned: Callable[[Any], None]
    raised: Callable[[Exception], None]


class Awaitables:
    """The awaitables of the current test."""

    def __init__(self) -> None:
        self._waiting: dict[int, tuple[object, Listener]] = {}
        """The listener for each object, which is kept so that its `id` stays unique."""

    def watched(self, result: Any, listener: Listener) -> Any:
        """Return what the test gets in place of an awaitable result."""
        if type(result) is CoroutineType:
            coroutine: Any = _observed(result, listener)
            coroutine.__name__ = result.__name__
            coroutine.__qualname__ = result.__qualname__
            return coroutine
        if hasattr(type(result), "add_done_callback"):
            result.add_done_callback(functools.partial(_future_ended, listener))
        else:  # a test may use its methods, so only its class can be changed
            self._waiting[id(result)] = (result, listener)
        return result

    def forget(self) -> None:
        """Stop watching the results that the test has not awaited."""
        self._waiting.clear()

    def wrapped(self, method: Callable[[Any], Any], name: str) -> Callable[[Any], Any]:
        """Return the replacement for one of the `METHODS` of a class."""

        @functools.wraps(method)
        def wrapper(thing: Any) -> Any:
            if id(thing) not in self._waiting:
                return method(thing)
            _, listener = self._waiting.pop(id(thing))
            if name == "__await__":
                return _observed(_Steps(method(thing)), listener).__await__()
            return _observed(method(thing), listener)

        return wrapper


class _Steps(NamedTuple):
    """The result of an `__await__` method, as an awaitable."""

    steps: Generator[Any, Any, Any]

    def __await__(self) -> Generator[Any, Any, Any]:
        return self.steps


def is_awaitable(result: object) -> bool:
    """Return whether a result can be awaited, without running any of its code."""
    return any("__await__" in vars(base) for base in type(result).__mro__)


def mark_as_coroutine_function(wrapper: Any) -> None:
    """Let frameworks know that a plain function returns a coroutine, so that they await it."""
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(wrapper)
    else:  # only asyncio's own test knows a mark
        wrapper._is_coroutine = vars(importlib.import_module("asyncio.coroutines"))["_is_coroutine"]


async def _observed(awaitable: Awaitable[Any], listener: Listener) -> Any:
    try:
        value = await awaitable
    except Exception as error:  # any error is an outcome to record, and the test still gets it
        listener.raised(error)
        raise
    listener.returned(value)
    return value


def _future_ended(listener: Listener, future: Any) -> None:
    if future.cancelled():
        return
    if (error := future.exception()) is None:
        listener.returned(future.result())
    else:
        listener.raised(error)
