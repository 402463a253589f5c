"""Adds the edges of the user's server or program to the counters of a search for bytes."""

from __future__ import annotations

from collections.abc import Callable, Sequence, Sized
from typing import Any, Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.workers.instrumentation import feature_keys
from fuzzfarm.harness.workers.instrumentation.coverage import LEAST_COUNTED, Counters
from fuzzfarm.harness.workers.server_guidance import Guide
from fuzzfarm.targets.toolkit.servers.coverage.features import EdgeMask, edges_of

FEW_EDGES: Final = 500
"""The number of reached edges up to which listing even the common ones costs less than a call."""
_FIRST_NUMBER: Final = -1 << 62
"""The number by which `feature_keys` knows the first edge. Other counters have higher ones."""


class _Ignored:
    """A growing set of branches, divided into edges and counters of this process."""

    def __init__(self, keys: Sequence[int]) -> None:
        self._keys = keys
        self._branches = 0
        self.edges = EdgeMask()
        self.own = 0

    def update(self, branches: int) -> None:
        if branches != self._branches and (new := branches & ~self._branches):
            self._branches |= new
            keys = [self._keys[index] for index in _indexes_in(new)]
            self.edges.add(key for key in keys if key >= 0)
            self.own |= sum(1 << 8 * ~key for key in keys if key < 0)


class GuidedCounters:
    """The `coverage.Counters` of a job with a guide.

    A counter belongs to an edge, or to the counter `~key` of this process, in the order of their
    discovery. A screened execution reports only edges that no kept input has.
    """

    def __init__(self, own: Counters, guide: Guide) -> None:
        self._own = own
        self._guide = guide
        self._keys: list[int] = []
        self._indexes: dict[int, int] = {}
        self._latest: Sequence[int] = ()
        """The edges of the current execution."""
        self._new: list[int] = []
        self._known = _Ignored(self._keys)
        self._common = _Ignored(self._keys)
        self.news: Sized = self
        self.begin = own.begin
        guide.compares = False

    def __len__(self) -> int:
        return len(self._new) or len(self._own.news)

    def around(self, run: Callable[[bytes, Any], object]) -> Callable[[bytes, Any], object]:
        """Return `run` with the server's edges counted as branches, and slow inputs ignored."""
        guide = self._guide

        def guided(data: bytes, subject: Any) -> object:
            guide.begin()
            result = run(data, subject)
            edges = guide.end()
            if edges is None:
                return ExecutionOutcome.IGNORED
            self._latest = edges
            if guide.ignored is self._known.edges:
                self._new += edges
            return result

        return guided

    def take_news(self) -> int:
        """See `Counters`."""
        keys = [*self._new, *(~index for index in _indexes_in(self._own.take_news()))]
        self._new.clear()
        return int.from_bytes(self._with_hits(keys, [1] * len(keys)), "little") if keys else 0

    def count_all(self, common: int = 0) -> None:
        """See `Counters`."""
        self._guide.ignored = None
        if common and len(self._keys) > FEW_EDGES:
            self._common.update(common)
            self._guide.ignored = self._common.edges
        self._own.count_all()

    def screen(self, known: int) -> bool:
        """See `Counters`."""
        self._known.update(known)
        can_screen = self._own.screen(self._known.own)
        if can_screen:
            self._guide.ignored = self._known.edges
        return can_screen

    def counted_share(self, execution_s: float) -> float:
        """See `Counters`. Listing the edges may take as long as the execution."""
        return LEAST_COUNTED if self._guide.is_active else self._own.counted_share(execution_s)

    def clear(self) -> None:
        """See `Counters`."""
        self._latest = ()
        self._own.clear()

    def copy(self) -> bytes:
        """See `Counters`."""
        own = self._own.copy()
        taken = edges_of(own, 0)
        keys = [*self._latest, *(~index for index in taken)]
        hits = [*self._guide.hits_of(self._latest), *(own[index] for index in taken)]
        return bytes(self._with_hits(keys, hits))

    def number_at(self, index: int) -> int:
        """See `Counters`."""
        key = self._keys[index]
        if key < 0:
            return self._own.number_at(~key)
        feature_keys.record_foreign(_FIRST_NUMBER + key, ("server", key))
        return _FIRST_NUMBER + key

    def has_any(self) -> bool:
        """See `Counters`."""
        return bool(self._keys) or self._own.has_any()

    def _with_hits(self, keys: Sequence[int], hits: Sequence[int]) -> bytearray:
        """Return all counters, of which only these are not 0. An unknown key gets a counter."""
        indexes = self._indexes
        counters = bytearray(len(indexes))
        for key, count in zip(keys, hits, strict=True):
            try:
                counters[indexes[key]] = count
            except KeyError:
                indexes[key] = len(self._keys)
                self._keys.append(key)
                counters.append(count)
        return counters


def _indexes_in(branches: int) -> list[int]:
    return edges_of(branches.to_bytes((branches.bit_length() + 7) // 8, "little"), 0)
