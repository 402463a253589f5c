"""A node as the machine sees it, and the host that it runs on."""

from __future__ import annotations

import dataclasses
from typing import Protocol

from fuzzfarm.targets.toolkit.world.hosts import Host


class Member(Protocol):
    """A node of a cluster."""

    async def run(self) -> object:
        """Take part in the cluster until it is cancelled."""

    def members(self) -> dict[str, bool]:
        """Name of each member → whether it is there."""


class Keeper(Protocol):
    """The store of a node."""

    def set(self, key: str, value: bytes, ttl_s: float | None = None) -> None:
        """Write a key."""

    def delete(self, key: str) -> None:
        """Delete a key."""

    def get(self, key: str) -> bytes | None:
        """The value, if there is one."""


@dataclasses.dataclass(slots=True, eq=False)
class Place:
    """A host of the cluster, and the node that runs on it; `life` counts those that did."""

    host: Host
    node: Member
    life: int = 0
    since_s: float = 0.0
    """Virtual second at which its life began."""

    @property
    def name(self) -> str:
        """Name of the member."""
        return self.host.name

    @property
    def store(self) -> Keeper:
        """Store of the node."""
        store: Keeper = self.node.store  # type: ignore[attr-defined]  # who is written to has one
        return store
