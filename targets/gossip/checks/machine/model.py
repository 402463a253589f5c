"""The model of the store, which records all writes and decides which values nodes may return."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Callable, Collection, Sequence
from typing import Final

from fuzzfarm.targets.gossip.checks.wording import wrong_value
from fuzzfarm.targets.gossip.interface import Features, SimulatedMember

WATCHED: Final = ("x", "y")
"""The keys that are checked after every step. Other keys are checked only after convergence."""
ROUNDING_S: Final = 0.01
"""The virtual seconds around an expiry time in which the value may be present or absent."""
SHORTEST_GRACE_S: Final = 30.0
"""The virtual seconds for which an eventual map must remember a deletion by default."""


@dataclasses.dataclass(frozen=True, slots=True)
class RecordedWrite:
    """One write of a key. The value is None for a deletion."""

    value: bytes | None
    number: int
    """The number of earlier writes to any key."""
    by: SimulatedMember
    life: int
    end_s: float | None = None
    """The virtual time in seconds at which the value expires."""

    @property
    def stands(self) -> bool:
        """Whether the incarnation that wrote the value still runs.

        Values vanish with their writer.
        """
        return self.by.host.is_running and self.by.life == self.life


class StoreModel:
    """The history of all writes to an owned map. `now_s` returns the virtual time in seconds."""

    def __init__(self, now_s: Callable[[], float], features: Features) -> None:
        self._grace_s = features.keeps_deletions or math.inf
        self._forget_s = features.forgets_after or math.inf
        self.clocks_were_set = False
        self._now_s = now_s
        self._count = 0
        self._writes: dict[str, list[RecordedWrite]] = {}
        """The writes of each key, oldest first."""
        self._values: dict[bytes | None, RecordedWrite] = {}
        self._settled: dict[str, RecordedWrite | None] = {}
        """The write that each key had at the last convergence, or None if it had no value."""
        self._agreed_s = 0.0
        self._agreed_count = 0
        """The number of writes before the last convergence."""
        self._seen: dict[tuple[SimulatedMember, int, str], RecordedWrite] = {}
        """The write that was last read, for each host, incarnation and key."""
        self._differing: tuple[str, ...] = ()
        """The key that last differed, which is read first because it probably still does."""

    @property
    def has_writes(self) -> bool:
        """Whether any key was written or deleted."""
        return bool(self._count)

    def next_value(self, size: int) -> bytes:
        """Return the value of the next write."""
        return (b"%d" % self._count).ljust(size, b".")

    def write(
        self, member: SimulatedMember, key: str, size: int, ttl_s: float | None = None
    ) -> None:
        """Write a unique value of at least `size` bytes."""
        value = self.next_value(size)
        member.store.set(key, value, ttl_s)
        self._values[value] = self._note(member, key, value, ttl_s)

    def delete(self, member: SimulatedMember, key: str) -> None:
        """Delete a key."""
        member.store.delete(key)
        self._note(member, key, None, None)

    def _note(
        self, member: SimulatedMember, key: str, value: bytes | None, ttl_s: float | None
    ) -> RecordedWrite:
        end_s = None if ttl_s is None else self._now_s() + ttl_s
        write = RecordedWrite(value, self._count, member, member.life, end_s)
        self._count += 1
        self._writes.setdefault(key, []).append(write)
        return write

    def look(self, member: SimulatedMember) -> None:
        """Raise a violation if a node returns an expired value, or reverts to a writer's older
        one."""
        for key in filter(self._writes.__contains__, WATCHED):
            write = self._values.get(member.store.get(key))
            before = self._seen.get((member, member.life, key))
            if write is None:
                if before is not None and before.by.name not in member.node.members():
                    # The node will learn about that writer afresh.
                    del self._seen[member, member.life, key]
                continue
            if self._has_ended(write):
                text = f"{member.name} has {describe(write.value)} for {key!r}, which has expired"
                raise wrong_value(
                    "a value is returned after it has expired",
                    text,
                    key="gossip: a value outlives its end",
                )
            if before is not None and self._is_older(write, before):
                text = f"{member.name} has {describe(write.value)} for {key!r} again"
                raise wrong_value("a value that was overwritten comes back", text)
            self._seen[member, member.life, key] = write

    def _has_ended(self, write: RecordedWrite) -> bool:
        """Return whether a value has certainly expired on every node's clock."""
        if write.end_s is None or self.clocks_were_set:
            return False
        return self._now_s() > write.end_s + ROUNDING_S

    def _is_older(self, write: RecordedWrite, other: RecordedWrite) -> bool:
        """Return whether a node can determine that `write` preceded `other` from the same writer.

        Incarnations are numbered by the clock, so setting a clock back briefly hides their order.
        """
        is_ordered = write.life == other.life or not self.clocks_were_set
        return write.by is other.by and is_ordered and write.number < other.number

    def difference(self, running: Sequence[SimulatedMember]) -> str:
        """Describe a key whose value differs between nodes, or return an empty string."""
        return self._compare(running, self._differing) or self._compare(running, self._writes)

    def _compare(self, running: Sequence[SimulatedMember], keys: Collection[str]) -> str:
        if not keys:
            return ""
        views = [member.read(keys) for member in running]
        if all(view == views[0] for view in views):
            return ""
        for key, *values in zip(keys, *views, strict=True):
            shown = {value: member.name for value, member in zip(values, running, strict=True)}
            if self.clocks_were_set and any(map(self._has_an_end, shown)):
                shown.pop(None, None)  # the value has expired on some clocks only
            if len(shown) > 1:
                self._differing = (key,)
                each = ", ".join(f"{who} has {describe(it)}" for it, who in shown.items())
                return f"expected one value for {key!r}, but {each}"
        return ""

    def _has_an_end(self, value: bytes | None) -> bool:
        return value in self._values and self._values[value].end_s is not None

    def judge(self, running: Sequence[SimulatedMember], whole_s: float) -> None:
        """Raise a violation if the nodes agree on a value that the model does not allow.

        `whole_s` is the virtual time since which all nodes have been in contact again.
        """
        for key in self._writes:
            allowed = self._allowed(key, whole_s - self._agreed_s)
            value = next(filter(None, (member.store.get(key) for member in running)), None)
            if value not in allowed:
                what = "a lost value" if value is None else "a value that is over"
                wrong = "lose a value" if value is None else "keep an outdated value"
                expected = " or ".join(sorted(map(describe, allowed)))
                raise wrong_value(
                    f"all nodes {wrong}",
                    f"all have {describe(value)} for {key!r}, expected {expected}",
                    key=f"gossip: all agree on {what}",
                )
            self._settled[key] = self._values.get(value)
        self._agreed_s, self._agreed_count = self._now_s(), self._count

    def _allowed(self, key: str, apart_s: float) -> set[bytes | None]:
        """Return the values that a key may have after failures that lasted `apart_s` virtual
        seconds.

        These are each writer's last value since the previous convergence, and the value from that
        convergence if it may have survived.
        """
        since = [write for write in self._writes[key] if write.number >= self._agreed_count]
        before = self._outcomes(self._settled[key]) if key in self._settled else set()
        if not since:
            return before
        last = {write.by: write for write in since}.values()
        found = {value for write in last for value in self._outcomes(write)}
        # A write may never have spread if its writer is gone. A deletion or an expiry may be
        # forgotten before the owner of the older value returns.
        if all(
            not one.stands or (apart_s > self._grace_s and None in self._outcomes(one))
            for one in last
        ):
            found |= before
        if self.clocks_were_set:
            # A write from a slow clock loses to values that its writer has not seen or has
            # forgotten.
            is_new = any(write.by.since_s >= self._agreed_s for write in last)
            if is_new or apart_s > self._forget_s or None in before:
                found |= before
            if any(None in self._outcomes(write) for write in since):
                found.add(None)
        return found

    def _outcomes(self, write: RecordedWrite | None) -> set[bytes | None]:
        """Return the values that a key may have if this write wins."""
        if write is None or not write.stands or self._has_ended(write):
            return {None}
        if write.end_s is None:
            return {write.value}
        may_have_ended = self.clocks_were_set or self._now_s() >= write.end_s - ROUNDING_S
        return {write.value, None} if may_have_ended else {write.value}


class WrittenValues(StoreModel):
    """The history of all writes to an eventual map, in which any concurrent write may win."""

    def __init__(self, now_s: Callable[[], float], features: Features) -> None:
        super().__init__(now_s, features)
        self._grace_s = features.keeps_deletions or SHORTEST_GRACE_S

    def look(self, member: SimulatedMember) -> None:
        """Do nothing, because a node may return any value until the cluster has converged."""

    def _allowed(self, key: str, apart_s: float) -> set[bytes | None]:
        writes = self._writes[key]
        recent = [write for write in writes if write.number >= self._agreed_count]
        if recent and all(self._replaces_older(write, apart_s) for write in recent):
            return {write.value for write in recent}
        lost = set() if all(write.stands for write in writes) else {None}
        return {write.value for write in writes} | lost

    def _replaces_older(self, write: RecordedWrite, apart_s: float) -> bool:
        """Return whether every kind of version orders a write after the last agreed value."""
        has_seen_them = write.stands and write.by.since_s < self._agreed_s
        may_be_forgotten = write.value is None and apart_s >= self._grace_s
        return has_seen_them and not may_be_forgotten and not self.clocks_were_set


def describe(value: bytes | None) -> str:
    """Return a short text for a value."""
    if value is None:
        return "nothing"
    text = repr(value[:8].decode(errors="replace"))
    return text if len(value) <= 8 else f"{text} ({len(value)} bytes)"
