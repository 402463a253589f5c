"""The terms in which the parts of the planner ask for executions."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import NamedTuple

from fuzzfarm.targets.frontends.api.responses import Exchange
from fuzzfarm.targets.frontends.api.steps import Step


class Order(NamedTuple):
    """A sequence to run. The flags are those of `planners.Proposal`."""

    steps: Sequence[Step]
    is_trial: bool = False
    is_shrunk: bool = False


class Run(NamedTuple):
    """A sequence that has run, with the fingerprint of its failure if it had one."""

    steps: list[Step]
    history: list[Exchange]
    failure: str | None

    @property
    def has_succeeded(self) -> bool:
        """Whether the last request was sent and has succeeded."""
        return len(self.history) == len(self.steps) and self.history[-1].is_success


Task = Generator[Order, Run, None]
"""A series of executions, each of which may depend on the results of the earlier ones."""
