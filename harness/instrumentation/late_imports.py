"""Treats a module that is imported during an execution as if it had been imported at start-up.

The module's words are added to the dictionary. The branches that its top level takes are not
credited to the input that happened to import it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any, TypeVar, cast

from fuzzfarm.harness.instrumentation import branch_counts, traced_counts
from fuzzfarm.targets.support.unpatched import unpatched

Function = TypeVar("Function", bound=Callable[..., None])
_learn: Callable[[], None] | None = None
_depth = 0


def begin(learn: Callable[[], None]) -> None:
    """Treat all further imports as late ones, and call `learn` after each."""
    global _learn  # noqa: PLW0603 - imports belong to the process
    _learn = unpatched(learn)


def have_begun() -> bool:
    """Return whether the subject is loaded, so that any import is a late one."""
    return _learn is not None


def observed(execute: Function) -> Function:
    """Wrap a function that runs a module's top level, so that a late import adds words but no
    coverage.
    """
    learn = _learn
    if learn is None:
        return execute

    def execute_late(*arguments: Any) -> None:
        global _depth  # noqa: PLW0603 - see `begin`
        before, traced = branch_counts.save(), traced_counts.save()
        _depth += 1
        try:
            execute(*arguments)
        finally:
            _depth -= 1
        # The coverage of a failing import stays, because it belongs to a failing execution.
        if not _depth:
            with contextlib.suppress(RecursionError, MemoryError):  # the import itself succeeded
                learn()
        branch_counts.restore(before)
        traced_counts.restore(traced)

    return cast(Function, execute_late)
