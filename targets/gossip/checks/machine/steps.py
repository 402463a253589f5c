"""The rules of the state machine: client operations, and host and network failures."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, ClassVar

from hypothesis import strategies as st
from hypothesis.stateful import initialize, precondition, rule

from fuzzfarm.targets.gossip.checks.machine.cluster import Cluster
from fuzzfarm.targets.gossip.checks.machine.promises import WATCHED
from fuzzfarm.targets.gossip.interface import Member
from fuzzfarm.targets.toolkit.world.fault_rules import HOSTS, FaultRules

KEYS = st.sampled_from(WATCHED)
YEAR_S = 365 * 86_400
NOTICED_S = 40.0
"""The virtual seconds after which every silent node has been detected."""


class Membership(FaultRules[Cluster]):
    """A state machine that injects failures, after which all nodes must agree on the membership."""

    make: ClassVar[Any]

    @initialize(count=st.integers(2, 5), seed=st.integers(0, 9))
    def begin(self, count: int, seed: int) -> None:
        """Start a small cluster and wait until it converges."""
        self.cluster = Cluster(type(self).make, count, seed)
        self.cluster.settle()

    def member(self, number: int) -> Member:
        """Return the host with this number, modulo the size of the cluster."""
        found = self.cluster.members[number % len(self.cluster.members)]
        self.add_to_timeline(found.host)
        return found

    def target(self, one: int, other: int) -> int:
        """Return the index of a node other than `one`, chosen by `other`."""
        count = len(self.cluster.members)
        return (one + 1 + other % (count - 1)) % count

    def link(self, one: int, other: int) -> Any:
        """Return the one-way network link from one node to another."""
        source, target = self.member(one), self.member(self.target(one, other))
        return self.cluster.world.network.link(source.host.address, target.host.address)

    @rule(seconds=st.sampled_from((1.0, 0.1, 5.0, 40.0)))
    def wait(self, seconds: float) -> None:
        """Advance virtual time."""
        self.cluster.run(seconds)

    @rule(one=HOSTS, other=HOSTS)
    def cut(self, one: int, other: int) -> None:
        """Drop all traffic from one node to another, in that direction only."""
        self.link(one, other).is_cut = True

    @rule(one=HOSTS, other=HOSTS)
    def refuse(self, one: int, other: int) -> None:
        """Make sending from one node to another fail with an error."""
        self.link(one, other).refuses = True

    @rule(one=HOSTS, other=HOSTS, seconds=st.sampled_from((0.5, 3.0, 20.0)))
    def delay(self, one: int, other: int, seconds: float) -> None:
        """Delay the datagrams from one node to another, so that other traffic overtakes them."""
        self.link(one, other).delay_s = seconds
        self.cluster.late_s = max(self.cluster.late_s, seconds)

    @rule(one=HOSTS, other=HOSTS, count=st.integers(1, 5), twice=st.booleans())
    def lose(self, one: int, other: int, count: int, twice: bool) -> None:
        """Drop or duplicate the next datagrams on a link."""
        link = self.link(one, other)
        link.lose, link.double = (0, count) if twice else (count, 0)

    @rule(one=HOSTS)
    def kill(self, one: int) -> None:
        """Kill a node, unless it is the last one running."""
        if len(self.cluster.running) > 1:
            self.host(one).kill()

    @rule(one=HOSTS, calm=st.booleans())
    def leave(self, one: int, calm: bool) -> None:
        """Stop a node gracefully. With `calm`, converge first and check that all others notice."""
        member = self.member(one)
        if len(self.cluster.running) < 2 or not member.host.is_running:
            return
        if calm:
            self.cluster.announce_departure(member)
        else:
            member.host.stop()

    @rule()
    def stranger(self) -> None:
        """Start a node with the wrong secret that tries to join the cluster."""
        self.cluster.stranger()

    @rule(one=HOSTS, moves=st.booleans())
    def restart(self, one: int, moves: bool) -> None:
        """Kill and restart a node, possibly at a new address."""
        member = self.member(one)
        member.host.kill()
        if moves:
            member.host.move()
        self.cluster.restart(member)

    @rule(one=HOSTS, number=st.integers(0, 3))
    def hold_up(self, one: int, number: int) -> None:
        """Pause one task of a node while its other tasks continue."""
        self.host(one).pause_task(number)

    @rule(one=HOSTS, seconds=st.sampled_from((-60.0, 60.0, -YEAR_S, 2.0 * YEAR_S)))
    def set_clock(self, one: int, seconds: float) -> None:
        """Move the wall clock of one host forward or back."""
        self.host(one).skew_s += seconds
        self.cluster.promises.clocks_were_set = True

    def check_final_state(self) -> None:
        """Require that the cluster converges and stays converged."""
        self.cluster.settle()
        self.cluster.run(NOTICED_S)
        self.cluster.settle()


class Clients(Membership):
    """A state machine that adds concurrent writes. All nodes must agree on the winning value."""

    def can_write(self, one: int) -> bool:
        """Return whether the node is running and not paused."""
        host = self.host(one)
        return host.is_running and not host.is_paused

    @precondition(lambda self: self.cluster.running)
    @rule(one=HOSTS, key=KEYS, size=st.sampled_from((1, 2000)), ttl=st.sampled_from((None, 15.0)))
    def write(self, one: int, key: str, size: int, ttl: float | None) -> None:
        """Write a key. A large value is transferred separately from the gossip."""
        if self.can_write(one):
            self.cluster.promises.write(self.member(one), key, size, ttl)

    @rule(one=HOSTS, other=HOSTS, key=KEYS)
    def write_at_once(self, one: int, other: int, key: str) -> None:
        """Write one key on two nodes in the same millisecond."""
        for number in (one, other):
            if self.can_write(number):
                self.cluster.promises.write(self.member(number), key, 1)

    @rule(one=HOSTS, key=KEYS, moves=st.booleans())
    def fail_early(self, one: int, key: str, moves: bool) -> None:
        """Restart a node twice in quick succession, writing a key in each incarnation."""
        self.restart(one, moves)
        self.cluster.promises.write(self.member(one), key, 1)
        self.cluster.run(0.2)
        self.restart(one, moves)
        self.cluster.promises.write(self.member(one), key, 2000 if moves else 1)

    @rule(one=HOSTS, key=KEYS)
    def delete(self, one: int, key: str) -> None:
        """Delete a key, regardless of which node wrote it."""
        if self.can_write(one):
            self.cluster.promises.delete(self.member(one), key)

    def fill(self, member: Member, numbers: Iterable[int], size: int) -> None:
        """Write a key for each number."""
        for number in numbers:
            self.cluster.promises.write(member, f"many-{number}", size)

    @rule(one=HOSTS, count=st.sampled_from((300, 40)), size=st.sampled_from((1, 400)))
    def write_many(self, one: int, count: int, size: int) -> None:
        """Write many keys, possibly more than fit into one datagram."""
        if self.can_write(one):
            self.fill(self.member(one), range(count), size)
