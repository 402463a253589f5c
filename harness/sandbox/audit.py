"""One audit hook for all parts of a child process that check audit events.

Each hook costs a call for every event, including frequent ones such as `id`, and cannot be removed.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from types import FrameType
from typing import Any, Final

Listener = Callable[[str, tuple[Any, ...]], None]
"""A function of an event and its arguments. An exception from it aborts the audited call."""

_REDIRECTION: Final = "fuzzfarm.harness.sandbox.redirection"
_listeners: Final[dict[str, tuple[Listener, ...]]] = {}


def listen(events: Iterable[str], listener: Listener) -> None:
    """Call `listener` for these events from now on, before any earlier listener."""
    is_first = not _listeners
    for event in events:
        _listeners[event] = (listener, *_listeners.get(event, ()))
    if is_first and _listeners:
        sys.addaudithook(_hook)


def caller_of(frame: FrameType) -> FrameType:
    """Return the frame that made an audited call, if `frame` only redirected its paths."""
    while frame.f_back and frame.f_globals.get("__name__") == _REDIRECTION:
        frame = frame.f_back
    return frame


def _hook(event: str, arguments: tuple[Any, ...]) -> None:
    if event in _listeners:
        for listener in _listeners[event]:
            listener(event, arguments)
