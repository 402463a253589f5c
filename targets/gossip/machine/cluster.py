"""A cluster in a world of its own, and the agreement that it has to reach."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.gossip.machine.places import Member, Place
from fuzzfarm.targets.gossip.machine.promises import Promises
from fuzzfarm.targets.gossip.subjects import FORGET_S
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hosts import Host, World

SETTLED_S: Final = 120.0
"""Virtual seconds within which a cluster agrees once nothing disturbs it. A death is noticed within
35 seconds, and who was away is asked again by chance."""
STEADY_S: Final = 5.0
"""Virtual seconds for which an agreement has to last: news may still be on their way."""
BUSIEST: Final = 200
"""Datagrams that a node sends in one second, at most, whatever happens."""
HEARD_S: Final = 8.0
"""Virtual seconds in which a goodbye is heard by all."""
STRANGER: Final = "stranger"
IDLE: Final = 20
"""Datagrams that a node sends in one second when there is no news."""


class Cluster:
    """Nodes, and the writes that may count. `make(host, join)` makes a node."""

    def __init__(
        self, make: Callable[[Host, tuple[str, ...]], Member], count: int, seed: int
    ) -> None:
        self.world = World(seed)
        self.places: list[Place] = []
        self._make = make
        self.promises = Promises(self.world.loop.time)
        self.late_s = 0.0
        """Longest delay of a link since the cluster last settled, in virtual seconds."""
        for number in range(count):
            host = self.world.host("abcdefgh"[number])
            self.places.append(Place(host, self._begin(host)))

    def _begin(self, host: Host) -> Member:
        join = tuple(place.host.address for place in self.places if place.host is not host)
        return host.start(self._make, join)

    # Mishaps

    def restart(self, place: Place) -> None:
        """Start a new life of a node that ended."""
        place.life += 1
        place.since_s = self.world.loop.time()
        place.node = self._begin(place.host)

    def run(self, seconds: float, step_s: float = 1.0) -> None:
        """Let time pass, and look after each step. Violation when a node talks without end, or goes
        back to an older value."""
        left_s = seconds
        while left_s > 0.001:
            step_s = min(left_s, step_s)
            before = self.world.network.datagrams
            self.world.run(step_s)
            sent = self.world.network.datagrams - before
            if sent > BUSIEST * len(self.places):
                raise Violation("gossip: nodes talk without end", f"{sent} datagrams in {step_s} s")
            left_s -= step_s
            for place in self.running:
                self.promises.look(place)

    def stranger(self) -> None:
        """Somebody who does not know the secret tries to take part."""
        host = self.world.hosts.get(STRANGER) or self.world.host(STRANGER)
        host.kill()
        host.start(self._make, tuple(place.host.address for place in self.places), secret=b"?")

    def say_goodbye(self, place: Place) -> None:
        """A node leaves a cluster that agrees. Violation when the others do not notice at once."""
        self.settle()
        place.host.stop()
        self.run(HEARD_S)
        for other in self.running:
            if other.node.members().get(place.name):
                raise Violation("gossip: who said goodbye counts as there", other.name)

    def stay_calm(self, seconds: float, *, but: Place | None = None) -> None:
        """Let time pass for a cluster that agrees. Violation when anybody changes its mind about a
        member; `but` is one that has just begun, which takes a moment."""
        running = {place.name for place in self.running}
        for _ in range(round(seconds)):
            self.run(1.0)
            for place in self.running:
                seen = _seen(place)
                if seen - running:
                    raise Violation("gossip: a dead member is back", self._shown(place, seen))
                if but is None and running - seen:
                    told = self._shown(place, seen)
                    raise Violation("gossip: a member counts as gone without a reason", told)

    def must_have_forgotten(self) -> None:
        """Violation when anybody still knows of a member that does not run."""
        running = {place.name for place in self.running}
        for place in self.running:
            if gone := sorted(place.node.members().keys() - running):
                raise Violation("gossip: a member is never forgotten", f"{place.name} knows {gone}")

    # What has to hold

    @property
    def running(self) -> list[Place]:
        """Those whose program runs."""
        return [place for place in self.places if place.host.is_running]

    def settle(self) -> None:
        """Let all mishaps end, and time pass until the cluster agrees. Violation when it does not,
        or agrees on something wrong."""
        self.world.network.heal()
        for place in self.places:
            place.host.resume()
        now_s = self.world.loop.time
        self.run(2 * self.late_s)  # a datagram that comes twice takes twice as long
        self.late_s = 0.0
        end_s = now_s() + SETTLED_S
        self._wait(self._who_is_wrong, end_s)
        whole_s = now_s() + STEADY_S
        while True:
            self._wait(self._what_is_wrong, end_s + self._forgetting_s())
            before = self.world.network.datagrams
            self.run(STEADY_S)
            if self._what_is_wrong() is None:
                break
        sent = self.world.network.datagrams - before
        if sent > STEADY_S * IDLE * len(self.places):
            raise Violation("gossip: nodes have much to say, though nothing happens", f"{sent}")
        self.promises.judge(self.running, whole_s)

    def _forgetting_s(self) -> float:
        """Virtual seconds for which the last write of a dead member may hide a key from those
        only who have not forgotten that member yet."""
        known = {frozenset(place.node.members()) for place in self.running}
        return FORGET_S if len(known) > 1 else 0.0

    def _wait(self, wrong: Callable[[], tuple[str, str] | None], end_s: float) -> None:
        while (found := wrong()) is not None:
            if self.world.loop.time() >= end_s:
                raise Violation(*found)
            self.run(1.0)

    def _what_is_wrong(self) -> tuple[str, str] | None:
        found = self._who_is_wrong()
        if found is None and (told := self.promises.difference(self.running)):
            return "gossip: a key differs between members for good", told
        return found

    def _who_is_wrong(self) -> tuple[str, str] | None:
        running = {place.name for place in self.running}
        for place in self.running:
            seen = _seen(place)
            if STRANGER in seen:
                return "gossip: somebody takes part who does not know the secret", place.name
            if seen - running:
                return "gossip: a member that is gone counts as there", self._shown(place, seen)
            if running - seen:
                return "gossip: a member that is there counts as gone", self._shown(place, seen)
        return None

    def _shown(self, place: Place, seen: Iterable[str]) -> str:
        running = sorted(other.name for other in self.running)
        return f"{place.name} sees {sorted(seen)}, there are {running}"


def _seen(place: Place) -> set[str]:
    """Names of the members that are there for a node."""
    return {name for name, there in place.node.members().items() if there}
