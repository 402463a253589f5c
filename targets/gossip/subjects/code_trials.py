"""The features that a run tries on the user's node."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials
from fuzzfarm.targets.gossip.interface import EVENTUAL, Implementation

_VALUES: Final = {
    "heals": True,
    "leaves-within": 10,
    "map": EVENTUAL,
    "secret": True,
    "discovers": True,
    "moves": True,
    "stalls": True,
    "clock-jumps": True,
}
"""The features with a usual value. The others are numbers that only the node's author knows."""


def _features(_subject: Implementation) -> Iterator[Trial]:
    for key, value in _VALUES.items():
        yield Trial(key, value, ("machine",), cost=3)


TRIALS: Final = Trials(_features)
