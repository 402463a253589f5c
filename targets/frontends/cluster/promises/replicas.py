"""Checks the data after the heal: that replicas agree, and that acknowledged writes survive."""

from __future__ import annotations

import itertools
import secrets
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.clients.bounded import BoundedClient, NotConnected
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node, Rejected
from fuzzfarm.targets.frontends.cluster.outcomes import Broken, Operation
from fuzzfarm.targets.frontends.cluster.promises import polling
from fuzzfarm.targets.frontends.cluster.promises.waiting import SILENT

NO_WRITES: Final = "no node accepts a write after the heal"
DIVERGED: Final = "the replicas do not converge"
LOST: Final = "an acknowledged write is lost"
MISREAD: Final = "a read returns a value that was never written"
SHOWN: Final = 3
"""The number of keys that a finding shows."""
CONFIRM_S: Final = 1.0
"""The seconds for which a key must be missing on all nodes, once they have caught up."""

Reads = Mapping[str, Mapping[str, Operation]]
"""The reads of some keys, by node and then by key."""


class Replicas:
    """A client for each node, apart from those of the workload."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._clients: dict[Node, BoundedClient] = {}

    def client(self, node: Node) -> BoundedClient:
        """Return a node's client."""
        if node not in self._clients:
            self._clients[node] = access.connect(self.cluster, node)
        return self._clients[node]

    def read(
        self, keys: Sequence[str], *, is_local: bool = False
    ) -> tuple[Reads, dict[str, Exception]]:
        """Read keys on all nodes. Return the reads, and the errors of the nodes that failed."""
        return polling.ask_all(
            self.cluster,
            lambda node: {it.key: it for it in self.read_on(node, keys, is_local=is_local)},
        )

    def read_on(
        self, node: Node, keys: Iterable[str], *, is_local: bool = False
    ) -> Iterator[Operation]:
        """Read keys on one node, and yield each read at once. Raise Rejected or Unreachable."""
        client, now_s = self.client(node), self.cluster.now_s
        for key in keys:
            began_s = now_s()
            value = client.read_local(key) if is_local else client.read(key)
            yield Operation(0, node.name, "read", key, value, began_s, now_s(), "ok")


def _silent(errors: Mapping[str, Exception]) -> dict[str, Exception]:
    """Return the errors other than a node's rejection, which is normal for some followers."""
    return {
        name: error
        for name, error in errors.items()
        if isinstance(error, NotConnected) or not isinstance(error, Rejected)
    }


class Marker:
    """A new write, whose arrival on all nodes shows that they have caught up."""

    def __init__(self, replicas: Replicas) -> None:
        self._replicas = replicas
        self._prefix = f"marker-{secrets.token_hex(2)}"
        self._key = ""
        self._numbers = itertools.count()
        self.write_s = 0.0
        """The seconds that the latest acknowledged write took."""
        self.is_everywhere = False
        """Whether the latest poll found the marker on all nodes that serve reads."""

    def poll(self, *, must_spread: bool = True) -> Broken | None:
        """Write the marker, and return what is wrong with its copies."""
        cluster = self._replicas.cluster
        is_strict = "convergence" in cluster.settings.promises
        times, errors = polling.ask_all(cluster, self._write)
        if not times:
            return Broken("convergence", NO_WRITES, polling.describe(errors))
        writer, self.write_s = next(iter(times.items()))
        key = self._key = f"{self._prefix}-{writer}"
        reads, errors = self._replicas.read([key], is_local=is_strict)
        if errors := errors if is_strict or not reads else _silent(errors):
            return Broken("convergence", SILENT, polling.describe(errors))
        behind = [name for name, read in reads.items() if read[key].value is None]
        self.is_everywhere = not behind
        if behind and (must_spread or len(behind) == len(reads)):
            detail = f"a write to {writer} cannot be read on {', '.join(behind)}"
            return Broken("convergence", DIVERGED, detail)
        return None

    def misread(self) -> Broken | None:
        """Return what is wrong with reads of the marker and of a key without a value.

        Without any fault, a wrong value is almost always a mistake in the client.
        """
        absent = f"{self._prefix}-absent"
        reads, errors = self._replicas.read([self._key, absent])
        if not reads:
            return Broken("convergence", "no node serves reads", polling.describe(errors))
        for read in reads.values():
            if (value := read[absent].value) is not None:
                return Broken("convergence", MISREAD, f"{value!r:.60} in place of None")
            if (value := read[self._key].value) is not None and not value.isdecimal():
                return Broken("convergence", MISREAD, f"{value!r:.60} in place of a number")
        return None

    def _write(self, node: Node) -> float:
        began_s = self._replicas.cluster.now_s()
        self._replicas.client(node).write(f"{self._prefix}-{node.name}", str(next(self._numbers)))
        return self._replicas.cluster.now_s() - began_s


class Convergence:
    """The keys whose copies have not yet been seen to be equal."""

    def __init__(self, replicas: Replicas, keys: Iterable[str]) -> None:
        self._replicas = replicas
        self._keys = list(keys)
        self._total = len(self._keys)

    def poll(self) -> Broken | None:
        """Read the keys on all nodes, and return a difference."""
        reads, errors = self._replicas.read(self._keys, is_local=True)
        if errors:
            return Broken("convergence", SILENT, polling.describe(errors))
        self._keys = [
            key for key in self._keys if len({it[key].value for it in reads.values()}) > 1
        ]
        if not self._keys:
            return None
        key = self._keys[0]
        one_of_each = {it[key].value: it[key] for it in reads.values()}
        detail = f"the nodes differ in {len(self._keys)} of {self._total} keys, such as {key}"
        return Broken("convergence", DIVERGED, detail, tuple(one_of_each.values()))


class Durability:
    """The acknowledged writes of unique keys that no node has returned yet."""

    def __init__(self, replicas: Replicas, writes: Sequence[Operation], *, caught_up: bool) -> None:
        self._replicas = replicas
        self._missing = list(writes)
        self._total = len(writes)
        self._caught_up = caught_up
        self._denied_s: float | None = None
        self.lost: Broken | None = None
        """A loss that more waiting cannot change. It ends the wait."""

    def poll(self) -> Broken | None:
        """Read the keys on all nodes, and return the writes that are still missing."""
        began_s = self._replicas.cluster.now_s()
        reads, errors = self._replicas.read([write.key for write in self._missing])
        self._missing = [
            write
            for write in self._missing
            if not any(it[write.key].value == write.value for it in reads.values())
        ]
        if not self._missing:
            return None
        if not reads or _silent(errors):
            self._denied_s = None
            return Broken("durable", SILENT, polling.describe(errors))
        shown = self._missing[:SHOWN]
        denials = [next(iter(reads.values()))[write.key] for write in shown]
        detail = f"{len(self._missing)} of {self._total} acknowledged writes are on no node"
        lost = Broken("durable", LOST, detail, (*shown, *denials))
        if self._caught_up and not errors:
            self._denied_s = self._denied_s or self._replicas.cluster.now_s()
            if began_s - self._denied_s >= CONFIRM_S:
                self.lost = lost
                return None
        return lost
