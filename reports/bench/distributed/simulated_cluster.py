"""The keeper of a real dask cluster whose nodes replay a recording.

Its arguments are the recording's folder and the number of nodes.
"""

from __future__ import annotations

import itertools
import os
import pathlib
import sys
import time
from typing import Final

from fuzzfarm.harness.distributed import messages
from fuzzfarm.harness.distributed.coordinator import local_keeper
from fuzzfarm.harness.distributed.node import entry
from fuzzfarm.reports.bench.distributed import recording
from fuzzfarm.reports.bench.distributed.simulated_node import SimulatedNode

NODES_PER_PROCESS: Final = 50


def main() -> None:
    """Run the cluster until stdin closes."""
    recorded = recording.read(pathlib.Path(sys.argv[1]))
    nodes: dict[str, SimulatedNode] = {}
    numbers = itertools.count()

    def call(handler: str, message: bytes, *, folder: str, **_options: object) -> bytes:
        del handler  # the only calls are slices
        began_s, order = time.monotonic(), messages.decode_order(message)
        if folder not in nodes:
            nodes[folder] = SimulatedNode(recorded, os.getpid() * NODES_PER_PROCESS + next(numbers))
        report = messages.encode_report(nodes[folder].answer(order))
        time.sleep(0 if order.is_last else max(began_s + order.slice_s - time.monotonic(), 0))
        return messages.encode({}, [report])

    entry.call = call  # the workers are forked from this process
    local_keeper.main(NODES_PER_PROCESS)


if __name__ == "__main__":
    main()
