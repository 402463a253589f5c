"""The results of the benchmark, their table and their goals."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.distributed.messages import SLICE_S

MOST_CORES: Final = 0.5
MOST_MIB: Final = 1e9 / (1 << 20)
MOST_GROWTH: Final = 1.5
"""The factor by which a node's traffic may differ from that in the smallest cluster."""


@dataclasses.dataclass(frozen=True, slots=True)
class Load:
    """The load of one run. Traffic is in bytes of orders and reports, for each node and second."""

    nodes: int
    lost: int
    slices: int
    cores: float
    slice_ms: float
    """The coordinator's CPU time for each slice."""
    scheduler_cores: float
    memory_mib: float
    sent_per_s: float
    received_per_s: float
    busiest_per_s: float
    """The traffic in both directions of the node that has the most."""
    inputs: int
    redundant: int
    events: int
    """The length of the event log, without the event for each node that joins."""

    @property
    def needed_cores(self) -> float:
        """The coordinator's cores if all slices are on time, which they are not under load."""
        return max(self.cores, self.slice_ms / 1000 * self.nodes / SLICE_S)

    @property
    def traffic_per_s(self) -> float:
        """The traffic of an average node in both directions."""
        return self.sent_per_s + self.received_per_s


_ROWS: Final = (
    ("nodes", "nodes", ",d"),
    ("slices", "slices", ",d"),
    ("coordinator: cores", "cores", ".3f"),
    ("coordinator: CPU ms per slice", "slice_ms", ".1f"),
    ("coordinator: cores if on time", "needed_cores", ".3f"),
    ("coordinator: peak MiB", "memory_mib", ".0f"),
    ("scheduler: cores", "scheduler_cores", ".3f"),
    ("bytes/s to a node", "sent_per_s", ",.0f"),
    ("bytes/s from a node", "received_per_s", ",.0f"),
    ("bytes/s of the busiest node", "busiest_per_s", ",.0f"),
    ("inputs kept", "inputs", ",d"),
    ("inputs found redundant", "redundant", ",d"),
    ("events", "events", ",d"),
)


def lines(loads: Sequence[Load]) -> Iterator[str]:
    """Yield a table with one column for each run."""
    for label, field, form in _ROWS:
        yield f"{label:<30}" + "".join(f"{getattr(load, field):>10{form}}" for load in loads)


def misses(loads: Sequence[Load]) -> Iterator[str]:
    """Yield a line for each goal that a run has missed."""
    smallest = min(loads, key=lambda load: load.nodes)
    for load in loads:
        if load.needed_cores >= MOST_CORES:
            yield f"{load.nodes} nodes: the coordinator needs half a core or more"
        if load.memory_mib >= MOST_MIB:
            yield f"{load.nodes} nodes: the coordinator used 1 GB or more"
        if load.traffic_per_s > MOST_GROWTH * smallest.traffic_per_s:
            factor = load.traffic_per_s / smallest.traffic_per_s
            yield f"{load.nodes} nodes: a node had {factor:.1f} times the traffic"
