"""The handle on real nodes, which implements `interfaces.Cluster`."""

from __future__ import annotations

import pathlib
import signal
import threading
import time
from collections.abc import Mapping, Sequence

from fuzzfarm.targets.frontends.cluster.interfaces import Event, Node, State
from fuzzfarm.targets.frontends.cluster.nodes.commands import Commands
from fuzzfarm.targets.frontends.cluster.nodes.hosts import Host
from fuzzfarm.targets.frontends.cluster.nodes.life_cycle import LifeCycle
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.world import lans


class RealCluster:
    """Nodes on a network, with their folders in `folder`. See `Cluster` for the methods."""

    def __init__(self, settings: ClusterSettings, lan: lans.Lan, folder: pathlib.Path) -> None:
        self.settings = settings
        self.nodes: list[Node] = []
        self.timeline: list[Event] = []
        self.can_partition = isinstance(lan, lans.RoutedLan)
        self._lan, self._folder = lan, folder
        self._hosts: dict[Node, Host] = {}
        self._commands = Commands(settings, folder)
        self._life = LifeCycle(self, self._commands)
        self._began_s = time.monotonic()

    def now_s(self) -> float:
        """Return the seconds since the cluster was created."""
        return time.monotonic() - self._began_s

    def found(self, count: int) -> None:
        """Add and start the first nodes together, and run `setup` or else `join`."""
        founders = [self.add() for _ in range(count)]
        self._record(f"start {_names(founders)}", *founders)
        self._life.found([self._hosts[node] for node in founders])

    def add(self, name: str = "", address: str = "") -> Node:
        """Add a node without starting it. A node whose name or address it takes counts as left."""
        number = len(self.nodes) + 1
        if number > lans.MOST_HOSTS:
            raise FarmError(f"a cluster can have {lans.MOST_HOSTS} nodes at most: use fewer")
        folder = self._folder / f"n{number}"
        node = Node(name or folder.name, address or f"{self._lan.prefix}.{number}", folder)
        for old in self.nodes:
            if old.state == "down" and (old.name == node.name or old.address == node.address):
                old.state = "left"
        with self._lan.entered(node.address):
            self._hosts[node] = Host(self.settings, node, self._folder)
        self.nodes.append(node)
        return node

    def start(self, node: Node, peers: Sequence[Node] | None = None) -> None:
        """Start a node without waiting for it, and introduce it if it has no data."""
        if node.state not in ("running", "paused"):
            self._record(f"{'join' if node.state == 'new' else 'start'} {node.name}", node)
            self._life.start(self._hosts[node], peers)

    def kill(self, node: Node) -> None:
        """End a node with SIGKILL."""
        self._end(node, "kill")

    def stop(self, node: Node) -> None:
        """End a node with SIGTERM, and with SIGKILL if that takes too long."""
        self._end(node, "stop")

    def pause(self, node: Node) -> None:
        """Freeze a node with SIGSTOP."""
        if node.state == "running":
            self._signal(node, "pause", signal.SIGSTOP, "paused")

    def resume(self, node: Node) -> None:
        """Continue a paused node."""
        if node.state == "paused":
            self._signal(node, "resume", signal.SIGCONT, "running")

    def wipe(self, node: Node) -> None:
        """Empty the folder of a node, after killing it if necessary."""
        self.kill(node)
        self._record(f"wipe {node.name}", node)
        self._hosts[node].wipe()

    def leave(self, node: Node) -> None:
        """Remove a node with the `leave` command, if there is one, and stop it."""
        if node.state != "left":
            self.resume(node)
            self._record(f"leave {node.name}", node)
            self._life.leave(self._hosts[node])

    def cut(self, sources: Sequence[Node], targets: Sequence[Node], *, both: bool = True) -> None:
        """Drop the packets from `sources` to `targets`, and with `both` also those that return."""
        for source in sources:
            for target in targets:
                self._lan.cut(source.address, target.address)
                if both:
                    self._lan.cut(target.address, source.address)
        self._life.has_cuts = True
        action = "partition" if both else "one-way"
        self._record(f"{action} {_names(sources)} | {_names(targets)}", *sources, *targets)

    def heal(self) -> None:
        """Remove all cuts."""
        if self._life.has_cuts:
            self._lan.heal()
            self._life.has_cuts = False
            self._record("heal")

    def require_alive(self) -> None:
        """Raise ServerFailure, with the node's report, if a node has ended without being asked."""
        for host in list(self._hosts.values()):
            with host.lock:
                host.examine()
            if host.failure:
                raise host.failure

    def run(self, command: Sequence[str], node: Node, seconds: float = 5.0) -> tuple[int, str]:
        """Run a command with a node's placeholders, and return its exit code and its stdout."""
        return self._commands.run(self._life.values(node).launch(command), seconds)[:2]

    def logs(self) -> Mapping[str, str]:
        """Return the end of each node's output by name. A sidecar's is under `NAME sidecar`."""
        found: dict[str, str] = {}
        for node, host in self._hosts.items():
            for suffix, program in zip(("", " sidecar"), host.programs, strict=False):
                found[node.name + suffix] = found.get(node.name + suffix, "") + program.log()
        return found

    def close(self) -> None:
        """End all processes, and wait until they are gone."""
        for host in self._hosts.values():
            with host.lock:
                host.ended.set()
        programs = [program for host in self._hosts.values() for program in host.programs]
        closing = [
            threading.Thread(target=it.tree.close) for it in programs + self._commands.finish()
        ]
        for thread in closing:
            thread.start()
        for thread in closing:
            thread.join()

    def _end(self, node: Node, action: str) -> None:
        if node.state in ("running", "paused"):
            self._record(f"{action} {node.name}", node)
            with self._hosts[node].lock:
                node.state = "down"
                self._hosts[node].end(politely=action == "stop")

    def _signal(self, node: Node, action: str, number: signal.Signals, state: State) -> None:
        self._record(f"{action} {node.name}", node)
        with self._hosts[node].lock:
            node.state = state
            self._hosts[node].send(number)

    def _record(self, text: str, *nodes: Node) -> None:
        self.timeline.append(Event(self.now_s(), text, tuple(node.name for node in nodes)))


def _names(nodes: Sequence[Node]) -> str:
    return " ".join(node.name for node in nodes)
