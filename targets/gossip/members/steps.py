"""The rules of the check `members`, which Hypothesis draws. Each step takes real seconds."""

from __future__ import annotations

import pathlib
from collections.abc import Callable
from typing import ClassVar, Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from fuzzfarm.targets.gossip.members.cluster import Cluster, Place
from fuzzfarm.targets.gossip.members.system import System

MOST: Final = 5
"""The largest number of members in a cluster."""
PLACES: Final = st.integers(0, MOST - 1)
NOTICED: Final = st.booleans()
"""The strategy for whether the cluster may converge before the next step."""


class Members(RuleBasedStateMachine):
    """A state machine whose cluster must finally converge and stay converged."""

    system: ClassVar[System]
    folder: ClassVar[pathlib.Path]
    clusters: ClassVar[list[Cluster]]
    """The clusters that have been created so far."""
    cluster: Cluster

    @initialize(count=st.integers(3, MOST))
    def begin(self, count: int) -> None:
        """Start a small cluster and wait until it converges."""
        folder = self.folder / str(len(self.clusters))
        folder.mkdir()
        self.cluster = Cluster(self.system, folder)
        self.clusters.append(self.cluster)
        for _ in range(count):
            self.cluster.add()
        self.cluster.settle()

    def place(self, number: int) -> Place:
        """Return the member with this number, modulo the size of the cluster."""
        return self.cluster.places[number % len(self.cluster.places)]

    def wait(self, noticed: bool) -> None:
        """Wait until the cluster converges, if `noticed` is set."""
        if noticed:
            self.cluster.settle()

    def teardown(self) -> None:
        """Check that the cluster finally converges and stays converged, then stop it."""
        cluster = getattr(self, "cluster", None)
        if cluster is not None:
            try:
                # Hypothesis abandons some runs before their first step.
                if cluster.failure is None and len(cluster.told) > len(cluster.places):
                    cluster.settle(steady_s=self.system.notices_s)
            finally:
                cluster.close()


class Mishaps(Members):
    """A state machine in which members fail and return under the same name and address.

    A rule that selects a member that is already down brings that member back instead.
    """

    @rule(one=PLACES, noticed=NOTICED)
    def kill(self, one: int, noticed: bool) -> None:
        """Kill a member."""
        self._strike(one, self.cluster.kill, noticed)

    @rule(one=PLACES, noticed=NOTICED)
    def pause(self, one: int, noticed: bool) -> None:
        """Pause a member."""
        self._strike(one, self.cluster.pause, noticed)

    @rule(one=PLACES, noticed=NOTICED)
    def leave(self, one: int, noticed: bool) -> None:
        """Make a member leave gracefully."""
        self._strike(one, self.cluster.leave, noticed)

    def _strike(self, one: int, harm: Callable[[Place], None], noticed: bool) -> None:
        awake, place = self.cluster.awake, self.place(one)
        if place not in awake:
            self.cluster.bring_back(place)
        elif len(awake) > 1:  # another member must remain to observe the failure
            harm(place)
        self.wait(noticed)


class Moves(Members):
    """A state machine in which killed members return with a new address or a new name.

    No member is paused here. If all others moved during the pause, that member could not find them.
    """

    @rule(one=PLACES)
    def move(self, one: int) -> None:
        """Kill a member and restart it under the same name at a new address.

        The name stays taken until the other members have detected the crash.
        """
        place = self.place(one)
        self.cluster.kill(place)
        self.cluster.settle()
        self.cluster.move(place)
        self.cluster.start(place)

    @rule(one=PLACES, noticed=NOTICED)
    def replace(self, one: int, noticed: bool) -> None:
        """Kill a member and start one with a new name at its address."""
        place = self.place(one)
        self.cluster.kill(place)
        self.wait(noticed)
        self.cluster.replace(place)
