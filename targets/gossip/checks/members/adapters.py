"""Presents a `System`, which starts its members itself, as a cluster handle on loopback."""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import time
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from typing import Final, TypeVar, cast

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Event, Node, State, Unreachable
from fuzzfarm.targets.frontends.cluster.promises import polling
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.gossip.checks.members.programs import Operator
from fuzzfarm.targets.gossip.checks.members.steps import ENDED, NOT_STARTED
from fuzzfarm.targets.gossip.checks.members.system import Member, SilentError, System
from fuzzfarm.targets.gossip.checks.wording import violation
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit.world.lans import LoopbackLan
from fuzzfarm.targets.toolkit.world.process import StartError

T = TypeVar("T")
DYING_S: Final = 20.0
"""The wall-clock seconds within which a process must exit."""


def with_system(system: System, body: Callable[[Cluster], T]) -> T:
    """Call `body` with an empty cluster of a system's members, and kill them afterwards."""
    with temporary_folder("fuzzfarm-members-") as folder:
        cluster = SystemCluster(system, folder)
        try:
            return body(cast("Cluster", cluster))  # the steps use no other methods of the handle
        finally:
            for node in cluster.nodes:
                cluster.kill(node)


class SystemCluster:
    """The methods of `Cluster` that the check `members` uses. Names are `a`, `b` and so on."""

    def __init__(self, system: System, folder: pathlib.Path) -> None:
        self.settings = ClusterSettings("system", members=("sees",))
        self.nodes: list[Node] = []
        self.timeline: list[Event] = []
        self.members: dict[Node, Member] = {}
        """The member of each node that is running or paused."""
        self._system, self._folder, self._lan = system, folder, LoopbackLan()
        self._began_s = time.monotonic()

    def now_s(self) -> float:
        """Return the seconds since the cluster was created."""
        return time.monotonic() - self._began_s

    def found(self, count: int) -> None:
        """Add and start the first members."""
        for _ in range(count):
            self.start(self.add())

    def add(self, name: str = "", address: str = "") -> Node:
        """Add a node. Its own folder stays empty, because the members share one."""
        number = len(self.nodes) + 1
        name, address = (
            name or chr(ord("a") + number - 1),
            address or f"{self._lan.prefix}.{number}",
        )
        self.nodes.append(Node(name, address, self._folder / f".{number}"))
        self.nodes[-1].folder.mkdir()
        return self.nodes[-1]

    def start(self, node: Node, _peers: Sequence[Node] | None = None) -> None:
        """Start a member. Raise a violation if it does not come up."""
        self._record("start", node, "running")
        try:
            self.members[node] = self._system.start(node.name, node.address, self._folder)
        except StartError as error:
            raise violation(NOT_STARTED, str(error)) from None

    def kill(self, node: Node) -> None:
        """End a member with SIGKILL."""
        if node in self.members:
            self._send("kill", node, signal.SIGKILL, "down")
            self.members.pop(node).process.ended(DYING_S)

    def pause(self, node: Node) -> None:
        """Freeze a member with SIGSTOP."""
        self._send("pause", node, signal.SIGSTOP, "paused")

    def resume(self, node: Node) -> None:
        """Continue a paused member."""
        self._send("resume", node, signal.SIGCONT, "running")

    def leave(self, node: Node) -> None:
        """Make a member leave gracefully. Raise a violation if its process does not exit."""
        self._record("leave", node, "left")
        with contextlib.suppress(SilentError):  # only the other members' view matters
            self.members[node].leave()
        if self.members[node].process.ended(DYING_S) is None:
            raise violation("gossip: a member says goodbye, and stays", node.name)
        del self.members[node]

    def require_alive(self) -> None:
        """Raise a violation if a member has exited unexpectedly."""
        for node, member in self.members.items():
            if (code := member.process.ended()) is not None:
                raise violation(ENDED, f"{node.name} exited with code {code}")

    def run(self, _command: Sequence[str], node: Node, _seconds: float) -> tuple[int, str]:
        """Return the result of the command `members`, which is the only one."""
        with _answered():
            seen = self.members[node].sees()
        if seen.keys() <= {node.name}:
            self.join(node)
        return 0, " ".join(name for name, is_alive in seen.items() if is_alive)

    def logs(self) -> Mapping[str, str]:
        """Return the end of each member's output, by name."""
        return {node.name: member.process.last_words() for node, member in self.members.items()}

    def join(self, node: Node) -> None:
        """Make a member join all running ones. `run` repeats that while the member is alone."""
        nodes = polling.running(cast("Cluster", self))
        if others := [other.address for other in nodes if other is not node]:
            with contextlib.suppress(SilentError):
                self.members[node].join(others)

    def _send(self, action: str, node: Node, number: signal.Signals, state: State) -> None:
        self._record(action, node, state)
        if (process := self.members[node].process).ended() is None:
            os.kill(process.pid, number)

    def _record(self, action: str, node: Node, state: State) -> None:
        node.state = state
        self.timeline.append(Event(self.now_s(), f"{action} {node.name}", (node.name,)))


class SystemOperator(Operator):
    """The administration of a `SystemCluster`, through the methods of its members."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self._handle = cast("SystemCluster", cluster)
        self._departed: dict[str, str] = {}
        """The identity of each member that has left and not returned, by name."""

    def introduce(self, node: Node) -> None:
        """Make a member forget those that left while it was down, and join the others."""
        self._departed.pop(node.name, None)
        for identity in self._departed.values():
            self._handle.members[node].forget(identity)
        self._handle.join(node)

    def remove(self, node: Node) -> None:
        """Make a member leave, and notify the others."""
        self._departed[node.name] = identity = self._handle.members[node].identity
        self.cluster.leave(node)
        for member in self._handle.members.values():
            member.forget(identity)

    def failed(self, node: Node) -> Set[str]:
        """Return the members that have left, but that a member still lists."""
        with _answered():
            seen = self._handle.members[node].sees()
        return {name for name, identity in self._departed.items() if {name, identity} & seen.keys()}


@contextlib.contextmanager
def _answered() -> Iterator[None]:
    try:
        yield
    except SilentError as error:
        raise Unreachable(str(error)) from None
