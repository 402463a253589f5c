"""Fault schedules, whose text form is the input of a cluster's crash.

    seed 7
    1.0 partition n1 | n2 n3
    4.5 kill n2
    6.0 start n2
    9.0 end

Every subset of the steps is a valid schedule, because a step that does not apply is skipped. At
`end` the cuts are removed, and the nodes that are paused or down come back.
"""

from __future__ import annotations

import dataclasses
from typing import Final

FAULT_ACTIONS: Final = ("kill", "stop", "pause", "wipe", "partition", "one-way", "join", "leave")
"""The actions that count as faults. `wipe` kills a node if necessary, and empties its folder."""
REPAIRS: Final = ("start", "resume", "heal")
LEADER: Final = "leader"
"""A node name that stands for the current leader, or for the first node if none is known."""
OTHERS: Final = "others"
"""A name in the second group of a cut that stands for all nodes outside the first."""


@dataclasses.dataclass(frozen=True, slots=True)
class Step:
    """One action, at the seconds since the cluster first became healthy."""

    time_s: float
    action: str
    nodes: tuple[str, ...] = ()
    """The nodes to act on. For `start` and `resume`, none means all to which that applies."""
    targets: tuple[str, ...] = ()
    """The second group of a cut. With `one-way`, it receives nothing from `nodes`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Schedule:
    """The steps of one trial, the time at which it heals, and the seed of its workload."""

    steps: tuple[Step, ...]
    end_s: float
    seed: int = 0
