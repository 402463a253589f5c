"""The state machine for the user's node, whose simulated seconds cost far more than our own.

Most histories are therefore *brief*. They wait until a failure is noticed, and not for the declared
timeouts, and end once the nodes have agreed for a few ticks. The deadlines are the same for all.
"""

from __future__ import annotations

from typing import Final, NamedTuple, TypeVar

from hypothesis import strategies as st
from hypothesis.stateful import initialize, rule

from fuzzfarm.targets.gossip.checks.machine.schedules import WorstOrders
from fuzzfarm.targets.gossip.checks.machine.steps import (
    OLD_SEEDS,
    PAST_DEADLINES,
    PAST_DETECTION,
    SEEDS,
    THOROUGH_SEEDS,
)
from fuzzfarm.targets.toolkit import revisions
from fuzzfarm.targets.toolkit.rules import depends_on
from fuzzfarm.targets.toolkit.world.fault_rules import HOSTS

T = TypeVar("T")
_BRIEF_TICKS: Final = 5
"""The longest delay in a brief history."""
_DATAGRAMS_OF_STATE: Final = 2
_LONGEST_VALUE_BYTES: Final = 400
_VALUES_IN_DATAGRAM: Final = 8


class _Kind(NamedTuple):
    """A kind of history, and the seeds with which `begin` starts one."""

    name: str
    seeds: range


def _weighted(weights: dict[T, int]) -> st.SearchStrategy[T]:
    """Return a strategy with the first value at both ends, which searches prefer."""
    values = [value for value, weight in weights.items() for _ in range(weight)]
    half = weights[values[0]] // 2
    return st.sampled_from(values[half:] + values[:half])


_BRIEF: Final = _Kind("brief", range(THOROUGH_SEEDS, OLD_SEEDS))
_ANY_LONG: Final = _Kind("any but brief", range(SEEDS))
_KINDS: Final = _weighted(
    {
        _BRIEF: 34,
        _Kind("patient", range(THOROUGH_SEEDS, OLD_SEEDS)): 3,
        _Kind("old", range(OLD_SEEDS, SEEDS)): 2,
        _Kind("thorough", range(THOROUGH_SEEDS)): 1,
    }
)
_SIZES: Final = _weighted({2: 26, 3: 12, 4: 1, 5: 1})


class OwnCluster(WorstOrders):
    """A revision of `WorstOrders`, which replays the test cases that were stored before."""

    judges_errors = True
    is_trial = False
    """Whether a few histories decide if a feature holds, so that none of them may be brief."""
    is_brief = False
    damage_seed = 0

    @initialize(data=st.data())
    def prepare(self, data: st.DataObject) -> None:
        """Draw the kind of history, and start its cluster."""
        revisions.mark(data)
        kind = _ANY_LONG if self.is_trial else data.draw(_KINDS)
        self.is_brief = kind is _BRIEF
        count = data.draw(_SIZES)
        position = data.draw(st.integers(0, SEEDS - 1))
        seed = kind.seeds[position % len(kind.seeds)]
        self.damage_seed = data.draw(st.integers(0, 2**16))
        self.begin(count, seed)

    def begin(self, count: int, seed: int) -> None:
        """Start the cluster. This is no rule here, because `prepare` calls it."""
        super().begin(count, seed)

    @rule(seconds=st.sampled_from((1.0, 0.1, 5.0, PAST_DETECTION, PAST_DEADLINES)))
    def wait(self, seconds: float) -> None:
        """Advance virtual time. A brief history waits only until its failures are noticed."""
        if self.is_brief and seconds >= PAST_DETECTION:
            self.cluster.run_until_noticed()
        else:
            super().wait(seconds)

    @rule(one=HOSTS, other=HOSTS, seconds=st.sampled_from((0.5, 3.0, 20.0)))
    def delay(self, one: int, other: int, seconds: float) -> None:
        """Delay the datagrams from one node to another, so that other traffic overtakes them."""
        if self.is_brief:
            seconds = min(seconds, _BRIEF_TICKS * self.features.tick)
        super().delay(one, other, seconds)

    @rule(one=HOSTS)
    def outgrow(self, one: int) -> None:
        """Write values of which each fits into a datagram, but not all together."""
        depends_on("max-datagram")
        most_bytes = self.features.max_datagram
        size = min(_LONGEST_VALUE_BYTES, 1 + most_bytes // _VALUES_IN_DATAGRAM)
        numbers = range(_DATAGRAMS_OF_STATE * most_bytes // size)
        if self.can_write(one):
            self.cluster.fill(self.member(one), numbers, size)

    def check_final_state(self) -> None:
        """Require convergence. Damage comes last, because a node may believe what it has read."""
        if self.is_trial:  # its rules may let no time pass
            self.cluster.prolong_failures()
        if self.is_brief:
            self.cluster.finish_briefly()
        else:
            self.cluster.finish()
        if self.features.survives_damage:
            self.cluster.damage(self.damage_seed)
