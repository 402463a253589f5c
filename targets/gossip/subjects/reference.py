"""The adapter that runs the reference node in a simulation and feeds it single datagrams."""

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
"""The virtual seconds for which nodes remember deletions. It is short so that tests outlast it."""
FORGET_S: Final = 200.0
"""The virtual seconds for which nodes remember dead or departed members."""
_KEY: Final = b"key"


@dataclasses.dataclass(frozen=True, slots=True)
class Implementation:
    """The entry points of a gossip implementation that the checks call."""

    make: Callable[..., Any]
    """The factory `make(host, join, secret=…)`, which creates the node for a host."""
    receive: Callable[[bytes], State | None]
    """The function that returns a node's state after one datagram's content, or None if
    malformed."""
    has_store: bool = True


def reference() -> Implementation:
    """Return the reference node as a subject."""
    return Implementation(_make, _receive)


def _make(host: Host, join: tuple[str, ...], secret: bytes = b"fuzzfarm") -> Node:
    return Node(host, join, Settings(secret=secret, grace_s=GRACE_S, forget_s=FORGET_S))


def _receive(content: bytes) -> State | None:
    message = decode(_KEY, sealed(_KEY, content))
    if message is None:
        return None
    state = State(Member("a", ("10.0.0.1", 1), 5), random.Random(0), lambda: 0.0)
    state.write("own", "1")
    state.members["b"] = Member("b", ("10.0.0.2", 1), 5)
    state.take(message.news)
    state.signs(message.digest)
    return state
