"""The engine of `Wire` checks: plays seeds, and then dialogs that boofuzz makes, one by one.

boofuzz is in a process of its own (`fuzzfarm.targets.toolkit.wire`), so its dialogs are made while
the server is busy with those before.
"""

from __future__ import annotations

import hashlib
import itertools
import pathlib
import sys
from collections.abc import Iterator

from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.executions import Executions
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.kinds import Wire
from fuzzfarm.targets.toolkit.wire.dialogs import read
from fuzzfarm.targets.toolkit.wire.source import Source


class Engine:
    """A worker's state: where its dialogs come from."""

    def __init__(self, spec: Spec, channel: Channel, loaded: Loaded) -> None:
        if not isinstance(loaded.check, Wire):
            raise ValueError(f"{spec.job} is no check of this engine")
        self._spec = spec
        self._graph = loaded.check.graph
        self._most_bytes = loaded.check.max_size_bytes
        self._executions = Executions(spec, channel, loaded)

    def fuzz(self) -> None:
        """Play until SIGTERM, or until `executions` are done; does not return."""
        deadly = frozenset(self._spec.deadly)
        # What cannot be shown as text takes up to six letters a byte.
        source = Source(self._graph, self._spec.seed, self._most_bytes // 2, self._spec.farm)
        self._executions.begin()
        for data in itertools.chain(self._seeds(), source):
            if len(data) > self._most_bytes:
                continue
            if deadly and hashlib.sha256(data).hexdigest() in deadly:
                continue
            self._executions.run(data)
            if self._executions.count == self._spec.executions:
                break
        self._executions.end()

    def _seeds(self) -> Iterator[bytes]:
        """The dialogs among the seeds, and those to begin with."""
        folders = [path for folder in self._spec.seeds for path in pathlib.Path(folder).glob("*")]
        for path in (*map(pathlib.Path, self._spec.inputs), *sorted(folders)):
            data = path.read_bytes()
            try:
                read(data)
            except ValueError:
                remarks.remark("seeds left out: they are no dialogs")
            else:
                yield data


DRIVE = lifecycle.Drive(Engine)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
