"""A cluster on a simulated network, and the checks that it converges."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.gossip.checks.machine.promises import Promises
from fuzzfarm.targets.gossip.checks.messages import violation
from fuzzfarm.targets.gossip.interface import Member, Node
from fuzzfarm.targets.gossip.subjects.reference import FORGET_S
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hosts import Host, World

SETTLED_S: Final = 120.0
"""The virtual seconds within which a cluster must converge after the last failure.

A crash is detected within 35 seconds, and unreachable members are contacted again at random.
"""
STABLE_S: Final = 5.0
"""The virtual seconds for which agreement must last, because updates may still be in transit."""
BUSIEST: Final = 200
"""The most datagrams that a node may send per second under any conditions."""
LEAVE_NOTICED_S: Final = 8.0
"""The virtual seconds within which all members must notice a graceful leave."""
STRANGER: Final = "stranger"
IDLE: Final = 20
"""The most datagrams that a node may send per second when there are no updates."""


class Cluster:
    """The nodes of a cluster and the model of its store. `make(host, join)` creates a node."""

    def __init__(
        self, make: Callable[[Host, tuple[str, ...]], Node], count: int, seed: int
    ) -> None:
        self.world = World(seed)
        self.members: list[Member] = []
        self._make = make
        self.promises = Promises(self.world.loop.time)
        self.late_s = 0.0
        """The longest link delay since the cluster last converged, in virtual seconds."""
        for number in range(count):
            host = self.world.host("abcdefgh"[number])
            self.members.append(Member(host, self._begin(host)))

    @property
    def hosts(self) -> list[Host]:
        """The hosts of all members, whether they are running or not."""
        return [member.host for member in self.members]

    def _begin(self, host: Host) -> Node:
        join = tuple(member.host.address for member in self.members if member.host is not host)
        return host.start(self._make, join)

    # Injected failures

    def restart(self, member: Member) -> None:
        """Start a new incarnation of a node that has stopped."""
        member.life += 1
        member.since_s = self.world.loop.time()
        member.node = self._begin(member.host)

    def run(self, seconds: float, step_s: float = 1.0) -> None:
        """Advance virtual time, and check the nodes after each step.

        Raise a violation if the nodes flood the network or a node returns a stale value.
        """
        left_s = seconds
        while left_s > 0.001:
            step_s = min(left_s, step_s)
            before = self.world.network.datagrams
            self.world.run(step_s)
            sent = self.world.network.datagrams - before
            if sent > BUSIEST * len(self.members):
                raise Violation(
                    "gossip: nodes flood the network with datagrams",
                    f"{sent} datagrams in {step_s} s",
                    key="gossip: nodes talk without end",
                )
            left_s -= step_s
            for member in self.running:
                self.promises.look(member)

    def stranger(self) -> None:
        """Start a node with the wrong secret that tries to join the cluster."""
        host = self.world.hosts.get(STRANGER) or self.world.host(STRANGER)
        host.kill()
        host.start(self._make, tuple(member.host.address for member in self.members), secret=b"?")

    def announce_departure(self, member: Member) -> None:
        """Stop a node gracefully in a converged cluster, and check that the others notice
        promptly."""
        self.settle()
        member.host.stop()
        self.run(LEAVE_NOTICED_S)
        for other in self.running:
            if other.node.members().get(member.name):
                raise Violation(
                    "gossip: a member that left gracefully is still considered alive",
                    other.name,
                    key="gossip: who said goodbye counts as there",
                )

    def stay_calm(self, seconds: float, *, but: Member | None = None) -> None:
        """Advance time in a converged cluster, and check that its membership stays stable.

        `but` is a node that has just started. If it is given, missing members are tolerated,
        because they take a moment to be discovered.
        """
        running = {member.name for member in self.running}
        for _ in range(round(seconds)):
            self.run(1.0)
            for member in self.running:
                seen = _seen(member)
                if seen - running:
                    raise Violation(
                        "gossip: a dead member is considered alive again",
                        self._shown(member, seen),
                        key="gossip: a dead member is back",
                    )
                if but is None and running - seen:
                    text = self._shown(member, seen)
                    raise Violation(
                        "gossip: a running member is considered dead although nothing failed",
                        text,
                        key="gossip: a member counts as gone without a reason",
                    )

    def must_have_forgotten(self) -> None:
        """Raise a violation if any node still lists a member that is not running."""
        running = {member.name for member in self.running}
        for member in self.running:
            if gone := sorted(member.node.members().keys() - running):
                raise Violation(
                    "gossip: a dead member is never removed from the member list",
                    f"{member.name} knows {gone}",
                    key="gossip: a member is never forgotten",
                )

    # Invariants

    @property
    def running(self) -> list[Member]:
        """The hosts whose node is running."""
        return [member for member in self.members if member.host.is_running]

    def settle(self) -> None:
        """Heal all failures and advance time until the cluster converges.

        Raise a violation if it does not converge, or converges on a wrong state.
        """
        self.world.network.heal()
        for member in self.members:
            member.host.resume()
        now_s = self.world.loop.time
        self.run(2 * self.late_s)  # a duplicated datagram takes twice the delay
        self.late_s = 0.0
        end_s = now_s() + SETTLED_S
        self._wait(self._who_is_wrong, end_s)
        whole_s = now_s() + STABLE_S
        while True:
            self._wait(self._what_is_wrong, end_s + self._forgetting_s())
            before = self.world.network.datagrams
            self.run(STABLE_S)
            if self._what_is_wrong() is None:
                break
        sent = self.world.network.datagrams - before
        if sent > STABLE_S * IDLE * len(self.members):
            raise Violation(
                "gossip: an idle cluster sends too many datagrams",
                f"{sent} in {STABLE_S:g} s",
                key="gossip: nodes have much to say, though nothing happens",
            )
        self.promises.judge(self.running, whole_s)

    def _forgetting_s(self) -> float:
        """Return the extra virtual seconds to allow while nodes differ in the members they list.

        The last write of a dead member hides a key only on the nodes that have not yet forgotten
        that member.
        """
        known = {frozenset(member.node.members()) for member in self.running}
        return FORGET_S if len(known) > 1 else 0.0

    def _wait(self, wrong: Callable[[], tuple[str, str] | None], end_s: float) -> None:
        while (found := wrong()) is not None:
            if self.world.loop.time() >= end_s:
                raise violation(*found)
            self.run(1.0)

    def _what_is_wrong(self) -> tuple[str, str] | None:
        found = self._who_is_wrong()
        if found is None and (text := self.promises.difference(self.running)):
            return "gossip: a key differs between members for good", text
        return found

    def _who_is_wrong(self) -> tuple[str, str] | None:
        running = {member.name for member in self.running}
        for member in self.running:
            seen = _seen(member)
            if STRANGER in seen:
                return "gossip: somebody takes part who does not know the secret", member.name
            if seen - running:
                return "gossip: a member that is gone counts as there", self._shown(member, seen)
            if running - seen:
                return "gossip: a member that is there counts as gone", self._shown(member, seen)
        return None

    def _shown(self, member: Member, seen: Iterable[str]) -> str:
        running = sorted(other.name for other in self.running)
        return f"{member.name} sees {sorted(seen)}, but the running members are {running}"


def _seen(member: Member) -> set[str]:
    """Return the names of the members that a node considers alive."""
    return {name for name, there in member.node.members().items() if there}
