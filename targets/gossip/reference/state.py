"""A node's view of all members, and the updates (deltas) that two nodes exchange.

Each member writes only its own entries and gives each write a version number. A single number,
`top`, therefore describes what a node knows about a member: all writes up to that version. Each
member also counts its heartbeats. A higher count shows that the member is alive, whichever node
relays it.

A deleted entry is kept as a tombstone for a while, so that other nodes learn of the deletion.
`floor` is the version of the last tombstone that was purged. A node that has not reached `floor`
must fetch that member's entries from scratch, or it would keep deleted entries.
"""

from __future__ import annotations

import collections
import dataclasses
import random
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.toolkit import faults

Known = Sequence[int]
"""The digest of one member: its generation, heartbeat, top and floor."""
OVERHEAD_BYTES: Final = 16
"""The bytes that an entry takes in a datagram in addition to its key and value."""
GONE: Final = "TS:"
"""The prefix of a tombstone value, which is followed by the time of the deletion."""
FAREWELL: Final = 1 << 62
"""The heartbeat value that marks a member as having left."""
FORGOTTEN: Final = 1000
"""The number of forgotten incarnations whose last heartbeat is kept."""
_YEAR_MS: Final = 365 * 86_400_000


@dataclasses.dataclass(slots=True)
class VersionedValue:
    """A versioned value. The value is None if the entry was deleted."""

    version: int
    value: str | None

    @property
    def is_gone(self) -> bool:
        """Whether the entry is a tombstone."""
        return self.value is None or self.value.startswith(GONE)


@dataclasses.dataclass(slots=True)
class KnownMember:
    """One member, as this node knows it."""

    name: str
    address: tuple[str, int]
    generation: int
    """The number of the member's incarnation. A later incarnation has a higher number."""
    heartbeat: int = 0
    top: int = 0
    floor: int = 0
    entries: dict[str, VersionedValue] = dataclasses.field(default_factory=dict)

    @property
    def has_left(self) -> bool:
        """Whether the member has left gracefully."""
        return self.heartbeat >= FAREWELL


class Delta(NamedTuple):
    """An update about one member, with its entries after version `since` and up to `reached`."""

    name: str
    address: tuple[str, int]
    generation: int
    since: int
    reached: int
    top: int
    """The version up to which the sender knows all of the member's entries."""
    floor: int
    entries: tuple[tuple[str, int, str | None], ...]
    """The key, version and value of each entry."""


class State:
    """All known members by name. `own` is this node, and `clock` returns monotonic seconds."""

    def __init__(self, own: KnownMember, chance: random.Random, clock: Callable[[], float]) -> None:
        self.own = own
        self._clock = clock
        self._chance = chance
        self.members = {own.name: own}
        self.changes = 0
        """The number of changes to entries so far."""
        self.winners: dict[str, Any] = {}
        """The store's cache of the winning write of each key. A change to its entries drops it."""
        self._gone: collections.deque[tuple[float, KnownMember, str, int]] = collections.deque()
        """The tombstones in order of arrival, each as its time, member, key and version."""
        self._forgotten: dict[tuple[str, int], int] = {}
        """The last heartbeat of each forgotten member, by name and generation."""

    @property
    def is_excited(self) -> bool:
        """Whether the node keeps every exchange going. This is true only with an injected bug."""
        if not faults.on("rumours-without-end"):
            return False
        return any(member.has_left for member in self.members.values())

    def write(self, key: str, value: str | None) -> None:
        """Write one of this node's own entries, or delete it if `value` is None."""
        own = self.own
        if value is None and key not in own.entries:
            return
        own.top += 1
        self._put(own, key, own.top, value)

    def purge(self, after_s: float) -> None:
        """Remove the tombstones that are older than `after_s` seconds."""
        before_s = self._clock() - after_s
        while self._gone and self._gone[0][0] < before_s:
            _, member, key, version = self._gone.popleft()
            entry = member.entries.get(key)
            if entry is not None and entry.version == version:
                del member.entries[key]
                self.winners.pop(key, None)
                if not faults.on("forgets-without-trace"):
                    member.floor = max(member.floor, version)

    def forget(self, name: str) -> None:
        """Forget a member, and accept it again only with a later heartbeat.

        Nodes forget a member at different times, and would otherwise reintroduce it to one another
        forever.
        """
        member = self.members.pop(name)
        self.winners.clear()
        self.changes += 1
        if not faults.on("learns-the-forgotten"):
            self._forgotten[name, member.generation] = member.heartbeat
        if len(self._forgotten) > FORGOTTEN:
            del self._forgotten[next(iter(self._forgotten))]

    def digest(self) -> dict[str, Known]:
        """Return the generation, heartbeat, top and floor of each known member."""
        return {
            member.name: (member.generation, member.heartbeat, member.top, member.floor)
            for member in self.members.values()
        }

    def news(self, digest: Mapping[str, Known], room_bytes: int) -> list[Delta]:
        """Return the updates that a node with this digest lacks, up to `room_bytes` in size.

        Members that the receiver knows come first, because it may have forgotten the others and
        would then ignore their updates.
        """
        found = []
        members: Iterable[KnownMember] = self.members.values()
        if not self.members.keys() <= digest.keys():
            members = sorted(members, key=lambda one: (one.name not in digest, one is not self.own))
        for member in members:
            known = digest.get(member.name)
            if known is not None and known[0] == member.generation and known[2] == member.top:
                continue
            since = _since(member, known)
            if since is None:
                continue
            entries, reached = [], since
            for key, entry in member.entries.items():
                if entry.version <= since:
                    continue
                room_bytes -= OVERHEAD_BYTES + len(key) + len(entry.value or "")
                if room_bytes < 0 and not faults.on("tells-all-at-once"):
                    break
                entries.append((key, entry.version, entry.value))
                reached = entry.version
            else:
                reached = member.top
            if faults.on("part-is-all"):
                reached = member.top
            found.append(
                Delta(
                    member.name,
                    member.address,
                    member.generation,
                    since,
                    reached,
                    member.top,
                    member.floor,
                    tuple(entries),
                )
            )
        return found

    def signs(self, digest: Mapping[str, Known]) -> tuple[list[str], bool]:
        """Merge the heartbeats of a digest.

        Return the names of the members whose heartbeat advanced, and whether the sender has updates
        that this node lacks.
        """
        alive, is_behind = [], False
        for name, (generation, heartbeat, top, _) in digest.items():
            member = self.members.get(name)
            if member is None:
                if heartbeat > self._forgotten.get((name, generation), -1):
                    self._forgotten.pop((name, generation), None)
                    is_behind = True
                continue
            if generation == member.generation:
                if heartbeat > member.heartbeat and member is not self.own:
                    member.heartbeat = heartbeat
                    alive.append(name)
                is_behind |= top > member.top
                continue
            if member is self.own:
                self._defend(generation)
            if (generation, top) > (member.generation, member.top):
                is_behind = True
        return alive, is_behind

    def take(self, deltas: Iterable[Delta]) -> None:
        """Apply the updates received from another node."""
        for delta in deltas:
            if delta.name == self.own.name:
                self._defend(delta.generation)
            elif (member := self._member(delta)) is not None:
                self._learn(member, delta)

    def _defend(self, generation: int) -> None:
        """Raise this node's generation if another node reports a higher one for it.

        That happens after the clock was set back, or if two nodes share a name. Other nodes ignore
        all but the highest generation.
        """
        if generation > self.own.generation and not faults.on("stays-in-the-past"):
            # The increment is random, because an earlier incarnation may have just done the same.
            self.own.generation = generation + self._chance.randint(1, 1 << 30)
        elif generation < self.own.generation and faults.on("takes-its-old-life"):
            self.own.generation = generation

    def _member(self, delta: Delta) -> KnownMember | None:
        """Return the member that a delta updates, creating it if necessary.

        Return None if the delta is about an old or forgotten incarnation, or is a partial update of
        an unknown one.
        """
        member = self.members.get(delta.name)
        if member is None and (delta.name, delta.generation) in self._forgotten:
            return None
        if member is None or delta.generation > member.generation:
            if delta.since and not faults.on("takes-gaps"):
                return None  # this is a reply to an earlier incarnation of this node
            if (
                faults.on("refuses-the-future")
                and delta.generation > self.own.generation + _YEAR_MS
            ):
                return None
            before = member
            member = KnownMember(delta.name, delta.address, delta.generation, floor=delta.floor)
            if before is not None and faults.on("name-keeps-address"):
                member.address = before.address
            if before is not None and before.has_left and faults.on("goodbye-is-for-ever"):
                member.heartbeat = FAREWELL
            self.members[delta.name] = member
            self.winners.clear()
            self.changes += 1
        return member if delta.generation == member.generation else None

    def _learn(self, member: KnownMember, delta: Delta) -> None:
        if max(member.top, member.floor) < delta.floor and not delta.since:
            member.entries.clear()  # the tombstones are purged, so any entry may be deleted
            member.top, member.floor = 0, delta.floor
            self.winners.clear()
            self.changes += 1
        if max(delta.top, delta.floor) < member.floor and not faults.on("hears-old-tales"):
            return  # the sender may still have entries that were deleted
        if delta.since > member.top and not faults.on("takes-gaps"):
            return  # this reply to an earlier request would leave a gap
        for key, version, value in delta.entries:
            if version > member.top or faults.on("back-in-versions"):
                self._put(member, key, version, value)
        late = faults.on("back-in-versions")
        member.top = delta.reached if late else max(member.top, delta.reached)

    def _put(self, member: KnownMember, key: str, version: int, value: str | None) -> None:
        member.entries.pop(key, None)  # keeps the entries ordered by version
        entry = member.entries[key] = VersionedValue(version, value)
        self.winners.pop(key, None)
        self.changes += 1
        if entry.is_gone:
            self._gone.append((self._clock(), member, key, version))


def _since(member: KnownMember, known: Known | None) -> int | None:
    """Return the version after which a peer needs the member's entries, or None if it has them
    all."""
    if known is None or known[0] < member.generation:
        return 0
    generation, _, top, floor = known
    if generation > member.generation:
        return None
    if max(top, floor) < member.floor:
        return 0
    return top if top < member.top else None


def delta_of(item: Any) -> Delta:
    """Convert a decoded JSON list to a delta. Raise ValueError if it is malformed."""
    name, address, generation, since, reached, top, floor, entries = item
    numbers = (generation, since, reached, top, floor)
    host, port = address
    items = tuple((key, version, value) for key, version, value in entries)
    right = (
        isinstance(name, str)
        and isinstance(host, str)
        and all(type(number) is int and 0 <= number < 1 << 63 for number in (*numbers, port))
        and all(isinstance(key, str) for key, _, _ in items)
        and all(type(version) is int and since < version <= reached for _, version, _ in items)
        and all(value is None or isinstance(value, str) for _, _, value in items)
    )
    if not right:
        raise ValueError("this is no news of a member")
    return Delta(name, (host, port), generation, since, reached, top, floor, items)
