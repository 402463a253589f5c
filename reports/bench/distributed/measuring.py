"""Coordinates one run of simulated nodes, and prints its load as JSON.

This is a program of its own, so that its peak memory is that of one coordinator. Its arguments are
the recording's folder, a new state directory, the number of nodes and the seconds to run.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import pathlib
import resource
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import Future
from typing import NamedTuple, cast

from fuzzfarm.harness.distributed.coordinator import local_cluster
from fuzzfarm.harness.distributed.coordinator.dask_nodes import DaskNodes
from fuzzfarm.harness.distributed.coordinator.loop import Coordinator, LoopParts
from fuzzfarm.harness.distributed.coordinator.nodes import ClusterMember, Nodes
from fuzzfarm.harness.distributed.messages import NodeCall
from fuzzfarm.harness.distributed.project.shipment import Delivery, Shipment
from fuzzfarm.harness.distributed.results.exchange import Hub
from fuzzfarm.harness.distributed.results.merging import Merger
from fuzzfarm.harness.events.events import Envelope, RunStarted
from fuzzfarm.harness.planning.options import Stop
from fuzzfarm.harness.planning.planning import Plan, planned
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs.execution import execute_elsewhere
from fuzzfarm.reports.bench import cpu_meter
from fuzzfarm.reports.bench.distributed import recording
from fuzzfarm.reports.bench.distributed.table import Load


class _Delivered(NamedTuple):
    """A shipment that every node has already. The benchmark leaves out the first delivery."""

    plan: Plan
    request: RunRequest

    def survey(self, _call: NodeCall) -> Delivery:
        return Delivery("simulated", {})

    def deliver(self, call: NodeCall) -> Delivery:
        return self.survey(call)


class _Metered:
    """Nodes whose messages are counted."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self.sent: collections.Counter[str] = collections.Counter()
        self.received: collections.Counter[str] = collections.Counter()
        self.calls = 0

    def members(self) -> Sequence[ClusterMember]:
        return self._nodes.members()

    def submit(self, address: str, handler: str, message: bytes, timeout_s: float) -> Future[bytes]:
        def count(done: Future[bytes]) -> None:
            if not done.cancelled() and done.exception() is None:
                self.received[address] += len(done.result())

        self.sent[address] += len(message)
        self.calls += 1
        future = self._nodes.submit(address, handler, message, timeout_s)
        future.add_done_callback(count)
        return future


def measure(folder: pathlib.Path, home: pathlib.Path, count: int, seconds: float) -> Load:
    """Start a cluster of `count` simulated nodes, and return the load of a run on it."""
    started = cast("RunStarted", recording.read(folder).events[0].event)
    request = RunRequest(selections=started.selections, seconds=seconds, jobs=1, home=home)
    keeper = (f"{__package__}.simulated_cluster", str(folder))
    with (
        local_cluster.started(count, keeper) as (address, security),
        contextlib.closing(DaskNodes()) as nodes,
        planned(request, "fuzz bench distributed", lambda _: None) as plan,
    ):
        nodes.open(str(address), security)
        return _run(cast("Shipment", _Delivered(plan, request)), _Metered(nodes), count)


def _run(shipment: Shipment, nodes: _Metered, count: int) -> Load:
    plan = shipment.plan
    kinds: collections.Counter[str] = collections.Counter()

    def events(stop: Stop) -> Iterator[Envelope]:
        with contextlib.closing(Hub(plan)) as hub:
            for envelope in Coordinator(
                LoopParts(nodes, shipment, hub, Merger(plan, hub)), stop
            ).events():
                kinds[type(envelope.event).__name__] += 1
                yield envelope

    before = time.monotonic(), time.process_time(), _scheduler_s()
    execute_elsewhere(plan, events, ())
    after = time.monotonic(), time.process_time(), _scheduler_s()
    wall_s, own_s, scheduler_s = (end - start for start, end in zip(before, after, strict=True))
    budget_s = plan.options.budget_s
    return Load(
        nodes=count,
        lost=kinds["NodeLost"] + kinds["NodeLeftOut"],
        slices=nodes.calls,
        cores=own_s / wall_s,
        slice_ms=1000 * own_s / max(nodes.calls, 1),
        scheduler_cores=scheduler_s / wall_s,
        memory_mib=resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024,
        sent_per_s=nodes.sent.total() / count / budget_s,
        received_per_s=nodes.received.total() / count / budget_s,
        busiest_per_s=max((nodes.sent + nodes.received).values(), default=0) / budget_s,
        inputs=sum(1 for _ in plan.home.root.glob("corpus/*/[!.]*/*")),
        redundant=sum(1 for _ in plan.home.runs.glob("*/redundant/*")),
        events=kinds.total() - kinds["NodeJoined"],
    )


def _scheduler_s() -> float:
    """Return the CPU seconds of the scheduler, which is the first process that the keeper forks."""
    import psutil  # dask requires it

    (keeper,) = psutil.Process().children()
    scheduler = min(keeper.children(), key=lambda child: (child.create_time(), child.pid))
    return cpu_meter.process_s(scheduler.pid)


if __name__ == "__main__":
    _folder, _home, _count, _seconds = sys.argv[1:]
    _load = measure(pathlib.Path(_folder), pathlib.Path(_home), int(_count), float(_seconds))
    print(json.dumps(dataclasses.asdict(_load)))
