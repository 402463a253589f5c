"""The hook through which another program chooses the jobs of a run while it is in progress."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from fuzzfarm.harness.events.events import Event
    from fuzzfarm.harness.events.stop_reason import StopReason
    from fuzzfarm.harness.runs.slots import Slots


class Steering(Protocol):
    """The source of a run's work. A steered run starts without jobs, and never ends by itself."""

    @property
    def ending(self) -> StopReason | None:
        """The reason for which the run has to end, or None until then."""

    def steer(self, slots: Slots) -> Iterable[tuple[str | None, Event]]:
        """Add, suspend and weigh jobs, and yield events with the names of their jobs.

        The supervisor calls this in each iteration of its main loop.
        """

    def report_ended(self, names: Sequence[str]) -> None:
        """Note that these jobs have no work left, and that their last events have been emitted."""
