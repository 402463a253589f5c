"""Polls the nodes for their members and their copies of keys, and writes those keys."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final, TypeVar

from fuzzfarm.targets.cluster.clients import access
from fuzzfarm.targets.cluster.interfaces import Cluster, Node, Rejected, Unreachable
from fuzzfarm.targets.cluster.suite.waiting import MARKS, Pending

T = TypeVar("T")
THREADS: Final = 5
"""The number of nodes that are asked at the same time."""
SAMPLE: Final = 100
"""The number of keys that are polled until a node has them. Then all others are read."""


def running(cluster: Cluster) -> list[Node]:
    """Return the nodes that are neither down nor paused."""
    return [node for node in cluster.nodes if node.state == "running"]


def ask_each(nodes: Sequence[Node], ask: Callable[[Node], T]) -> tuple[dict[Node, T], list[str]]:
    """Return the answer of each node that gives one, and a description of each that does not."""
    with ThreadPoolExecutor(THREADS) as pool:
        futures = {node: pool.submit(ask, node) for node in nodes}
    answers, silent = {}, []
    for node, future in futures.items():
        try:
            answers[node] = future.result()
        except (Rejected, Unreachable) as error:
            silent.append(f"{node.name} does not answer: {error}")
    return answers, silent


def membership(cluster: Cluster) -> Pending | None:
    """Return None if each running node considers exactly the running nodes alive."""
    nodes = running(cluster)
    names = {node.name for node in nodes}
    views, silent = ask_each(nodes, lambda node: access.members(cluster, node))
    wrong = [
        f"{node.name} sees {listed(view)}, but the running nodes are {listed(names)}"
        for node, view in views.items()
        if view | {node.name} != names
    ]
    return _pending([*wrong, *silent], 1 - len(wrong + silent) / len(nodes))


def listed(names: Iterable[str]) -> str:
    """Return names in their natural order, with commas between them."""
    return ", ".join(sorted(names, key=lambda name: (len(name), name))) or "no members"


class Writes:
    """Keys to write, by the node that gets them first. A key goes elsewhere if that node fails."""

    def __init__(self, cluster: Cluster, entries: Mapping[Node, Mapping[str, str]]) -> None:
        self._cluster = cluster
        self._left = {node: dict(own) for node, own in entries.items()}
        self.writers: set[Node] = set()
        """The nodes that have acknowledged a write."""

    def poll(self) -> Pending | None:
        """Write the remaining keys, and return None if all are acknowledged."""
        _, failed = ask_each(list(self._left), self._write)
        return _pending(failed)

    def _write(self, owner: Node) -> None:
        left, errors = self._left[owner], []
        for node in dict.fromkeys([owner, *running(self._cluster)]):
            try:
                with contextlib.closing(access.connect(self._cluster, node)) as client:
                    for key, value in list(left.items()):
                        client.write(key, value)
                        self.writers.add(node)
                        del left[key]
                return
            except (Rejected, Unreachable) as error:  # writing the same value again is harmless
                errors.append(error)
        raise Unreachable(f"{errors[0]}, and no other node takes its {len(left):,} keys")


class Copies:
    """The keys that each running node has yet to show in its own copy of the data."""

    def __init__(self, cluster: Cluster, entries: Mapping[str, str]) -> None:
        self._cluster, self._entries = cluster, entries
        self._sample = list(entries)[:: max(1, len(entries) // SAMPLE)]
        self._missing = {node: dict(entries) for node in running(cluster)}

    def poll(self) -> Pending | None:
        """Return None if every node has shown every key."""
        behind = [node for node, missing in self._missing.items() if missing]
        problems, silent = ask_each(behind, self._read)
        lacking = sum(key in it for it in self._missing.values() for key in self._sample)
        done = 1 - lacking / (len(self._sample) * len(self._missing))
        return _pending([*filter(None, problems.values()), *silent], min(done, MARKS[-1]))

    def _read(self, node: Node) -> str:
        """Read the keys that a node has not shown, and describe the first that is still wrong."""
        missing = self._missing[node]
        with contextlib.closing(access.connect(self._cluster, node)) as client:
            for keys in (self._sample, self._entries):
                values = {key: client.read_local(key) for key in keys if key in missing}
                wrong = [key for key, value in values.items() if value != missing[key]]
                for key in values.keys() - wrong:
                    del missing[key]
                if wrong:
                    return (
                        f"{node.name} lacks {len(wrong):,} of {len(keys):,} keys that were read: "
                        f"{wrong[0]} is {values[wrong[0]]!r}, not {missing[wrong[0]]!r}"
                    )
        return ""


def _pending(problems: Sequence[str], done: float = 0.0) -> Pending | None:
    more = f" (and {len(problems) - 1} more nodes)" if len(problems) > 1 else ""
    return Pending(problems[0] + more, done) if problems else None
