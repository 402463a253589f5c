"""The adapter that runs the reference node in a simulation."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.gossip.interface import OWNED, Features, Implementation
from fuzzfarm.targets.gossip.reference.node import Node, NodeSettings
from fuzzfarm.targets.toolkit.world.hosts import Host

FEATURES: Final = Features(
    detects_within=40.0,
    heals=True,
    leaves_within=8.0,
    map=OWNED,
    discovers=True,
    forgets_after=200.0,
    keeps_deletions=60.0,  # this is short so that tests outlast it
    secret=True,
    moves=True,
    clock_jumps=True,
    stalls=True,
    max_rate=200,
    idle_rate=20,
)


def reference() -> Implementation:
    """Return the reference node as a subject."""
    return Implementation(_make, FEATURES)


def _make(host: Host, join: tuple[str, ...], secret: bytes = b"fuzzfarm") -> Node:
    grace_s, forget_s = FEATURES.keeps_deletions, FEATURES.forgets_after
    return Node(host, join, NodeSettings(secret=secret, grace_s=grace_s, forget_s=forget_s))
