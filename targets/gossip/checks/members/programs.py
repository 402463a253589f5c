"""A clustering program for the check `members`: its settings, and the work of its operator."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Set

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings


class Operator:
    """The administration of one cluster. Its methods raise Unreachable if a node is silent."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def introduce(self, node: Node) -> None:
        """Make a node that has started join the others. By default its command line does that."""
        access.members(self.cluster, node)

    def remove(self, node: Node) -> None:
        """Make a node leave gracefully."""
        self.cluster.leave(node)

    def failed(self, node: Node) -> Set[str]:
        """Return the names of the members that a node considers failed, rather than departed."""
        raise NotImplementedError


@dataclasses.dataclass(frozen=True, slots=True)
class ClusterProgram:
    """A subject of the check `members`."""

    settings: ClusterSettings
    operator: Callable[[Cluster], Operator]
    notices_s: float
    """The wall-clock seconds within which an otherwise quiet cluster detects a silent member."""
