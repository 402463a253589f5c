"""The adapter that runs the reference node in a simulation and feeds it single datagrams."""

from __future__ import annotations

import dataclasses
import random
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.gossip.interface import OWNED, Features, Implementation
from fuzzfarm.targets.gossip.reference.node import Node, NodeSettings
from fuzzfarm.targets.gossip.reference.state import KnownMember, State
from fuzzfarm.targets.gossip.reference.wire import decode, sealed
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
_KEY: Final = b"key"


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Reference(Implementation):
    """The reference node, whose state the check `bytes` can inspect."""

    receive: Callable[[bytes], State | None]
    """The function that returns a node's state after one datagram's content, or None if
    malformed."""


def reference() -> Reference:
    """Return the reference node as a subject."""
    return Reference(_make, FEATURES, receive=_receive)


def _make(host: Host, join: tuple[str, ...], secret: bytes = b"fuzzfarm") -> Node:
    grace_s, forget_s = FEATURES.keeps_deletions, FEATURES.forgets_after
    return Node(host, join, NodeSettings(secret=secret, grace_s=grace_s, forget_s=forget_s))


def _receive(content: bytes) -> State | None:
    message = decode(_KEY, sealed(_KEY, content))
    if message is None:
        return None
    state = State(KnownMember("a", ("10.0.0.1", 1), 5), random.Random(0), lambda: 0.0)
    state.write("own", "1")
    state.members["b"] = KnownMember("b", ("10.0.0.2", 1), 5)
    state.take(message.news)
    state.signs(message.digest)
    return state
