"""Knowledge of a node about all members, and the news that two nodes tell each other.

Each member writes only its own entries and numbers its writes. So what a node knows of another one
is said by a single number, its `top`: all writes up to it. Each also counts its heartbeats, and a
higher count than before is a sign of life, whoever tells it.

A deleted entry is kept for a while, so that others hear of it; `floor` is the last deletion that
was forgotten since. Who has not heard up to there must begin anew with that member, or what was
deleted would stay with him.
"""

from __future__ import annotations

import collections
import dataclasses
import random
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.toolkit import faults

Known = Sequence[int]
"""Numbers that say what is known of one member: generation, heartbeat, top and floor."""
OVERHEAD_BYTES: Final = 16
"""Bytes of an entry in a datagram beside its key and value."""
GONE: Final = "TS:"
"""Beginning of a value that says when the key was deleted."""
FAREWELL: Final = 1 << 62
"""Heartbeat of a member that has left."""
FORGOTTEN: Final = 1000
"""Number of forgotten lives whose last heartbeat is kept."""
_YEAR_MS: Final = 365 * 86_400_000


@dataclasses.dataclass(slots=True)
class Entry:
    """A value, or None for one that was deleted."""

    version: int
    value: str | None

    @property
    def is_gone(self) -> bool:
        """Whether it only says that something was deleted."""
        return self.value is None or self.value.startswith(GONE)


@dataclasses.dataclass(slots=True)
class Member:
    """One member, as this node knows it."""

    name: str
    address: tuple[str, int]
    generation: int
    """Number of its life: a later one has a higher number."""
    heartbeat: int = 0
    top: int = 0
    floor: int = 0
    entries: dict[str, Entry] = dataclasses.field(default_factory=dict)

    @property
    def has_left(self) -> bool:
        """Whether it said goodbye."""
        return self.heartbeat >= FAREWELL


class Delta(NamedTuple):
    """News of one member: its entries behind version `since`, up to `reached`."""

    name: str
    address: tuple[str, int]
    generation: int
    since: int
    reached: int
    top: int
    """Version up to which the sender knows all of it."""
    floor: int
    entries: tuple[tuple[str, int, str | None], ...]
    """Key, version, and value."""


class State:
    """All members by name; `own` is this node. `clock` gives seconds, and nobody sets it."""

    def __init__(self, own: Member, chance: random.Random, clock: Callable[[], float]) -> None:
        self.own = own
        self._clock = clock
        self._chance = chance
        self.members = {own.name: own}
        self.changes = 0
        """Number of changes of entries so far."""
        self._gone: collections.deque[tuple[float, Member, str, int]] = collections.deque()
        """Deletions in the order in which this node heard of them: when, whose, key and version."""
        self._forgotten: dict[tuple[str, int], int] = {}
        """Name and generation of a member that was forgotten → its last heartbeat."""

    @property
    def is_excited(self) -> bool:
        """Whether there is news that must be told again and again: never."""
        if not faults.on("rumours-without-end"):
            return False
        return any(member.has_left for member in self.members.values())

    def write(self, key: str, value: str | None) -> None:
        """Write an own entry; None deletes it."""
        own = self.own
        if value is None and key not in own.entries:
            return
        own.top += 1
        self._put(own, key, own.top, value)

    def purge(self, after_s: float) -> None:
        """Forget entries that were deleted so many seconds ago."""
        before_s = self._clock() - after_s
        while self._gone and self._gone[0][0] < before_s:
            _, member, key, version = self._gone.popleft()
            entry = member.entries.get(key)
            if entry is not None and entry.version == version:
                del member.entries[key]
                if not faults.on("forgets-without-trace"):
                    member.floor = max(member.floor, version)

    def forget(self, name: str) -> None:
        """Forget a member. Others do so at other times, and would teach it to one another for
        ever: only a later heartbeat brings it back."""
        member = self.members.pop(name)
        self.changes += 1
        if not faults.on("learns-the-forgotten"):
            self._forgotten[name, member.generation] = member.heartbeat
        if len(self._forgotten) > FORGOTTEN:
            del self._forgotten[next(iter(self._forgotten))]

    def digest(self) -> dict[str, Known]:
        """Knowledge of this node in numbers, by member."""
        return {
            member.name: (member.generation, member.heartbeat, member.top, member.floor)
            for member in self.members.values()
        }

    def news(self, digest: Mapping[str, Known], room_bytes: int) -> list[Delta]:
        """News for a node with this digest, as much as there is room for. Members that it knows
        come first: it may have forgotten the others, and take nothing of them."""
        found = []
        members: Iterable[Member] = self.members.values()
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
        """Names of the members whose heart has beaten since, as a digest tells, and whether its
        sender has news of any."""
        alive, is_behind = [], False
        for name, (generation, heartbeat, top, _) in digest.items():
            member = self.members.get(name)
            if member is None:
                if heartbeat > self._forgotten.get((name, generation), -1):
                    self._forgotten.pop((name, generation), None)
                    is_behind = True
                continue
            if member is self.own:
                self._defend(generation)
            elif generation == member.generation and heartbeat > member.heartbeat:
                member.heartbeat = heartbeat
                alive.append(name)
            if generation > member.generation or (
                generation == member.generation and top > member.top
            ):
                is_behind = True
        return alive, is_behind

    def take(self, deltas: Iterable[Delta]) -> None:
        """Learn what is news."""
        for delta in deltas:
            if delta.name == self.own.name:
                self._defend(delta.generation)
            elif (member := self._member(delta)) is not None:
                self._learn(member, delta)

    def _defend(self, generation: int) -> None:
        """Somebody knows a later life of this node: a clock that was set back, or a twin. This
        life has to be the latest, or nobody listens to it."""
        if generation > self.own.generation and not faults.on("stays-in-the-past"):
            # By chance, as a life before this one may have done the same a moment ago.
            self.own.generation = generation + self._chance.randint(1, 1 << 30)
        elif generation < self.own.generation and faults.on("takes-its-old-life"):
            self.own.generation = generation

    def _member(self, delta: Delta) -> Member | None:
        """The member that a delta is about; None when it is old, or does not begin at the
        beginning."""
        member = self.members.get(delta.name)
        if member is None and (delta.name, delta.generation) in self._forgotten:
            return None
        if member is None or delta.generation > member.generation:
            if delta.since and not faults.on("takes-gaps"):
                return None  # an answer to an earlier life of this node
            if (
                faults.on("refuses-the-future")
                and delta.generation > self.own.generation + _YEAR_MS
            ):
                return None
            before = member
            member = Member(delta.name, delta.address, delta.generation, floor=delta.floor)
            if before is not None and faults.on("name-keeps-address"):
                member.address = before.address
            if before is not None and before.has_left and faults.on("goodbye-is-for-ever"):
                member.heartbeat = FAREWELL
            self.members[delta.name] = member
            self.changes += 1
        return member if delta.generation == member.generation else None

    def _learn(self, member: Member, delta: Delta) -> None:
        if max(member.top, member.floor) < delta.floor and not delta.since:
            member.entries.clear()  # which of them were deleted, nobody knows any more
            member.top, member.floor = 0, delta.floor
            self.changes += 1
        if max(delta.top, delta.floor) < member.floor and not faults.on("hears-old-tales"):
            return  # the sender may have entries that were deleted
        if delta.since > member.top and not faults.on("takes-gaps"):
            return  # an answer to an earlier question
        for key, version, value in delta.entries:
            if version > member.top or faults.on("back-in-versions"):
                self._put(member, key, version, value)
        late = faults.on("back-in-versions")
        member.top = delta.reached if late else max(member.top, delta.reached)

    def _put(self, member: Member, key: str, version: int, value: str | None) -> None:
        member.entries.pop(key, None)  # so that entries stay in the order of their versions
        entry = member.entries[key] = Entry(version, value)
        self.changes += 1
        if entry.is_gone:
            self._gone.append((self._clock(), member, key, version))


def _since(member: Member, known: Known | None) -> int | None:
    """The version behind which somebody needs the entries of a member; None: nothing is new."""
    if known is None or known[0] < member.generation:
        return 0
    generation, _, top, floor = known
    if generation > member.generation:
        return None
    if max(top, floor) < member.floor:
        return 0
    return top if top < member.top else None


def delta_of(item: Any) -> Delta:
    """The delta that JSON has made a list of. ValueError when it is none."""
    name, address, generation, since, reached, top, floor, entries = item
    numbers = (generation, since, reached, top, floor)
    host, port = address
    told = tuple((key, version, value) for key, version, value in entries)
    right = (
        isinstance(name, str)
        and isinstance(host, str)
        and all(type(number) is int and 0 <= number < 1 << 63 for number in (*numbers, port))
        and all(isinstance(key, str) for key, _, _ in told)
        and all(type(version) is int and since < version <= reached for _, version, _ in told)
        and all(value is None or isinstance(value, str) for _, _, value in told)
    )
    if not right:
        raise ValueError("this is no news of a member")
    return Delta(name, (host, port), generation, since, reached, top, floor, told)
