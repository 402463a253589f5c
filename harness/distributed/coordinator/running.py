"""Executes a request on a cluster, for `fuzz run --distribute` and `fuzzfarm.run`."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence

from fuzzfarm.harness.distributed.coordinator.address import LOCAL
from fuzzfarm.harness.distributed.coordinator.connection import connect
from fuzzfarm.harness.distributed.coordinator.loop import Coordinator, LoopParts
from fuzzfarm.harness.distributed.project.shipment import shipped
from fuzzfarm.harness.distributed.results.exchange import Hub
from fuzzfarm.harness.distributed.results.merging import Merger
from fuzzfarm.harness.events.events import Envelope, Noticed
from fuzzfarm.harness.output.listeners import Sink
from fuzzfarm.harness.planning.options import Stop
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs.execution import execute_elsewhere
from fuzzfarm.targets.support.processes import templates


def execute_on_cluster(
    request: RunRequest,
    command: str,
    warn: Callable[[str], None],
    sinks: Callable[[], Sequence[Callable[[], Sink]]],
    warnings: Sequence[str] = (),
) -> int:
    """Plan and execute a request on its cluster, and return the exit code.

    `sinks` is called once the run is planned and the cluster is reached. The lines that are in
    `warnings` at that time become the first events of the run.
    """
    templates.close()  # no worker runs on this machine
    with connect(request) as nodes, shipped(request, command, warn) as shipment:
        plan = shipment.plan

        def events(stop: Stop) -> Iterator[Envelope]:
            with contextlib.closing(Hub(plan)) as hub:
                parts = LoopParts(nodes, shipment, hub, Merger(plan, hub))
                most_workers = None if request.cluster == LOCAL else request.jobs
                yield from Coordinator(parts, stop, most_workers).events()

        return execute_elsewhere(plan, events, sinks(), [Noticed(line) for line in warnings])
