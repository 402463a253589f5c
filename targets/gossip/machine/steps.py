"""The steps of the check: what clients do, and what happens to machines and networks."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, ClassVar

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from fuzzfarm.targets.gossip.machine.cluster import Cluster
from fuzzfarm.targets.gossip.machine.places import Place
from fuzzfarm.targets.gossip.machine.promises import WATCHED
from fuzzfarm.targets.toolkit.world.marks import mark

PLACES = st.integers(0, 4)
KEYS = st.sampled_from(WATCHED)
YEAR_S = 365 * 86_400
NOTICED_S = 40.0
"""Virtual seconds behind which every silence is noticed."""


class Mishaps(RuleBasedStateMachine):
    """Nodes under mishaps; once they are over, all members agree who is there."""

    make: ClassVar[Any]
    cluster: Cluster

    @initialize(count=st.integers(2, 5), seed=st.integers(0, 9))
    def begin(self, count: int, seed: int) -> None:
        """A cluster of a few nodes that know one another."""
        self.cluster = Cluster(type(self).make, count, seed)
        self.cluster.settle()

    def place(self, number: int) -> Place:
        """One of the nodes."""
        found = self.cluster.places[number % len(self.cluster.places)]
        mark(found.name, self.cluster.world.loop.time())
        return found

    def target(self, one: int, other: int) -> int:
        """The number of a node that is another one than the first."""
        count = len(self.cluster.places)
        return (one + 1 + other % (count - 1)) % count

    def link(self, one: int, other: int) -> Any:
        """The way from one node to another one."""
        source, target = self.place(one), self.place(self.target(one, other))
        return self.cluster.world.network.link(source.host.address, target.host.address)

    @rule(seconds=st.sampled_from((1.0, 0.1, 5.0, 40.0)))
    def wait(self, seconds: float) -> None:
        """Time passes."""
        self.cluster.run(seconds)

    @rule()
    def settle(self) -> None:
        """All mishaps are over: the cluster agrees."""
        self.cluster.settle()

    @rule(one=PLACES, other=PLACES)
    def cut(self, one: int, other: int) -> None:
        """Nothing gets through from one node to another; the way back stays."""
        self.link(one, other).is_cut = True

    @rule(one=PLACES, other=PLACES)
    def refuse(self, one: int, other: int) -> None:
        """A node notices that it cannot send to another."""
        self.link(one, other).refuses = True

    @rule(one=PLACES, other=PLACES, seconds=st.sampled_from((0.5, 3.0, 20.0)))
    def delay(self, one: int, other: int, seconds: float) -> None:
        """Datagrams from one node to another come late, behind those of others."""
        self.link(one, other).delay_s = seconds
        self.cluster.late_s = max(self.cluster.late_s, seconds)

    @rule(one=PLACES, other=PLACES, count=st.integers(1, 5), twice=st.booleans())
    def lose(self, one: int, other: int, count: int, twice: bool) -> None:
        """The next datagrams do not arrive, or arrive twice."""
        link = self.link(one, other)
        link.lose, link.double = (0, count) if twice else (count, 0)

    @rule(first=st.integers(1, 4))
    def part(self, first: int) -> None:
        """The network falls into two halves."""
        addresses = [place.host.address for place in self.cluster.places]
        self.cluster.world.network.part(addresses[:first], addresses[first:])

    @rule()
    def heal(self) -> None:
        """The network is whole again."""
        self.cluster.world.network.heal()

    @rule(one=PLACES)
    def kill(self, one: int) -> None:
        """A node dies."""
        if len(self.cluster.running) > 1:
            self.place(one).host.kill()

    @rule(one=PLACES, calm=st.booleans())
    def leave(self, one: int, calm: bool) -> None:
        """A node says goodbye; when nothing else happens, all others hear it."""
        place = self.place(one)
        if len(self.cluster.running) < 2 or not place.host.is_running:
            return
        if calm:
            self.cluster.say_goodbye(place)
        else:
            place.host.stop()

    @rule()
    def stranger(self) -> None:
        """Somebody who does not know the secret tries to take part."""
        self.cluster.stranger()

    @rule(one=PLACES, moves=st.booleans())
    def restart(self, one: int, moves: bool) -> None:
        """A node is back, perhaps at another address."""
        place = self.place(one)
        place.host.kill()
        if moves:
            place.host.move()
        self.cluster.restart(place)

    @rule(one=PLACES)
    def pause(self, one: int) -> None:
        """A machine stands still."""
        self.place(one).host.pause()

    @rule(one=PLACES, number=st.integers(0, 3))
    def hold_up(self, one: int, number: int) -> None:
        """A part of a node waits for something else, while the rest goes on."""
        self.place(one).host.pause_task(number)

    @rule(one=PLACES)
    def resume(self, one: int) -> None:
        """A machine that stood still goes on as if nothing had happened."""
        self.place(one).host.resume()

    @rule(one=PLACES, seconds=st.sampled_from((-60.0, 60.0, -YEAR_S, 2.0 * YEAR_S)))
    def set_clock(self, one: int, seconds: float) -> None:
        """Somebody sets the clock of a machine."""
        self.place(one).host.skew_s += seconds
        self.cluster.promises.clocks_were_set = True

    def teardown(self) -> None:
        """Whatever was done, the cluster settles in the end, and stays so."""
        cluster = getattr(self, "cluster", None)
        if cluster is not None:
            try:
                cluster.settle()
                cluster.run(NOTICED_S)
                cluster.settle()
            finally:
                cluster.world.close()


class Clients(Mishaps):
    """Clients write at the same time; all members agree on the last write of each key."""

    def can_write(self, one: int) -> bool:
        """Whether a node takes writes just now."""
        host = self.place(one).host
        return host.is_running and not host.is_paused

    @precondition(lambda self: self.cluster.running)
    @rule(one=PLACES, key=KEYS, size=st.sampled_from((1, 2000)), ttl=st.sampled_from((None, 15.0)))
    def write(self, one: int, key: str, size: int, ttl: float | None) -> None:
        """Write a key; a large value does not travel with the gossip."""
        if self.can_write(one):
            self.cluster.promises.write(self.place(one), key, size, ttl)

    @rule(one=PLACES, other=PLACES, key=KEYS)
    def write_at_once(self, one: int, other: int, key: str) -> None:
        """Two nodes write a key in the same millisecond."""
        for number in (one, other):
            if self.can_write(number):
                self.cluster.promises.write(self.place(number), key, 1)

    @rule(one=PLACES, key=KEYS, moves=st.booleans())
    def fail_early(self, one: int, key: str, moves: bool) -> None:
        """A node that has just begun to work dies, and is back at once."""
        self.restart(one, moves)
        self.cluster.promises.write(self.place(one), key, 1)
        self.cluster.run(0.2)
        self.restart(one, moves)
        self.cluster.promises.write(self.place(one), key, 2000 if moves else 1)

    @rule(one=PLACES, key=KEYS)
    def delete(self, one: int, key: str) -> None:
        """Delete a key, whoever wrote it."""
        if self.can_write(one):
            self.cluster.promises.delete(self.place(one), key)

    def fill(self, place: Place, numbers: Iterable[int], size: int) -> None:
        """Write a key for each number."""
        for number in numbers:
            self.cluster.promises.write(place, f"many-{number}", size)

    @rule(one=PLACES, count=st.sampled_from((300, 40)), size=st.sampled_from((1, 400)))
    def write_many(self, one: int, count: int, size: int) -> None:
        """Write more keys than one datagram tells."""
        if self.can_write(one):
            self.fill(self.place(one), range(count), size)
