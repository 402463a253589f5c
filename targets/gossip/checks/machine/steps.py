"""The rules of the state machine: client operations, and host and network failures.

A stored test case holds the numbers of rules and values. A strategy may gain values at its end, but
any other change to a rule's name or arguments changes the meaning of stored test cases.
"""

from __future__ import annotations

import sys
from typing import ClassVar, Final

from hypothesis import strategies as st
from hypothesis.stateful import initialize, precondition, rule

from fuzzfarm.targets.gossip.checks.machine.cluster import Cluster
from fuzzfarm.targets.gossip.checks.machine.model import WATCHED
from fuzzfarm.targets.gossip.interface import OWNED, Features, Implementation, SimulatedMember
from fuzzfarm.targets.toolkit.world.fault_rules import HOSTS, FaultRules
from fuzzfarm.targets.toolkit.world.hosts import Host

KEYS = st.sampled_from(WATCHED)
YEAR_S = 365 * 86_400
SIZES: Final = (2, 3, 4, 5, *(2, 2, 3) * 6)
"""The sizes of clusters. Most are small, because traffic grows with the square of the size."""
SEEDS: Final = 100
"""The number of seeds of the world. A seed also decides the kind of history."""
THOROUGH_SEEDS: Final = 10
"""The seeds below this number make a thorough history, which is one in ten."""
OLD_SEEDS: Final = 75
"""The seeds from this number on begin with a cluster that has outlived its deadlines."""
PAST_DETECTION: Final = 40.0
"""The argument of `wait` that stands for the declared time to detect a silent node."""
PAST_DEADLINES: Final = 300.0
"""The argument of `wait` that stands for several times the declared deadline."""
_DEADLINES: Final = 2.5


class Membership(FaultRules[Cluster]):
    """A state machine that injects failures, after which all nodes must agree on the membership."""

    subject: ClassVar[Implementation]
    judges_errors: ClassVar[bool] = False

    def __init__(self) -> None:
        super().__init__()
        self._outer_error = sys.exception()

    @property
    def features(self) -> Features:
        """The features that the subject declares."""
        return self.subject.features

    @initialize(
        count=st.integers(2, len(SIZES) + 1).map(lambda number: SIZES[number - 2]),
        seed=st.integers(0, SEEDS - 1),
    )
    def begin(self, count: int, seed: int) -> None:
        """Start a small cluster and wait until it converges."""
        self.cluster = Cluster(
            self.subject, seed, is_thorough=seed < THOROUGH_SEEDS, judges_errors=self.judges_errors
        )
        self.cluster.start("abcdefgh"[:count])
        self.cluster.settle()
        # The rule `outlive` ages the nodes that declare a time to forget.
        if seed >= OLD_SEEDS and not self.features.forgets_after:
            self.cluster.age(_DEADLINES * self.features.deadline_s)

    def add_to_timeline(self, host: Host) -> None:
        """Do nothing, because the story names the hosts."""

    def member(self, number: int) -> SimulatedMember:
        """Return the host with this number, modulo the size of the cluster."""
        return self.cluster.members[number % len(self.cluster.members)]

    def target(self, one: int, other: int) -> int:
        """Return the index of a node other than `one`, chosen by `other`."""
        count = len(self.cluster.members)
        return (one + 1 + other % (count - 1)) % count

    def link(self, one: int, other: int) -> tuple[Host, Host]:
        """Return the two ends of a one-way link."""
        return self.member(one).host, self.member(self.target(one, other)).host

    @rule(seconds=st.sampled_from((1.0, 0.1, 5.0, PAST_DETECTION, PAST_DEADLINES)))
    def wait(self, seconds: float) -> None:
        """Advance virtual time."""
        declared = {
            PAST_DETECTION: self.features.detects_within,
            PAST_DEADLINES: _DEADLINES * self.features.deadline_s,
        }
        self.cluster.run(declared.get(seconds, seconds))

    @rule(first=st.integers(1, 4))
    def part(self, first: int) -> None:
        """Partition the network between the first `first` hosts and the others."""
        self.cluster.part(self.cluster.members[:first])

    @rule()
    def heal(self) -> None:
        """Remove all network failures."""
        self.cluster.heal()

    @rule(one=HOSTS)
    def pause(self, one: int) -> None:
        """Pause a host."""
        self.cluster.pause(self.host(one))

    @rule(one=HOSTS)
    def resume(self, one: int) -> None:
        """Resume a paused host."""
        self.cluster.resume(self.host(one))

    @rule(one=HOSTS, other=HOSTS)
    def cut(self, one: int, other: int) -> None:
        """Drop all traffic from one node to another, in that direction only."""
        self.cluster.cut(*self.link(one, other))

    @rule(one=HOSTS, other=HOSTS)
    def refuse(self, one: int, other: int) -> None:
        """Make sending from one node to another fail with an error."""
        self.cluster.refuse(*self.link(one, other))

    @rule(one=HOSTS, other=HOSTS, seconds=st.sampled_from((0.5, 3.0, 20.0)))
    def delay(self, one: int, other: int, seconds: float) -> None:
        """Delay the datagrams from one node to another, so that other traffic overtakes them."""
        self.cluster.delay(*self.link(one, other), seconds)

    @rule(one=HOSTS, other=HOSTS, count=st.integers(1, 5), twice=st.booleans())
    def lose(self, one: int, other: int, count: int, twice: bool) -> None:
        """Drop or duplicate the next datagrams on a link."""
        self.cluster.lose(*self.link(one, other), count, twice=twice)

    @rule(one=HOSTS)
    def kill(self, one: int) -> None:
        """Kill a node, unless it is the last one running."""
        self.cluster.kill(self.host(one))

    @rule(one=HOSTS, calm=st.booleans())
    def leave(self, one: int, calm: bool) -> None:
        """Stop a node gracefully. With `calm`, converge first and check that all others notice."""
        member = self.member(one)
        if not self.cluster.can_leave(member):
            return
        if calm:
            self.cluster.announce_departure(member)
        else:
            self.cluster.stop(member)

    @rule()
    def stranger(self) -> None:
        """Start a node with the wrong secret that tries to join the cluster."""
        self.cluster.stranger()

    @rule(one=HOSTS, moves=st.booleans())
    def restart(self, one: int, moves: bool) -> None:
        """Kill and restart a node, possibly at a new address."""
        self.cluster.restart(self.member(one), moves=moves and self.features.moves)

    @rule(one=HOSTS, number=st.integers(0, 3))
    def hold_up(self, one: int, number: int) -> None:
        """Pause one task of a node while its other tasks continue."""
        self.cluster.pause_task(self.host(one), number)

    @rule(one=HOSTS, seconds=st.sampled_from((-60.0, 60.0, -YEAR_S, 2.0 * YEAR_S)))
    def set_clock(self, one: int, seconds: float) -> None:
        """Move the wall clock of one host forward or back."""
        self.cluster.set_clock(self.host(one), seconds)

    def check_final_state(self) -> None:
        """Require that the cluster converges and stays converged."""
        self.cluster.finish()

    def teardown(self) -> None:
        """Check the final state unless a step has failed, and close the cluster."""
        if not hasattr(self, "cluster"):
            return
        error = sys.exception()
        try:
            if error is self._outer_error or not isinstance(error, Exception):
                self.check_final_state()
            else:
                self.cluster.record_failure(error)
        except Exception as late:  # it ends the story, and is raised again
            self.cluster.record_failure(late)
            raise
        finally:
            self.cluster.close()


class Clients(Membership):
    """A state machine that adds concurrent writes. All nodes must agree on the winning value."""

    def can_write(self, one: int) -> bool:
        """Return whether the node is running and not paused."""
        host = self.host(one)
        return host.is_running and not host.is_paused

    def put(
        self, member: SimulatedMember, key: str, size: int = 1, ttl_s: float | None = None
    ) -> None:
        """Write a key. Only an owned map gets large values and values that expire."""
        if self.features.map != OWNED:
            size = 1
            ttl_s = None
        self.cluster.write(member, key, size, ttl_s)

    @precondition(lambda self: self.cluster.running)
    @rule(one=HOSTS, key=KEYS, size=st.sampled_from((1, 2000)), ttl=st.sampled_from((None, 15.0)))
    def write(self, one: int, key: str, size: int, ttl: float | None) -> None:
        """Write a key. A large value is transferred separately from the gossip."""
        if self.can_write(one):
            self.put(self.member(one), key, size, ttl)

    @rule(one=HOSTS, other=HOSTS, key=KEYS)
    def write_at_once(self, one: int, other: int, key: str) -> None:
        """Write one key on two nodes in the same millisecond."""
        for number in (one, other):
            if self.can_write(number):
                self.put(self.member(number), key)

    @rule(one=HOSTS, key=KEYS, moves=st.booleans())
    def fail_early(self, one: int, key: str, moves: bool) -> None:
        """Restart a node twice in quick succession, writing a key in each incarnation."""
        self.restart(one, moves)
        self.put(self.member(one), key)
        self.cluster.run(0.2)
        self.restart(one, moves)
        self.put(self.member(one), key, 2000 if moves else 1)

    @rule(one=HOSTS, key=KEYS)
    def delete(self, one: int, key: str) -> None:
        """Delete a key, regardless of which node wrote it."""
        if self.can_write(one):
            self.cluster.delete(self.member(one), key)

    @rule(one=HOSTS, count=st.sampled_from((300, 40)), size=st.sampled_from((1, 400)))
    def write_many(self, one: int, count: int, size: int) -> None:
        """Write many keys, possibly more than fit into one datagram."""
        if self.can_write(one):
            self.cluster.fill(self.member(one), range(count), size)
