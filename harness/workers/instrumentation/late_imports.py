"""Treats a module that is imported during an execution as if it had been imported at start-up.

The module's words are added to the dictionary. The branches that its top level takes are not
credited to the input that happened to import it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Any, TypeVar, cast

from fuzzfarm.harness.workers.instrumentation import branch_counts, traced_counts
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


@contextlib.contextmanager
def uncounted() -> Iterator[None]:
    """Return a context whose branches are forgotten, unless it ends with an error."""
    before, traced = branch_counts.save(), traced_counts.save()
    yield
    branch_counts.restore(before)
    traced_counts.restore(traced)


def observed(execute: Function) -> Function:
    """Wrap a function that runs a module's top level, so that a late import adds words but no
    coverage.
    """
    learn = _learn
    if learn is None:
        return execute

    def execute_late(*arguments: Any) -> None:
        global _depth  # noqa: PLW0603 - see `begin`
        # The coverage of a failing import stays, because it belongs to a failing execution.
        with uncounted():
            _depth += 1
            try:
                execute(*arguments)
            finally:
                _depth -= 1
            if not _depth:
                with contextlib.suppress(RecursionError, MemoryError):  # the import has succeeded
                    learn()

    return cast(Function, execute_late)
