"""The interface of a gossip node, and the features that it can declare.

Your node is a `PlainNode` or an `AsyncioNode`. Either may also be a `NodeStore`, or have one as
`store`.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final, Protocol

from fuzzfarm.targets.toolkit.features import feature
from fuzzfarm.targets.toolkit.world.hosts import Host, World

if TYPE_CHECKING:
    from fuzzfarm.targets.kit.code import Code

Members = Collection[str] | Mapping[str, bool]
"""The names of the live members, or whether each known member is considered alive."""
Messages = Iterable[tuple[str, Any]] | None
"""The messages to send, each after the name of its receiver."""
EVENTUAL: Final = "eventual"
OWNED: Final = "owned"
_MAPS: Final = {
    EVENTUAL: "It converges to one of the latest writes.",
    OWNED: "The last write wins, `set` takes a `ttl`, and a value disappears with its writer.",
}
STRANGER: Final = "stranger"
"""The name of the node that has the wrong secret."""


class PlainNode(Protocol):
    """A node without I/O, which is made as `Node(name, seeds)`.

    Arguments are bound by the names of the parameters, so a method may omit `now`.
    """

    def tick(self, now: float) -> Messages:
        """Do the periodic work."""

    def receive(self, data: Any, sender: str, now: float) -> Messages:
        """Handle a message, and return any replies."""

    def members(self, now: float) -> Members:
        """Return the node's view of the cluster."""


class AsyncioNode(Protocol):
    """An asyncio node, which is made as `Node(host, join)`. `join` has the addresses of others."""

    async def run(self) -> object:
        """Take part in the cluster until the task is cancelled."""

    def members(self) -> Members:
        """Return the node's view of the cluster."""


class NodeStore(Protocol):
    """The replicated map of a node. Only an owned map is given a time to live."""

    def set(self, key: str, value: bytes, ttl_s: float | None = None) -> None:
        """Write a key."""

    def delete(self, key: str) -> None:
        """Delete a key."""

    def get(self, key: str) -> bytes | None:
        """Return the value of a key, or None if it has none."""


class Trait(enum.StrEnum):
    """The abilities of a node that samples show, and that it must keep."""

    DELETE = "delete"
    """Its map can delete a key."""


@dataclasses.dataclass(frozen=True)
class Features:
    """The properties that a node declares. Times are in virtual seconds, and 0 declares nothing."""

    tick: float = feature(1.0)
    """The seconds between two calls of `tick`."""
    converges_within: float = feature(120.0, is_bound=True)
    """The seconds within which all nodes agree after the last failure."""
    detects_within: float = feature(60.0, is_bound=True)
    """The seconds after which every silent node is considered dead."""
    restarts: bool = feature(True)
    """Whether a node that has lost its memory may return under the same name."""
    heals: bool = feature(False)
    """Whether members that were wrongly considered dead are accepted again."""
    leaves_within: float = feature(0.0)
    """The seconds within which all members notice a node's `leave()`."""
    map: str = feature("", choices=_MAPS)
    """The node or its `store` is a replicated map with `set`, `get` and optionally `delete`."""
    discovers: bool = feature(False)
    """Whether a new node needs only the earlier nodes as seeds, so that the first has none."""
    forgets_after: float = feature(0.0)
    """The seconds after which a dead member is not listed at all."""
    keeps_deletions: float = feature(0.0)
    """The seconds for which the map remembers a deletion. The default is 30 for an eventual map,
    and forever for an owned one.
    """
    secret: bool = feature(False)
    """Whether a node that is made with another `secret` is kept out."""
    moves: bool = feature(False)
    """Whether a node may restart at a new address."""
    clock_jumps: bool = feature(False)
    """Whether a host's wall clock may jump forward or back."""
    stalls: bool = feature(False, needs_python=True)
    """Whether one task of a node may pause while the others continue."""
    max_rate: int = feature(0)
    """The most datagrams that a node sends per second under any conditions."""
    idle_rate: int = feature(0)
    """The most datagrams that a node sends per second when there are no updates."""
    max_datagram: int = feature(0)
    """The most bytes that a node sends in one datagram, however large its state is."""
    survives_damage: bool = feature(False)
    """Whether a damaged message causes neither an accidental exception nor a hang."""

    @property
    def deadline_s(self) -> float:
        """The time within which a cluster must agree, also about a node that has just died."""
        return max(self.converges_within, self.detects_within)


@dataclasses.dataclass(frozen=True, slots=True)
class Implementation:
    """A kind of node, as the checks use it."""

    make: Callable[..., Any]
    """The factory `make(host, join, secret=…)` of an `AsyncioNode` with a mapping of members."""
    features: Features
    surroundings: Callable[[World], contextlib.AbstractContextManager[object]] = (
        contextlib.nullcontext
    )
    """The context that is entered for as long as a world exists."""
    deletes: bool = True
    """Whether its map, if it has one, can delete a key."""
    code: Code | None = None
    """The user's class or factory."""


class Envelope(bytes):
    """An empty datagram that carries the message of a `PlainNode`, which may be any object."""

    sender: str
    message: object

    @classmethod
    def of(cls, sender: str, message: object) -> Envelope:
        """Return the datagram for a message."""
        envelope = cls()
        envelope.sender = sender
        envelope.message = message
        return envelope


def content_of(data: bytes) -> object:
    """Return the message that a node receives for a datagram."""
    return data.message if isinstance(data, Envelope) else data


@dataclasses.dataclass(slots=True, eq=False)
class SimulatedMember:
    """A host of the cluster and its current node. `life` counts the node's restarts."""

    host: Host
    node: Any
    life: int = 0
    since_s: float = 0.0
    """The virtual time in seconds at which the current incarnation started."""

    @property
    def name(self) -> str:
        """The name of the member."""
        return self.host.name

    @property
    def store(self) -> NodeStore:
        """The replicated map of the node."""
        store: NodeStore = self.node.store
        return store

    def read(self, keys: Iterable[str]) -> list[bytes | None]:
        """Return the values of several keys, in one call if the map has `get_many`."""
        get_many = getattr(self.store, "get_many", None)
        return list(get_many(keys) if get_many else map(self.store.get, keys))
