"""The record of one step on a scheduler, or of one question to a function or a matcher."""

from __future__ import annotations

from typing import Any, NamedTuple

from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.interface import Behavior


class Action(NamedTuple):
    """An operation of the table, `next_time`, `matches`, or one of the following steps.

    - `create`, `reopen` and `close` are the life cycle.
    - `behave` changes the callback of a job.
    - `wait` lets `seconds` pass after its `anchor`.
    - `look` is the time at which a script counts the runs, and `recount` the one from which.
    """

    name: str
    at_s: float = 0.0
    job: str = ""
    expression: str = ""
    zone: str = "UTC"
    is_valid: bool = True
    """Whether the subject has to accept the expression."""
    seconds: float = 0
    """The interval, the delay until a job is due, or the length of a wait."""
    anchor: str = "now"
    """The job from whose next due time a wait counts, or `now`."""
    behavior: Behavior | None = None
    is_closed: bool = True
    """Whether the scheduler is closed before it is reopened."""
    ticks: int = 1
    """How often a tick is made, because an exception ends it."""

    @property
    def is_question(self) -> bool:
        """Whether the step needs no scheduler, and so has a timeline of its own."""
        return self.name in ("next_time", "matches")

    @property
    def due_s(self) -> float:
        """The due time of a one-off job. It is a whole second, which any scheduler can keep."""
        return float(int(self.at_s) + self.seconds)

    @property
    def values(self) -> dict[str, Any]:
        """The value for each role that a parameter of the user's code may have."""
        return {
            "name": self.job,
            "expression": self.expression,
            "zone": self.zone,
            "now": moment_of(self.at_s, "UTC" if self.job else self.zone),
            "interval": self.seconds,
            "due": moment_of(self.due_s, self.zone),
        }
