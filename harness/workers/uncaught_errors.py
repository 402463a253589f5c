"""Turns uncaught exceptions in threads and asyncio tasks into failures. Python would only print
them.

They are recorded when they occur, and raised when the current input finishes.
"""

from __future__ import annotations

import contextlib
import gc
import sys
import threading
import time
from typing import Any, Final

PATIENCE_S: Final = 1.0
"""The wall-clock seconds that a replay waits for threads to finish after an input has run."""

noted: Final[list[BaseException]] = []
"""The errors recorded since the last `raise_first`, oldest first."""

_usual: Final[dict[tuple[Any, str], Any]] = {}
"""The hooks that `listen` has replaced, by their owner and name."""


def listen() -> None:
    """Start recording uncaught errors. Tasks are covered only if asyncio is already imported."""
    _replace(threading, "excepthook", _of_thread)
    loops: Any = sys.modules.get("asyncio.base_events")
    if loops is not None:
        _replace(loops.BaseEventLoop, "default_exception_handler", _of_task)


def stop_listening() -> None:
    """Restore the hooks that print uncaught errors, in a process that the code under test has
    forked.
    """
    for (owner, name), usual in _usual.items():
        if getattr(owner, name) in (_of_thread, _of_task):
            setattr(owner, name, usual)


def _replace(owner: Any, name: str, hook: object) -> None:
    _usual.setdefault((owner, name), getattr(owner, name))
    setattr(owner, name, hook)


def raise_first() -> None:
    """Raise the oldest recorded error, and discard all others."""
    error = noted[0]
    noted.clear()
    raise error


def settle(before: set[threading.Thread]) -> None:
    """Wait for non-daemon threads that are not in `before`, and raise the first uncaught error.

    A garbage collection makes abandoned asyncio tasks report their exceptions first.
    """
    end_s = time.monotonic() + PATIENCE_S
    for thread in set(threading.enumerate()) - before:
        if not thread.daemon:
            thread.join(max(0.0, end_s - time.monotonic()))
    if "asyncio" in sys.modules:
        gc.collect()
    if noted:
        raise_first()


def _of_thread(arguments: threading.ExceptHookArgs) -> None:
    if arguments.exc_value is not None and not isinstance(arguments.exc_value, SystemExit):
        noted.append(arguments.exc_value)


def _of_task(_loop: object, context: dict[str, Any]) -> None:
    error = context.get("exception")
    with contextlib.suppress(KeyError):
        if isinstance(error, Exception) and "never retrieved" in context["message"]:
            noted.append(error)
