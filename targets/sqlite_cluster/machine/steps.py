"""The basic rules of the check `machine`: client writes, and failures of hosts and the network."""

from __future__ import annotations

from typing import Any, ClassVar

from hypothesis import strategies as st
from hypothesis.stateful import initialize, rule

from fuzzfarm.targets.sqlite_cluster.machine.cluster import Cluster
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.fault_rules import HOSTS, FaultRules
from fuzzfarm.targets.toolkit.world.hosts import Host

LONG_S = 30.0
"""The virtual seconds that suffice for an isolated primary to step down, or for a new election."""


class Steps(FaultRules[Cluster]):
    """A state machine which checks that no acknowledged row is lost and that each epoch has at most
    one primary.
    """

    make: ClassVar[Any]

    @initialize(count=st.sampled_from((3, 5)), seed=st.integers(0, 9))
    def begin(self, count: int, seed: int) -> None:
        """Create a cluster and wait until it has a primary."""
        self.cluster = Cluster(type(self).make, count, seed)
        self.cluster.settle()

    def leader(self, number: int) -> Host:
        """Return a current primary, or any host if there is none."""
        return self.select(self.cluster.primaries or self.cluster.hosts, number)

    @rule(seconds=st.sampled_from((1.0, 0.1, 5.0, LONG_S)))
    def wait(self, seconds: float) -> None:
        """Advance virtual time."""
        self.cluster.run(seconds)

    @rule(number=HOSTS, count=st.integers(1, 4), seconds=st.sampled_from((0.0, 0.01, 1.0)))
    def write(self, number: int, count: int, seconds: float) -> None:
        """Write `count` rows to a primary."""
        for _ in range(count):
            self.cluster.write(self.leader(number))
        self.cluster.run(seconds)

    @rule(number=HOSTS)
    def write_to_anybody(self, number: int) -> None:
        """Write a row to a replica, as a client would that does not know the primary."""
        replicas = [host for host in self.cluster.running if host not in self.cluster.primaries]
        if replicas:
            self.cluster.write(replicas[number % len(replicas)])

    @rule(number=HOSTS, seconds=st.sampled_from((0.0, LONG_S)))
    def kill(self, number: int, seconds: float) -> None:
        """Kill a primary, and possibly wait long enough for an election."""
        self.leader(number).kill()
        self.cluster.run(seconds)

    @rule(number=HOSTS)
    def restart(self, number: int) -> None:
        """Restart a node with its disk intact."""
        self.cluster.start(self.host(number))

    @rule(number=HOSTS, seconds=st.sampled_from((LONG_S, 1.0)))
    def cut_off(self, number: int, seconds: float) -> None:
        """Isolate a primary and write a row to it."""
        alone = self.leader(number)
        self.cluster.cut_off(alone)
        self.cluster.write(alone)
        self.cluster.run(seconds)

    @rule(one=HOSTS, other=HOSTS, seconds=st.sampled_from((0.3, 1.5, 5.0)))
    def delay(self, one: int, other: int, seconds: float) -> None:
        """Delay the traffic from one node to another."""
        source, target = self.host(one), self.host(one + 1 + other)
        if source is not target:
            link = self.cluster.world.network.link(source.address, target.address)
            link.delay_s = seconds

    @rule(number=HOSTS, wiped=st.booleans())
    def join(self, number: int, wiped: bool) -> None:
        """Bring a killed node back into a healthy cluster, possibly with an empty disk.

        The primary must not change.
        """
        self.cluster.settle()
        (primary,) = self.cluster.primaries
        epoch = self.epoch(primary)
        others = [host for host in self.cluster.hosts if host is not primary]
        host = others[number % len(others)]
        host.kill()
        self.cluster.write(primary)
        self.cluster.run(3.0)
        if wiped:
            self.cluster.wipe(host)
        else:
            self.cluster.start(host)
        self.cluster.run(LONG_S)
        self.must_lead(primary, epoch, host)

    def epoch(self, host: Host) -> int:
        """Return the node's current epoch."""
        return int(self.cluster.nodes[host].database.epoch)

    def must_lead(self, primary: Host, epoch: int, other: Host) -> None:
        """Raise Violation if the return of `other` has displaced the primary or changed its
        epoch."""
        if self.cluster.primaries != [primary] or self.epoch(primary) != epoch:
            raise Violation("cluster: a node that joins displaces a healthy primary", other.name)
