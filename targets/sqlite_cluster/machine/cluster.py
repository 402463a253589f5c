"""A cluster with one database, and what its clients were told."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.sqlite_cluster.machine.history import History
from fuzzfarm.targets.sqlite_cluster.reference.node import Refused, Unknown
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hosts import Host, World

SETTLED_S: Final = 120.0
"""Virtual seconds within which there is one primary again, and all nodes have the same rows."""
STEADY_S: Final = 5.0
"""Virtual seconds for which all is well, before it counts: a primary that had stood still believes
for a moment that it still leads, while others elect another one."""
ALONE_S: Final = 25.0
"""Virtual seconds within which a primary stops that is without most of the others."""
STEP_S: Final = 0.1
"""Virtual seconds between two looks where each moment counts."""
NAMES: Final = "abcde"


@dataclasses.dataclass(slots=True, eq=False)
class Wish:
    """A row that a client wanted, and what it was told: `counts`, `refused`, or nothing yet."""

    key: str
    told: str = ""


class Cluster:
    """Nodes by their host. `make(host, peers, founds=…)` makes one."""

    def __init__(self, make: Callable[..., Any], count: int, seed: int) -> None:
        self.world = World(seed)
        self.hosts = [self.world.host(name) for name in NAMES[:count]]
        self.nodes: dict[Host, Any] = {}
        self.wishes: list[Wish] = []
        self._make = make
        self._history = History()
        self._alone_s: dict[Host, float] = {}
        """Node → since when it is without most of the others."""
        for host in self.hosts:
            self.start(host, founds=True)

    @property
    def majority(self) -> int:
        """Number of nodes that are most of them."""
        return len(self.hosts) // 2 + 1

    @property
    def primaries(self) -> list[Host]:
        """Those that take writes just now."""
        return [host for host in self.running if self.nodes[host].role == "primary"]

    @property
    def running(self) -> list[Host]:
        """Those whose program runs."""
        return [host for host in self.hosts if host.is_running]

    def start(self, host: Host, *, founds: bool = False) -> None:
        """Start the next life of a node."""
        host.kill()
        peers = {other.name: other.address for other in self.hosts}
        self.nodes[host] = host.start(self._make, peers, founds=founds)

    def wipe(self, host: Host) -> None:
        """Start the next life of a node with an empty disk."""
        host.kill()
        host.lose_disk()
        self._history.forget(host)
        self.start(host)

    def cut_off(self, *alone: Host) -> None:
        """Let nothing through between some nodes and the others, nor among them."""
        others = [host.address for host in self.hosts if host not in alone]
        self.world.network.part(others, *([host.address] for host in alone))

    def slow_down(self, delay_s: float) -> None:
        """Let all that nodes say to one another take so many seconds."""
        for source in self.hosts:
            for target in self.hosts:
                if source is not target:
                    self.world.network.link(source.address, target.address).delay_s = delay_s

    def successor(self, old: Host, within_s: float) -> Host | None:
        """Let time pass until another node is the primary, and return it; None when there is none
        within so many virtual seconds."""
        end_s = self.world.loop.time() + within_s
        while self.world.loop.time() < end_s:
            for host in self.primaries:
                if host is not old:
                    return host
            self.run(STEP_S, STEP_S)
        return None

    def write(self, host: Host) -> None:
        """Let a client write a row to a node."""
        if host.is_running and not host.is_paused:
            wish = Wish(f"k{len(self.wishes)}")
            self.wishes.append(wish)
            host.do(self.world.loop.create_task, self._write(self.nodes[host], wish))

    @staticmethod
    async def _write(node: Any, wish: Wish) -> None:
        try:
            await node.write(wish.key, "1")
        except Refused:
            wish.told = "refused"
        except Unknown:
            pass
        else:
            wish.told = "counts"

    def run(self, seconds: float, step_s: float = 1.0) -> None:
        """Let time pass, and look after each step."""
        while seconds > 0.001:
            step_s = min(seconds, step_s)
            self.world.run(step_s)
            seconds -= step_s
            for host in self.running:
                self._history.look(host, self.nodes[host])
                self._look_for_company(host)

    def _look_for_company(self, host: Host) -> None:
        """Violation when a node leads that has been without most of the others for long."""
        now_s = self.world.loop.time()
        if (
            host.is_paused
            or 1 + sum(self._meet(host, other) for other in self.hosts) >= self.majority
        ):
            self._alone_s.pop(host, None)
        elif now_s - self._alone_s.setdefault(host, now_s) > ALONE_S and host in self.primaries:
            raise Violation("cluster: a primary goes on without most of the others", host.name)

    def _meet(self, one: Host, other: Host) -> bool:
        """Whether another node runs, and gets and answers what this one says."""
        if one is other or not other.is_running or other.is_paused:
            return False
        ways = ((one.address, other.address), (other.address, one.address))
        return not any(self.world.network.way(*way).is_cut for way in ways)

    def settle(self) -> None:
        """Let all mishaps end. Violation when there is not one primary in time, or a row is lost
        that a client was told to count."""
        self.world.network.heal()
        for host in self.hosts:
            host.resume()
            if not host.is_running:
                self.start(host)
        left_s, steady_s, epochs = SETTLED_S, 0.0, set[int]()
        while steady_s < STEADY_S:
            found, before = self._wrong(), epochs
            if left_s <= 0:
                raise Violation(*(found or ("cluster: epochs have no end", f"{max(epochs)}")))
            epochs = {node.database.epoch for node in self.nodes.values()}
            steady_s = steady_s + 1.0 if found is None and epochs == before else 0.0
            self.run(1.0)
            left_s -= 1.0

    def _wrong(self) -> tuple[str, str] | None:
        if len(self.primaries) != 1:
            told = ", ".join(host.name for host in self.primaries) or "nobody"
            return "cluster: there is not one primary", told
        applied = {host.name: self.nodes[host].database.applied for host in self.hosts}
        if len(set(applied.values())) > 1:
            return "cluster: a node does not hear of all rows that count", f"{applied}"
        counts = {wish.key for wish in self.wishes if wish.told == "counts"}
        rows = [self.nodes[host].database.rows() for host in self.hosts]
        for host, mine in zip(self.hosts, rows, strict=True):
            if lost := sorted(counts - mine.keys()):
                return "cluster: a row is lost that was told to count", f"{lost[0]} on {host.name}"
            if mine != rows[0]:
                return "cluster: nodes have other rows for good", f"{host.name}: {len(mine)} rows"
        return None
