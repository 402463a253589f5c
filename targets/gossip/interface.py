"""The interfaces through which the state machine uses a node, its store and its host."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from typing import Protocol

from fuzzfarm.targets.toolkit.world.hosts import Host


class Node(Protocol):
    """A node of a cluster."""

    async def run(self) -> object:
        """Take part in the cluster until the task is cancelled."""

    def members(self) -> dict[str, bool]:
        """Return whether each known member is considered alive, by name."""


class NodeStore(Protocol):
    """The key-value store of a node."""

    def set(self, key: str, value: bytes, ttl_s: float | None = None) -> None:
        """Write a key."""

    def delete(self, key: str) -> None:
        """Delete a key."""

    def get(self, key: str) -> bytes | None:
        """Return the value of a key, or None if it has none."""

    def get_many(self, keys: Iterable[str]) -> list[bytes | None]:
        """Return the values of several keys."""


@dataclasses.dataclass(slots=True, eq=False)
class Member:
    """A host of the cluster and its current node. `life` counts the node's restarts."""

    host: Host
    node: Node
    life: int = 0
    since_s: float = 0.0
    """The virtual time in seconds at which the current incarnation started."""

    @property
    def name(self) -> str:
        """The name of the member."""
        return self.host.name

    @property
    def store(self) -> NodeStore:
        """The key-value store of the node."""
        store: NodeStore = self.node.store  # type: ignore[attr-defined]  # only used with a store
        return store
