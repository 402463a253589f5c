"""The interfaces between a cluster's nodes, its clients and the checks."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Mapping, Sequence
from typing import Literal, Protocol

from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings


class Rejected(Exception):
    """An operation certainly had no effect. Any other exception means an unknown outcome."""


class Unreachable(Exception):
    """A node did not answer a question about its members or its role."""


class Client(Protocol):
    """A connection to one node, made as `Class(address)` and used by one thread.

    A class needs only the methods for its promises. Beside these two, it may have:

    - `read_local(key)`, the node's own copy, if `read` would ask another node;
    - `members()`, the names or addresses of the members that the node considers alive;
    - `is_leader()`, whether the node considers itself the leader;
    - `close()`.
    """

    def read(self, key: str) -> str | None:
        """Return a key's value, or None if it has none."""

    def write(self, key: str, value: str) -> None:
        """Set a key's value. Returning acknowledges the write."""


State = Literal["new", "running", "paused", "down", "left"]


@dataclasses.dataclass(slots=True, eq=False)
class Node:
    """One node, across the restarts of its processes. Names are `n1`, `n2` and so on."""

    name: str
    address: str
    folder: pathlib.Path
    state: State = "new"


@dataclasses.dataclass(frozen=True, slots=True)
class Event:
    """One entry of a timeline."""

    time_s: float
    text: str
    nodes: tuple[str, ...] = ()


class Cluster(Protocol):
    """A handle on real nodes. Its methods that inject faults add to `timeline`."""

    settings: ClusterSettings
    nodes: list[Node]
    """All nodes that were ever added, in order."""
    timeline: list[Event]
    can_partition: bool
    """Whether the nodes have network namespaces. Otherwise they have loopback addresses."""

    def now_s(self) -> float:
        """Return the seconds since the cluster was created."""

    def found(self, count: int) -> None:
        """Add and start the first nodes together, and run `setup`.

        Raise MissingError if a node does not start.
        """

    def add(self, name: str = "", address: str = "") -> Node:
        """Add a node without starting it. It may take the name or address of one that is down."""

    def start(self, node: Node, peers: Sequence[Node] | None = None) -> None:
        """Start a node without waiting for it, and introduce it with `join` if it has no data.

        `peers` are the nodes in `{peers}`. The default is all that have not left.
        """

    def kill(self, node: Node) -> None:
        """End a node with SIGKILL."""

    def stop(self, node: Node) -> None:
        """End a node with SIGTERM, and with SIGKILL if that takes too long."""

    def pause(self, node: Node) -> None:
        """Freeze a node with SIGSTOP."""

    def resume(self, node: Node) -> None:
        """Continue a paused node."""

    def wipe(self, node: Node) -> None:
        """Empty the folder of a node that is down."""

    def leave(self, node: Node) -> None:
        """Remove a node with the `leave` command, if there is one, and stop it."""

    def cut(self, sources: Sequence[Node], targets: Sequence[Node], *, both: bool = True) -> None:
        """Drop the packets from `sources` to `targets`, and with `both` also those that return."""

    def heal(self) -> None:
        """Remove all cuts."""

    def require_alive(self) -> None:
        """Raise ServerFailure, with the node's report, if a node has ended without being asked."""

    def run(self, command: Sequence[str], node: Node, seconds: float = 5.0) -> tuple[int, str]:
        """Run a command with a node's placeholders, and return its exit code and its stdout.

        Raise Unreachable if it takes longer than `seconds`. Any thread may call this.
        """

    def logs(self) -> Mapping[str, str]:
        """Return the end of each node's output, across restarts, by name."""
