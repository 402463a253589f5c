"""Polls the nodes for their members and their copies of keys, and writes those keys."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node, Rejected, Unreachable
from fuzzfarm.targets.frontends.cluster.promises import membership, polling
from fuzzfarm.targets.frontends.cluster.promises.replicas import Replicas
from fuzzfarm.targets.frontends.cluster.promises.waiting import SILENT
from fuzzfarm.targets.frontends.cluster.suite.waiting import MARKS, Pending

SAMPLE: Final = 100
"""The number of keys that are polled until a node has them. Then all others are read."""


def members(cluster: Cluster) -> Pending | None:
    """Return None if each running node considers exactly the running nodes alive.

    The `failure` of the result is that of the promise `membership`.
    """
    views, errors = polling.ask_all(cluster, lambda node: access.members(cluster, node))
    names = {*views, *errors}
    done = sum(view | {name} == names for name, view in views.items()) / len(names)
    if errors:
        return Pending(f"no answer from {polling.describe(errors)}", done, SILENT)
    broken = membership.compare(views)
    return Pending(broken.detail, done, broken.summary) if broken else None


class Writes:
    """Keys to write, by the node that gets them first. A key goes elsewhere if that node fails."""

    def __init__(self, cluster: Cluster, entries: Mapping[Node, Mapping[str, str]]) -> None:
        self._cluster = cluster
        self._left = {node: dict(own) for node, own in entries.items()}
        self.writers: set[Node] = set()
        """The nodes that have acknowledged a write."""

    def poll(self) -> Pending | None:
        """Write the remaining keys, and return None if all are acknowledged."""
        _, errors = polling.ask_all(self._cluster, self._write)
        return Pending(polling.describe(errors)) if errors else None

    def _write(self, owner: Node) -> None:
        left, errors = self._left.get(owner, {}), []
        # A cluster may have only one writable node.
        for node in dict.fromkeys([owner, *polling.running(self._cluster)]):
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
        self._replicas, self._entries = Replicas(cluster), entries
        self._sample = list(entries)[:: max(1, len(entries) // SAMPLE)]
        self._missing = {node: dict(entries) for node in polling.running(cluster)}

    def poll(self) -> Pending | None:
        """Return None if every node has shown every key."""
        answers, errors = polling.ask_all(self._replicas.cluster, self._read)
        problems = [*filter(None, answers.values()), *filter(None, [polling.describe(errors)])]
        lacking = sum(key in it for it in self._missing.values() for key in self._sample)
        done = 1 - lacking / (len(self._sample) * len(self._missing))
        return Pending("; ".join(problems[:3]), min(done, MARKS[-1])) if problems else None

    def _read(self, node: Node) -> str:
        """Read the keys that a node has not shown, and describe the first that is still wrong."""
        missing = self._missing[node]
        with contextlib.closing(self._replicas.client(node)):
            for keys in (self._sample, self._entries):
                wrong, unseen = {}, [key for key in keys if key in missing]
                for read in self._replicas.read_on(node, unseen, is_local=True):
                    # Record each key at once, so that one late reply does not undo the others.
                    if read.value == missing[read.key]:
                        del missing[read.key]
                    else:
                        wrong[read.key] = read.value
                if wrong:
                    key, value = next(iter(wrong.items()))
                    return (
                        f"{node.name} lacks {len(wrong):,} of {len(keys):,} keys that were read: "
                        f"{key} is {value!r}, not {missing[key]!r}"
                    )
        return ""
