"""The basic rules of the check `machine`: client writes, and failures of hosts and the network."""

from __future__ import annotations

from typing import Any, ClassVar

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from fuzzfarm.targets.sqlite_cluster.machine.cluster import Cluster
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hosts import Host
from fuzzfarm.targets.toolkit.world.marks import mark

HOSTS = st.integers(0, 4)
LONG_S = 30.0
"""The virtual seconds that suffice for an isolated primary to step down, or for a new election."""


class Steps(RuleBasedStateMachine):
    """A state machine which checks that no acknowledged row is lost and that each epoch has at most
    one primary.
    """

    make: ClassVar[Any]
    cluster: Cluster

    @initialize(count=st.sampled_from((3, 5)), seed=st.integers(0, 9))
    def begin(self, count: int, seed: int) -> None:
        """Create a cluster and wait until it has a primary."""
        self.cluster = Cluster(type(self).make, count, seed)
        self.cluster.settle()

    def host(self, number: int) -> Host:
        """Return the host that `number` selects."""
        return self._one_of(self.cluster.hosts, number)

    def leader(self, number: int) -> Host:
        """Return a current primary, or any host if there is none."""
        return self._one_of(self.cluster.primaries or self.cluster.hosts, number)

    def _one_of(self, hosts: list[Host], number: int) -> Host:
        found = hosts[number % len(hosts)]
        mark(found.name, self.cluster.world.loop.time())
        return found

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

    @rule(first=st.integers(1, 4))
    def part(self, first: int) -> None:
        """Partition the network into two groups."""
        addresses = [host.address for host in self.cluster.hosts]
        self.cluster.world.network.part(addresses[:first], addresses[first:])

    @rule()
    def heal(self) -> None:
        """Heal the network."""
        self.cluster.world.network.heal()

    @rule(one=HOSTS, other=HOSTS, seconds=st.sampled_from((0.3, 1.5, 5.0)))
    def delay(self, one: int, other: int, seconds: float) -> None:
        """Delay the traffic from one node to another."""
        source, target = self.host(one), self.host(one + 1 + other)
        if source is not target:
            link = self.cluster.world.network.link(source.address, target.address)
            link.delay_s = seconds

    @rule(number=HOSTS)
    def pause(self, number: int) -> None:
        """Pause a host."""
        self.host(number).pause()

    @rule(number=HOSTS)
    def resume(self, number: int) -> None:
        """Resume a paused host."""
        self.host(number).resume()

    @rule()
    def settle(self) -> None:
        """Undo all failures and require that the cluster recovers."""
        self.cluster.settle()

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

    def teardown(self) -> None:
        """Require that the cluster ends with one primary and all acknowledged rows."""
        cluster = getattr(self, "cluster", None)
        if cluster is not None:
            try:
                cluster.settle()
            finally:
                cluster.world.close()
