"""Records the nodes' roles, votes and log entries, and detects later contradictions."""

from __future__ import annotations

from typing import Protocol

from fuzzfarm.targets.sqlite_cluster.reference.database import Database, Entry
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hosts import Host


class Node(Protocol):
    """The parts of a node that the state machine inspects."""

    role: str
    database: Database


class History:
    """The roles, votes and log entries of all nodes since the cluster started."""

    def __init__(self) -> None:
        self._led: dict[int, Host] = {}
        """The primary of each epoch."""
        self._voted: dict[tuple[Host, int], str] = {}
        """The name of the candidate that each node voted for in each epoch."""
        self._written: dict[tuple[int, int], Entry] = {}
        """The first entry seen for each epoch and log index."""
        self._counted: list[Entry] = []
        """The committed entries, as far as any node has applied them."""
        self._ends: dict[Host, tuple[tuple[int, int], int]] = {}
        """Each node's log end and commit index at the last check."""

    def forget(self, host: Host) -> None:
        """Forget the votes of a node that has lost its disk, because it cannot remember them
        either.
        """
        self._voted = {key: vote for key, vote in self._voted.items() if key[0] is not host}

    def look(self, host: Host, node: Node) -> None:
        """Raise Violation if the node's state contradicts anything recorded earlier."""
        database, epoch = node.database, node.database.epoch
        if node.role == "primary" and (first := self._led.setdefault(epoch, host)) is not host:
            text = f"{first.name} and {host.name} in epoch {epoch}"
            raise Violation("cluster: two primaries at once", text)
        vote = self._voted.setdefault((host, epoch), database.vote) if database.vote else ""
        if vote != database.vote:
            text = f"{host.name} voted for {vote} and {database.vote} in epoch {epoch}"
            raise Violation("cluster: a node votes twice in an epoch", text)
        self._look_at_log(host, database)

    def _look_at_log(self, host: Host, database: Database) -> None:
        """Raise Violation if a log entry conflicts with a committed entry, or with one of the same
        epoch and index.
        """
        ends = (database.last, database.applied)
        if self._ends.get(host) == ends:
            return
        self._ends[host] = ends
        counted = database.log[: database.applied]
        both = min(len(counted), len(self._counted))
        if counted[:both] != self._counted[:both]:
            at = next(at for at in range(both) if counted[at] != self._counted[at])
            raise Violation(
                "cluster: nodes disagree on committed entries",
                f"entry {at + 1} on {host.name}",
                expected=self._counted[at],
                actual=counted[at],
                key="cluster: nodes differ in rows that count",
            )
        self._counted += counted[both:]
        for number, entry in enumerate(database.log, 1):
            if self._written.setdefault((entry.epoch, number), entry) != entry:
                text = f"entry {number} of epoch {entry.epoch} on {host.name}"
                raise Violation(
                    "cluster: two different entries have the same epoch and log index",
                    text,
                    expected=self._written[entry.epoch, number],
                    actual=entry,
                    key="cluster: two rows of an epoch have the same place",
                )
