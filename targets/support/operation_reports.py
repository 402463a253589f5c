"""Carries the evidence on an API's operations from the check to the worker that runs it."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

FIX: Final = "; "
"""The separator before the fix, in the reason for an operation that the server has turned away."""

listeners: Final[list[Callable[[tuple[str, ...], bool, str], object]]] = []
success_listeners: Final[list[Callable[[tuple[str, ...], bool, str], object]]] = []


def report(labels: Iterable[str], detail: str, *, is_tested: bool = False) -> None:
    """Report what shows that these operations were tested, or the reason why they were not."""
    if names := tuple(sorted(labels)):
        for listener in listeners:
            listener(names, is_tested, detail)


def report_success(label: str, answer: str, *, has_succeeded: bool) -> None:
    """Report an operation's first success, or its most common answer while it has had none."""
    for listener in success_listeners:
        listener((label,), has_succeeded, answer)
