"""The steps of the check: clients that write, and what happens to machines and networks."""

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
"""Virtual seconds in which a primary notices that it is alone, or another one is elected."""


class Steps(RuleBasedStateMachine):
    """No row is lost that was told to count, and there is one primary at most."""

    make: ClassVar[Any]
    cluster: Cluster

    @initialize(count=st.sampled_from((3, 5)), seed=st.integers(0, 9))
    def begin(self, count: int, seed: int) -> None:
        """A cluster that has a primary."""
        self.cluster = Cluster(type(self).make, count, seed)
        self.cluster.settle()

    def host(self, number: int) -> Host:
        """One of the nodes."""
        return self._one_of(self.cluster.hosts, number)

    def leader(self, number: int) -> Host:
        """One of those that take writes, or any node when there is none."""
        return self._one_of(self.cluster.primaries or self.cluster.hosts, number)

    def _one_of(self, hosts: list[Host], number: int) -> Host:
        found = hosts[number % len(hosts)]
        mark(found.name, self.cluster.world.loop.time())
        return found

    @rule(seconds=st.sampled_from((1.0, 0.1, 5.0, LONG_S)))
    def wait(self, seconds: float) -> None:
        """Time passes."""
        self.cluster.run(seconds)

    @rule(number=HOSTS, count=st.integers(1, 4), seconds=st.sampled_from((0.0, 0.01, 1.0)))
    def write(self, number: int, count: int, seconds: float) -> None:
        """Clients write to a primary."""
        for _ in range(count):
            self.cluster.write(self.leader(number))
        self.cluster.run(seconds)

    @rule(number=HOSTS)
    def write_to_anybody(self, number: int) -> None:
        """A client does not know who the primary is, and writes to another node."""
        replicas = [host for host in self.cluster.running if host not in self.cluster.primaries]
        if replicas:
            self.cluster.write(replicas[number % len(replicas)])

    @rule(number=HOSTS, seconds=st.sampled_from((0.0, LONG_S)))
    def kill(self, number: int, seconds: float) -> None:
        """A primary dies; perhaps another one is elected."""
        self.leader(number).kill()
        self.cluster.run(seconds)

    @rule(number=HOSTS)
    def restart(self, number: int) -> None:
        """A node is started again, with what it has on disk."""
        self.cluster.start(self.host(number))

    @rule(number=HOSTS, seconds=st.sampled_from((LONG_S, 1.0)))
    def cut_off(self, number: int, seconds: float) -> None:
        """A primary is alone, and clients go on writing to it."""
        alone = self.leader(number)
        self.cluster.cut_off(alone)
        self.cluster.write(alone)
        self.cluster.run(seconds)

    @rule(first=st.integers(1, 4))
    def part(self, first: int) -> None:
        """The network falls into two halves."""
        addresses = [host.address for host in self.cluster.hosts]
        self.cluster.world.network.part(addresses[:first], addresses[first:])

    @rule()
    def heal(self) -> None:
        """The network is whole again."""
        self.cluster.world.network.heal()

    @rule(one=HOSTS, other=HOSTS, seconds=st.sampled_from((0.3, 1.5, 5.0)))
    def delay(self, one: int, other: int, seconds: float) -> None:
        """Bytes from one node to another come late."""
        source, target = self.host(one), self.host(one + 1 + other)
        if source is not target:
            link = self.cluster.world.network.link(source.address, target.address)
            link.delay_s = seconds

    @rule(number=HOSTS)
    def pause(self, number: int) -> None:
        """A machine stands still."""
        self.host(number).pause()

    @rule(number=HOSTS)
    def resume(self, number: int) -> None:
        """A machine that stood still goes on as if nothing had happened."""
        self.host(number).resume()

    @rule()
    def settle(self) -> None:
        """All mishaps are over."""
        self.cluster.settle()

    @rule(number=HOSTS, wiped=st.booleans())
    def join(self, number: int, wiped: bool) -> None:
        """A node that was away comes to a healthy cluster, perhaps with an empty disk. The primary
        stays who it is."""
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
        """Number of the epoch that a node is in."""
        return int(self.cluster.nodes[host].database.epoch)

    def must_lead(self, primary: Host, epoch: int, other: Host) -> None:
        """Violation when a node that came to a healthy cluster has ended the primary's epoch."""
        if self.cluster.primaries != [primary] or self.epoch(primary) != epoch:
            raise Violation("cluster: a node that joins displaces a healthy primary", other.name)

    def teardown(self) -> None:
        """Whatever was done, there is one primary in the end, and all rows are there."""
        cluster = getattr(self, "cluster", None)
        if cluster is not None:
            try:
                cluster.settle()
            finally:
                cluster.world.close()
