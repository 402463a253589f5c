"""The record of how two callers, which are threads or tasks, have taken turns."""

from __future__ import annotations

import dataclasses
from typing import NamedTuple

from fuzzfarm.targets.toolkit.source_lines import SourceLine


class Spot(NamedTuple):
    """A place that a trace function can recognize."""

    function: str
    line: int
    offset: int | None
    """The offset of the next instruction, or None at the beginning of a line."""


class Pause(NamedTuple):
    """The place at which a caller has stopped."""

    caller: int
    """0 for the caller that begins, and 1 for the other."""
    call: int
    """The position of the interrupted call among those of the caller."""
    line: SourceLine | None
    spot: Spot | None = None
    """The exact place, if the thread is there for the first time."""
    depth: int = 0
    """The number of a thread's frames that belong to the code under test."""


@dataclasses.dataclass(slots=True)
class Interleaving:
    """The course of one concurrent run."""

    points: int = 0
    """The number of points at which the first caller could have been interrupted."""
    other_points: int = 0
    """The number of such points in the second of two threads."""
    switches: list[Pause] = dataclasses.field(default_factory=list)
    """The chosen switches that have taken place."""
    has_blocked: bool = False
    """Whether a thread has lost its turn because it had to wait, usually for a lock."""
    stuck: list[Pause] = dataclasses.field(default_factory=list)
    """The callers that wait forever."""
    is_abandoned: bool = False
    """Whether the run was given up, because a caller was in a long wait that takes real time."""
    passed_s: float = 0.0
    """The virtual seconds that have passed while the callers were waiting."""
    library_points: list[int] = dataclasses.field(default_factory=list)
    """The first caller's points that are its first visits of places in libraries."""

    @property
    def has_ended(self) -> bool:
        """Whether all calls have returned or raised."""
        return not (self.stuck or self.is_abandoned)
