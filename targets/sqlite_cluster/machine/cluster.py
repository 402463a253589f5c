"""A simulated cluster, with a record of each client write and its outcome."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.sqlite_cluster.machine.history import History
from fuzzfarm.targets.sqlite_cluster.reference.node import Refused, Unknown
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hosts import Host, World

SETTLED_S: Final = 120.0
"""The virtual seconds within which a healed cluster must have one primary and equal rows on all
nodes.
"""
STABLE_S: Final = 5.0
"""The virtual seconds for which the cluster must stay healthy to count as settled.

A resumed primary briefly believes that it still leads while the others elect a new one.
"""
ALONE_S: Final = 25.0
"""The virtual seconds within which a primary without a majority must step down."""
STEP_S: Final = 0.1
"""The virtual seconds between invariant checks in timing-sensitive phases."""
NAMES: Final = "abcde"
_WORDING: Final = {
    "cluster: epochs have no end": "cluster: elections never stop",
    "cluster: there is not one primary": "cluster: recovery does not end with exactly one primary",
    "cluster: a node does not hear of all rows that count": "cluster: a node never catches up",
    "cluster: a row is lost that was told to count": "cluster: an acknowledged row is lost",
    "cluster: nodes have other rows for good": "cluster: the nodes' rows never converge",
}
"""The wording for each crash key of a cluster that does not recover."""


@dataclasses.dataclass(slots=True, eq=False)
class Wish:
    """A client's write and its outcome: `counts` (acknowledged), `refused`, or empty if it is
    unknown.
    """

    key: str
    verdict: str = ""


class Cluster:
    """The simulated hosts and their nodes. `make(host, peers, founds=…)` creates a node."""

    def __init__(self, make: Callable[..., Any], count: int, seed: int) -> None:
        self.world = World(seed)
        self.hosts = [self.world.host(name) for name in NAMES[:count]]
        self.nodes: dict[Host, Any] = {}
        self.wishes: list[Wish] = []
        self._make = make
        self._history = History()
        self._alone_s: dict[Host, float] = {}
        """The time since which each node has been unable to reach a majority."""
        for host in self.hosts:
            self.start(host, founds=True)

    @property
    def majority(self) -> int:
        """The number of nodes that form a majority."""
        return len(self.hosts) // 2 + 1

    @property
    def primaries(self) -> list[Host]:
        """The running hosts that currently act as primary."""
        return [host for host in self.running if self.nodes[host].role == "primary"]

    @property
    def running(self) -> list[Host]:
        """The hosts whose node is running."""
        return [host for host in self.hosts if host.is_running]

    def start(self, host: Host, *, founds: bool = False) -> None:
        """Start or restart the node on a host."""
        host.kill()
        peers = {other.name: other.address for other in self.hosts}
        self.nodes[host] = host.start(self._make, peers, founds=founds)

    def wipe(self, host: Host) -> None:
        """Restart a node with an empty disk."""
        host.kill()
        host.lose_disk()
        self._history.forget(host)
        self.start(host)

    def cut_off(self, *alone: Host) -> None:
        """Isolate each of the given hosts from all other hosts."""
        others = [host.address for host in self.hosts if host not in alone]
        self.world.network.part(others, *([host.address] for host in alone))

    def slow_down(self, delay_s: float) -> None:
        """Delay all traffic between nodes by `delay_s` seconds."""
        for source in self.hosts:
            for target in self.hosts:
                if source is not target:
                    self.world.network.link(source.address, target.address).delay_s = delay_s

    def successor(self, old: Host, within_s: float) -> Host | None:
        """Advance time until a host other than `old` is primary, and return it.

        Return None if there is none within `within_s` virtual seconds.
        """
        end_s = self.world.loop.time() + within_s
        while self.world.loop.time() < end_s:
            for host in self.primaries:
                if host is not old:
                    return host
            self.run(STEP_S, STEP_S)
        return None

    def write(self, host: Host) -> None:
        """Start a client's write of a new row to a host, unless the host is dead or paused."""
        if host.is_running and not host.is_paused:
            wish = Wish(f"k{len(self.wishes)}")
            self.wishes.append(wish)
            host.do(self.world.loop.create_task, self._write(self.nodes[host], wish))

    @staticmethod
    async def _write(node: Any, wish: Wish) -> None:
        try:
            await node.write(wish.key, "1")
        except Refused:
            wish.verdict = "refused"
        except Unknown:
            pass
        else:
            wish.verdict = "counts"

    def run(self, seconds: float, step_s: float = 1.0) -> None:
        """Advance virtual time, and check the invariants after each step."""
        while seconds > 0.001:
            step_s = min(seconds, step_s)
            self.world.run(step_s)
            seconds -= step_s
            try:
                for host in self.running:
                    self._history.look(host, self.nodes[host])
                    self._look_for_company(host)
            except Violation as violation:
                violation.add_note(self._states())
                raise

    def _states(self) -> str:
        """Return one line with the state of each running node, for a crash report."""
        nodes = [(host.name, self.nodes[host]) for host in self.running]
        return "\n".join(
            f"{name}: {node.role} in epoch {node.database.epoch},"
            f" {node.database.applied} of {len(node.database.log)} entries committed"
            for name, node in nodes
        )

    def _look_for_company(self, host: Host) -> None:
        """Raise Violation if a node is still primary after `ALONE_S` seconds without a majority."""
        now_s = self.world.loop.time()
        if (
            host.is_paused
            or 1 + sum(self._meet(host, other) for other in self.hosts) >= self.majority
        ):
            self._alone_s.pop(host, None)
        elif now_s - self._alone_s.setdefault(host, now_s) > ALONE_S and host in self.primaries:
            raise Violation(
                "cluster: a primary without a majority does not step down",
                host.name,
                key="cluster: a primary goes on without most of the others",
            )

    def _meet(self, one: Host, other: Host) -> bool:
        """Return whether `other` is a different, active host that can exchange messages with
        `one`."""
        if one is other or not other.is_running or other.is_paused:
            return False
        ways = ((one.address, other.address), (other.address, one.address))
        return not any(self.world.network.way(*way).is_cut for way in ways)

    def settle(self) -> None:
        """Undo all injected failures and wait for recovery.

        Raise Violation if there is not exactly one primary in time, or an acknowledged row is lost.
        """
        self.world.network.heal()
        for host in self.hosts:
            host.resume()
            if not host.is_running:
                self.start(host)
        left_s, stable_s, epochs = SETTLED_S, 0.0, set[int]()
        while stable_s < STABLE_S:
            found, before = self._wrong(), epochs
            if left_s <= 0:
                key, detail = found or ("cluster: epochs have no end", f"epoch {max(epochs)}")
                violation = Violation(_WORDING[key], detail, key=key)
                violation.add_note(self._states())
                raise violation
            epochs = {node.database.epoch for node in self.nodes.values()}
            stable_s = stable_s + 1.0 if found is None and epochs == before else 0.0
            self.run(1.0)
            left_s -= 1.0

    def _wrong(self) -> tuple[str, str] | None:
        if len(self.primaries) != 1:
            verdict = ", ".join(host.name for host in self.primaries) or "none"
            return "cluster: there is not one primary", f"the primaries are: {verdict}"
        applied = {host.name: self.nodes[host].database.applied for host in self.hosts}
        if len(set(applied.values())) > 1:
            return "cluster: a node does not hear of all rows that count", f"applied: {applied}"
        counts = {wish.key for wish in self.wishes if wish.verdict == "counts"}
        rows = [self.nodes[host].database.rows() for host in self.hosts]
        for host, mine in zip(self.hosts, rows, strict=True):
            if lost := sorted(counts - mine.keys()):
                return "cluster: a row is lost that was told to count", f"{lost[0]} on {host.name}"
            if mine != rows[0]:
                return "cluster: nodes have other rows for good", f"{host.name}: {len(mine)} rows"
        return None
