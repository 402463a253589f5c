"""The worker for `Wire` checks, which sends message sequences to a server.

The built-in target `wire` has a guided search. A user's own check gets its seeds, and then the
sequences of its boofuzz graph.

boofuzz runs in its own process (`fuzzfarm.targets.toolkit.wire`), so it generates the next
sequences while the server handles the earlier ones.
"""

from __future__ import annotations

import hashlib
import pathlib
import sys
from collections.abc import Iterator

from fuzzfarm.harness.engines.wire.guided import GuidedWireWorker
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.corpus.seed_count import SeedCount
from fuzzfarm.harness.workers.executions import Executions
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.kinds import Wire
from fuzzfarm.targets.toolkit.wire.dialogs import read
from fuzzfarm.targets.toolkit.wire.player import Player
from fuzzfarm.targets.toolkit.wire.source import Source


class WireWorker:
    """The state of a worker that sends message sequences to a server."""

    def __init__(self, context: WorkerContext) -> None:
        spec, loaded = context.spec, context.loaded
        if not isinstance(loaded.check, Wire):
            raise ValueError(f"{spec.job} is not a check that this engine can run")
        self._spec = spec
        self._channel = context.channel
        self._deadly = frozenset(spec.deadly)
        self._graph = loaded.check.graph
        folders = loaded.subject.described.folders if loaded.subject.described else ()
        self._farm = (*spec.farm, *folders) if spec.farm else ()
        self._most_bytes = loaded.check.max_size_bytes
        self._executions = Executions(context)
        is_guided = isinstance(loaded.adapter, Player)
        self._guided = GuidedWireWorker(context, self._executions) if is_guided else None

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives or `Spec.executions` executions are done.

        This never returns.
        """
        is_needed = self._graph or self._guided is None
        # An unprintable byte takes up to six characters in the stored form.
        arguments = self._graph, self._spec.seed, self._most_bytes // 2, self._farm
        source = iter(Source(*arguments)) if is_needed else None
        self._executions.begin()
        if self._guided is not None:
            self._guided.fuzz(source)
        for data in self._seeds():
            self._run(data)
        for data in source or ():
            if 0 <= self._spec.executions <= self._executions.count:
                break
            self._run(data)
        self._executions.end()

    def _run(self, data: bytes) -> None:
        is_deadly = self._deadly and hashlib.sha256(data).hexdigest() in self._deadly
        if len(data) <= self._most_bytes and not is_deadly:
            self._executions.run(data)

    def _seeds(self) -> Iterator[bytes]:
        """Yield the job's initial inputs and seeds, except those that are not valid message
        sequences.
        """
        folders = [path for folder in self._spec.seeds for path in pathlib.Path(folder).glob("*")]
        paths = [*map(pathlib.Path, self._spec.inputs), *sorted(folders)]
        for path in SeedCount(self._channel, len(paths)).over(paths):
            data = path.read_bytes()
            try:
                read(data)
            except ValueError:
                remarks.remark("seeds skipped (not valid message sequences)")
            else:
                yield data


DRIVE = lifecycle.Drive(WireWorker)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
