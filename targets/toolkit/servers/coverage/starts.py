"""Passes the coverage of each server that the launcher has started to the worker's engine."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage

Listener = Callable[[Coverage | None], None]
_started: Final[dict[str, Coverage | None]] = {}
_listeners: Final[dict[str, Listener]] = {}


def announce(name: str, coverage: Coverage | None) -> None:
    """Report that the server with this name is ready, and that its coverage is attached."""
    _started[name] = coverage if coverage is not None and coverage.kind else None
    if name in _listeners:
        _listeners[name](_started[name])


def forget(name: str) -> None:
    """Record that the server with this name has stopped. Its next start may have a probe."""
    _started.pop(name, None)


def listen(name: str, listener: Listener) -> None:
    """Call `listener` after each start of a server, and at once if it has started already.

    The listener receives None if the server has no instrumentation.
    """
    _listeners[name] = listener
    if name in _started:
        listener(_started[name])
