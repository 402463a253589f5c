"""Adapters: nodes that run in a world, and hear single datagrams."""

from __future__ import annotations

import dataclasses
import random
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.gossip.reference.node import Node, Settings
from fuzzfarm.targets.gossip.reference.state import Member, State
from fuzzfarm.targets.gossip.reference.wire import decode, sealed
from fuzzfarm.targets.toolkit.world.hosts import Host

GRACE_S: Final = 60.0
"""Virtual seconds for which nodes remember deletions, so that runs see what comes behind that."""
FORGET_S: Final = 200.0
"""Virtual seconds for which nodes remember members that are gone."""
_KEY: Final = b"key"


@dataclasses.dataclass(frozen=True, slots=True)
class Implementation:
    """Parts of a cluster's software that the checks call."""

    make: Callable[..., Any]
    """`make(host, join, secret=…)` gives the program of a host: a member of the cluster."""
    hear: Callable[[bytes], State | None]
    """A node's state behind the content of one datagram; None when that is no message."""
    has_store: bool = True


def reference() -> Implementation:
    """The farm's own node."""
    return Implementation(_make, _hear)


def _make(host: Host, join: tuple[str, ...], secret: bytes = b"fuzzfarm") -> Node:
    return Node(host, join, Settings(secret=secret, grace_s=GRACE_S, forget_s=FORGET_S))


def _hear(content: bytes) -> State | None:
    message = decode(_KEY, sealed(_KEY, content))
    if message is None:
        return None
    state = State(Member("a", ("10.0.0.1", 1), 5), random.Random(0), lambda: 0.0)
    state.write("own", "1")
    state.members["b"] = Member("b", ("10.0.0.2", 1), 5)
    state.take(message.news)
    state.signs(message.digest)
    return state
