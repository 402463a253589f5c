"""Reaches a node through the client and the commands that the settings name."""

from __future__ import annotations

from fuzzfarm.targets.cluster.interfaces import Client, Cluster, Node


def connect(cluster: Cluster, node: Node) -> Client:
    """Return a client for a node. It reconnects when needed, and each call has a time limit."""
    raise NotImplementedError


def read_local(client: Client, key: str) -> str | None:
    """Return the node's own copy of a value."""
    raise NotImplementedError


def members(cluster: Cluster, node: Node) -> frozenset[str]:
    """Return the names of the nodes that a node considers alive. Raise Unreachable."""
    raise NotImplementedError


def is_leader(cluster: Cluster, node: Node) -> bool:
    """Return whether a node considers itself the leader. Raise Unreachable."""
    raise NotImplementedError
