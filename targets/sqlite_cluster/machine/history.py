"""What nodes were seen to do, and must not do otherwise later."""

from __future__ import annotations

from typing import Protocol

from fuzzfarm.targets.sqlite_cluster.reference.database import Database, Entry
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hosts import Host


class Node(Protocol):
    """A node as the machine sees it."""

    role: str
    database: Database


class History:
    """Roles, votes and entries of all nodes since the cluster began."""

    def __init__(self) -> None:
        self._led: dict[int, Host] = {}
        """Epoch → who was its primary."""
        self._voted: dict[tuple[Host, int], str] = {}
        """Node and epoch → name of the node that got its vote."""
        self._written: dict[tuple[int, int], Entry] = {}
        """Epoch and number → the entry that a node had there first."""
        self._counted: list[Entry] = []
        """Entries that count, as far as any node has applied them."""
        self._ends: dict[Host, tuple[tuple[int, int], int]] = {}
        """Node → end of its log, and of what counts of it, when it was last looked at."""

    def forget(self, host: Host) -> None:
        """Let a node that has lost its disk vote anew: it cannot know what it has said."""
        self._voted = {key: vote for key, vote in self._voted.items() if key[0] is not host}

    def look(self, host: Host, node: Node) -> None:
        """Violation when a node does what does not fit to anything before."""
        database, epoch = node.database, node.database.epoch
        if node.role == "primary" and (first := self._led.setdefault(epoch, host)) is not host:
            told = f"{first.name} and {host.name} in epoch {epoch}"
            raise Violation("cluster: two primaries at once", told)
        vote = self._voted.setdefault((host, epoch), database.vote) if database.vote else ""
        if vote != database.vote:
            told = f"{host.name} for {vote} and {database.vote} in epoch {epoch}"
            raise Violation("cluster: a node votes twice in an epoch", told)
        self._look_at_log(host, database)

    def _look_at_log(self, host: Host, database: Database) -> None:
        """Violation when an entry has the place of another one that counts, or of its own epoch."""
        ends = (database.last, database.applied)
        if self._ends.get(host) == ends:
            return
        self._ends[host] = ends
        counted = database.log[: database.applied]
        both = min(len(counted), len(self._counted))
        if counted[:both] != self._counted[:both]:
            raise Violation("cluster: nodes differ in rows that count", host.name)
        self._counted += counted[both:]
        for number, entry in enumerate(database.log, 1):
            if self._written.setdefault((entry.epoch, number), entry) != entry:
                told = f"{host.name} has another entry {number} of epoch {entry.epoch}"
                raise Violation("cluster: two rows of an epoch have the same place", told)
