"""Adds the edges of the user's server or program to the counters of a search for bytes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.workers.instrumentation.coverage import LEAST_COUNTED, Counters, ExtraCounters
from fuzzfarm.harness.workers.server_guidance import Guide

SERVER_EDGES: Final = 1 << 16
"""The number of a server's edges that can be reached before two share a counter."""


class GuidedCounters:
    """The `coverage.Counters` of a job with a guide. A screened execution gets only new edges."""

    def __init__(self, own: Counters, guide: Guide) -> None:
        self._own = own
        self._guide = guide
        self._edges = ExtraCounters("server", SERVER_EDGES)
        self._known = 0
        self.news = own.news
        self.begin = own.begin
        self.take_news = own.take_news
        self.clear = own.clear
        self.copy = own.copy
        self.number_at = own.number_at
        self.has_any = own.has_any

    def around(self, run: Callable[[bytes, Any], object]) -> Callable[[bytes, Any], object]:
        """Return `run` with the server's edges counted as branches, and slow inputs ignored."""
        guide, count = self._guide, self._edges.count

        def guided(data: bytes, subject: Any) -> object:
            guide.begin()
            result = run(data, subject)
            edges = guide.end()
            for edge in edges or ():
                count(edge)
            return ExecutionOutcome.IGNORED if edges is None else result

        return guided

    def count_all(self) -> None:
        """See `Counters`."""
        self._guide.is_screening = False
        self._own.count_all()

    def screen(self, known: int) -> bool:
        """See `Counters`."""
        self._guide.is_screening = self._own.screen(known)
        if self._guide.is_screening and known != self._known:
            new = (known & ~self._known).to_bytes((known.bit_length() + 7) // 8, "little")
            self._known = known
            index = -1
            while (index := new.find(1, index + 1)) >= 0:
                self._guide.mute(self._edges.ids.get(self.number_at(index), ()))
        return self._guide.is_screening

    def counted_share(self, execution_s: float) -> float:
        """See `Counters`. Counting adds little, because the edges have no hit counts."""
        return LEAST_COUNTED if self._guide.is_active else self._own.counted_share(execution_s)
