"""The interface between an engine and a check that plans its own inputs from earlier outcomes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, Protocol


class Proposal(NamedTuple):
    """The next input to run."""

    data: bytes
    is_trial: bool = False
    """Whether the planner only wants the outcome, so that no failure or coverage is recorded."""
    is_shrunk: bool = False
    """Whether it may replace a larger input of a known failure. Other inputs may be small only
    because they rely on data that earlier ones have left.
    """


class PlanOutcome(NamedTuple):
    """The result of an execution."""

    data: bytes
    is_new: bool
    """Whether the input has passed and has reached new coverage."""
    failure: str | None
    """The fingerprint of its failure, or None."""
    operands: Callable[[], Sequence[tuple[Any, Any]]] = tuple
    """A function that returns the values that the subject has compared, until the next execution.

    A server reports all of them as bytes.
    """
    is_established: bool = False
    """Whether an earlier run has shrunk the failure on this code."""


class Planner(Protocol):
    """The source of all new inputs of a check."""

    def propose(self) -> Proposal:
        """Return the next input."""

    def observe(self, outcome: PlanOutcome) -> None:
        """Learn from the execution that has just ended, which may be that of a stored input."""

    def has_written(self) -> bool:
        """Return whether the latest execution has probably changed the subject's data."""
