"""Switches on injected bugs in reference subjects, to test that the checks find them.

A reference subject calls `on("name")` at the location of the bug. A process has at most one active
bug, which is switched on before the subject is created.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

_planted = ""


def on(name: str) -> bool:
    """Return whether the injected bug with this name is active in this process.

    Call it once per object rather than in an inner loop.
    """
    return name == _planted


def name() -> str:
    """Return the name of the active bug, or an empty string, to pass on to a child process."""
    return _planted


def plant(name: str) -> None:
    """Switch on this bug for the rest of the process. An empty name switches it off."""
    global _planted  # noqa: PLW0603 - the active bug is a process-wide setting
    _planted = name


@contextlib.contextmanager
def planted(name: str) -> Iterator[None]:
    """Switch on this bug while the context is active, then restore the previous one."""
    before = _planted
    plant(name)
    try:
        yield
    finally:
        plant(before)
