"""The facts about a call that has raised an error."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.programs.model.knowledge import KnownCallable, Place
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, Step

DEEP: Final = 3
"""The number of the package's functions on the stack from which on a failure is deep.

A wrong argument usually fails in the called function or in a direct helper.
"""


class FailedStep(NamedTuple):
    """The last step of a program, with its error."""

    known: KnownCallable
    error: BaseException
    program: Program
    places: Sequence[Place]
    """The values in the whole program."""
    depth: int
    """The number of the package's functions that the error has passed."""

    @property
    def step(self) -> Step:
        """The step that has failed."""
        return self.program.steps[-1]

    @property
    def message(self) -> str:
        """The beginning of the error's message."""
        return message_of(self.error)


def message_of(error: BaseException) -> str:
    """Return the beginning of an error's message."""
    try:
        return str(error)[:300]
    except Exception:  # the package's `__str__` may raise
        return ""
