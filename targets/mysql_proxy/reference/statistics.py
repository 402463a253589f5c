"""Thread-safe statement counts and timings by digest, which can be exported to Prometheus."""

from __future__ import annotations

import bisect
import collections
import dataclasses
import itertools
import math
import threading
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.sql.reference.proxy_normalizer import digest
from fuzzfarm.targets.toolkit import faults

if TYPE_CHECKING:
    from prometheus_client import Metric

LABEL_BYTES: Final = 64
OTHER: Final = "__other__"
"""The label for digests that appear after the label limit is reached."""
BOUNDS_S: Final = (0.001, 0.01, 0.1, 1.0, 10.0, math.inf)
_QUERIES: Final = ("SELECT", "SHOW", "DESCRIBE", "EXPLAIN", "PRAGMA")


@dataclasses.dataclass(slots=True)
class Entry:
    """The totals for a group of statements."""

    count: int = 0
    errors: int = 0
    rows: int = 0
    total_s: float = 0.0
    min_s: float = math.inf
    max_s: float = 0.0
    buckets: collections.Counter[int] = dataclasses.field(default_factory=collections.Counter)
    """The number of statements in each duration bucket, keyed by the index of its upper bound in
    `BOUNDS_S`.
    """

    def add(self, took_s: float, ok: bool, rows: int) -> None:
        """Count one statement."""
        self.count += 1
        self.errors += not ok
        self.rows += rows
        self.total_s += took_s
        self.min_s, self.max_s = min(self.min_s, took_s), max(self.max_s, took_s)
        self.buckets[bisect.bisect_left(BOUNDS_S, took_s)] += 1


class Statistics:
    """Statement statistics with entries for at most `max_digests` digests.

    Statements with further digests are only counted in `refused`. The metrics include every
    statement, under at most `max_labels` labels plus one for the rest.
    """

    def __init__(
        self, max_digests: int = 100_000, max_labels: int = 1000, slow_s: float = 1.0
    ) -> None:
        self.entries: dict[str, Entry] = {}
        self.refused = 0
        self._max_digests = max_digests + faults.on("cap-overshoots")
        self._max_labels = max_labels
        self._slow_s = slow_s
        self._slow = 0
        self._series = collections.defaultdict[tuple[str, str], Entry](Entry)
        self._lock = threading.Lock()

    def record(self, text: str, took_s: float, *, ok: bool = True, rows: int = 0) -> None:
        """Record a statement that took `took_s` seconds."""
        name = digest(text)
        kind = "query" if name[:10].upper().startswith(_QUERIES) else "mutation"
        series = label(name), kind
        if faults.on("first-counts-lost") and name not in self.entries:
            time.sleep(0.001)
            self.entries.pop(name, None)
        with self._lock:
            if name not in self.entries and len(self.entries) < self._max_digests:
                self.entries[name] = Entry()
            if entry := self.entries.get(name):
                entry.add(took_s, ok, rows)
            else:
                self.refused += 1
            if series not in self._series and len(self._series) >= self._max_labels:
                series = OTHER, kind
            self._series[series].add(took_s, ok, rows)
            self._slow += took_s > self._slow_s

    def top(self, count: int) -> list[tuple[str, Entry]]:
        """Return the `count` digests with the highest total time, in descending order."""
        with self._lock:
            return sorted(self.entries.items(), key=lambda item: -item[1].total_s)[:count]

    def reset(self) -> None:
        """Clear the entries. The cumulative metrics are kept."""
        with self._lock:
            self.entries.clear()

    def collect(self) -> list[Metric]:
        """Return a snapshot of the metrics, as the Prometheus collector interface requires."""
        with self._lock:
            return [*self._metrics()]

    def _metrics(self) -> Iterator[Metric]:
        from prometheus_client import core

        counter, labels = core.CounterMetricFamily, ("digest", "kind")
        yield core.GaugeMetricFamily("query_active_digests", "Entries.", len(self.entries))
        yield counter("query_refused", "Statements that got no entry.", self.refused)
        yield counter("query_slow", "Statements above the threshold.", self._slow)
        total = counter("query", "Statements.", labels=(*labels, "status"))
        rows = counter("query_rows", "Rows.", labels=labels)
        times = core.HistogramMetricFamily("query_duration_seconds", "Times.", labels=labels)
        bounds = [*map(str, BOUNDS_S[:-1]), "+Inf"]
        for series, entry in self._series.items():
            total.add_metric((*series, "ok"), entry.count - entry.errors)
            total.add_metric((*series, "error"), entry.errors)
            rows.add_metric(series, entry.rows)
            below = itertools.accumulate(entry.buckets[at] for at in range(len(bounds)))
            times.add_metric(series, [*zip(bounds, below, strict=True)], entry.total_s)
        yield from (total, rows, times)


def label(name: str) -> str:
    """Return a digest truncated at a character boundary to at most `LABEL_BYTES` bytes of UTF-8."""
    data = name.encode("utf-8", "replace")
    if len(data) <= LABEL_BYTES:
        return name
    return data[: LABEL_BYTES - 3].decode("utf-8", "ignore") + "..."
