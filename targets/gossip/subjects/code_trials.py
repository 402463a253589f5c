"""The features that a run tries on the user's node."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.gossip.interface import EVENTUAL, Implementation
from fuzzfarm.targets.kit.trials import Trial, Trials

_VALUES: Final = (
    ("heals", True, ("part", "cut", "pause")),
    ("map", EVENTUAL, ("write", "write_at_once", "take_turns", "delete", "fail_early", "part")),
    ("leaves-within", 10, ("leave", "upgrade")),
    ("secret", True, ("stranger",)),
    ("clock-jumps", True, ("set_clock", "kill", "restart")),
    ("moves", True, ("restart", "kill")),
    ("stalls", True, ("hold_up", "resume")),
    ("discovers", True, ("part", "kill", "restart")),
    ("survives-damage", True, ()),
)
"""The features that have a usual value, each with its rules. Only an author knows the others."""


def _features(_subject: Implementation) -> Iterator[Trial]:
    for key, value, steps in _VALUES:
        yield Trial(key, value, ("machine",), steps=(*steps, "settle"), cost=3)


TRIALS: Final = Trials(_features)
