"""The rules that all state machines for a simulated cluster share.

Hypothesis orders rules by their number of arguments and their name. Adding a rule, or changing its
name or strategies, changes the meaning of the stored inputs of every subclass.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Generic, Protocol, TypeVar

from hypothesis import currently_in_test_context, note
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule

from fuzzfarm.targets.toolkit.world.hosts import Host, World

HOSTS = st.integers(0, 4)
"""The index of a host, which is taken modulo the size of the cluster."""


class SimulatedCluster(Protocol):
    """The part of a cluster that the shared rules use."""

    @property
    def world(self) -> World:
        """The simulated clock and network."""

    @property
    def hosts(self) -> Sequence[Host]:
        """The hosts of all nodes, whether they are running or not."""

    def settle(self) -> None:
        """Undo all failures, and raise Violation unless the cluster recovers."""


ClusterT = TypeVar("ClusterT", bound=SimulatedCluster)


class FaultRules(RuleBasedStateMachine, Generic[ClusterT]):
    """A state machine that partitions the network and pauses hosts.

    A subclass sets `cluster` in its `initialize` rule. It adds the rules that depend on its
    protocol, such as which node to kill and how to restart it.
    """

    cluster: ClusterT

    def host(self, number: int) -> Host:
        """Return the host with this index, and add it to the timeline."""
        return self.select(self.cluster.hosts, number)

    def select(self, hosts: Sequence[Host], number: int) -> Host:
        """Return the one of `hosts` with this index, and add it to the timeline."""
        found = hosts[number % len(hosts)]
        self.add_to_timeline(found)
        return found

    def add_to_timeline(self, host: Host) -> None:
        """Note the host and the virtual time of the current step, for the report's timeline."""
        if currently_in_test_context():
            note(f"# at {self.cluster.world.loop.time():.1f} s: {host.name}")

    @rule(first=st.integers(1, 4))
    def part(self, first: int) -> None:
        """Partition the network between the first `first` hosts and the others."""
        addresses = [host.address for host in self.cluster.hosts]
        self.cluster.world.network.part(addresses[:first], addresses[first:])

    @rule()
    def heal(self) -> None:
        """Remove all network failures."""
        self.cluster.world.network.heal()

    @rule(one=HOSTS)
    def pause(self, one: int) -> None:
        """Pause a host."""
        self.host(one).pause()

    @rule(one=HOSTS)
    def resume(self, one: int) -> None:
        """Resume a paused host."""
        self.host(one).resume()

    @rule()
    def settle(self) -> None:
        """Undo all failures and require that the cluster recovers."""
        self.cluster.settle()

    def check_final_state(self) -> None:
        """Require that the cluster recovers after the last step."""
        self.cluster.settle()

    def teardown(self) -> None:
        """Check the final state and close the simulation, if a cluster was created."""
        if hasattr(self, "cluster"):
            try:
                self.check_final_state()
            finally:
                self.cluster.world.close()
