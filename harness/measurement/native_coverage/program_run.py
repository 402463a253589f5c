"""The sandboxed process that runs inputs on a program or a compiled server, for `fuzz coverage`.

It answers with the counters that each instrumented file has hit. Node.js writes its own report to
the job's folder instead, when it ends.
"""

from __future__ import annotations

import os
import pathlib
import random
import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.workers import confinement, limits, server_guidance
from fuzzfarm.harness.workers.analysis import line_tracer
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import input_sequences
from fuzzfarm.targets.toolkit.program import calling
from fuzzfarm.targets.toolkit.servers.coverage import starts
from fuzzfarm.targets.toolkit.servers.coverage.features import EdgeMask
from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage

NODE_REPORTS: Final = "node-coverage"
GENERATED: Final = 1000
"""The number of new inputs for a program without counters, which keeps no corpus."""


class _Edges:
    """All edges of one program or server, across its restarts."""

    def __init__(self) -> None:
        self.coverage: Coverage | None = None
        self.reached: set[int] = set()
        self._known = EdgeMask()

    def started(self, coverage: Coverage | None) -> None:
        self.coverage = coverage or self.coverage

    def collect(self) -> None:
        """Read the counters now, because those of Go end with their process."""
        if self.coverage is not None:
            new = self.coverage.reached()
            self.reached.update(new)
            self._known.add(new)
            self.coverage.begin(self._known, compares=False)


def main(arguments: list[str]) -> int:
    """Run the inputs of the specification file that is the only argument."""
    limits.die_with_parent()
    spec = read(pathlib.Path(arguments[0]))
    folder = pathlib.Path(spec.folder)
    sys.path.extend(path for path in spec.sys_path if path not in sys.path)
    os.environ["NODE_V8_COVERAGE"] = str(folder / NODE_REPORTS)
    confinement.begin_loading(spec, spec.folder)
    try:
        loaded = load_job(spec, instrumented=False)
        confinement.begin_executing(spec, folder)
        answers.write(folder, _measured(spec, loaded))
        loaded.shut_down()
    except FarmError as error:
        answers.write(folder, error)
    return 0


def _measured(spec: Spec, loaded: Loaded) -> dict[str, object]:
    edges = _Edges()
    starts.listen(server_guidance.name_of(spec, loaded), edges.started)
    inputs = [pathlib.Path(path).read_bytes() for path in spec.inputs]
    passed = _run(spec, loaded, inputs, edges)
    answer: dict[str, object] = {"inputs": len(passed), "failing": passed.count(False)}
    if edges.coverage is not None:
        return answer | {"files": edges.coverage.by_file(edges.reached)}
    generated = []
    if loaded.mutate is not None:
        size, rng = loaded.check.max_size_bytes, random.Random(0)
        generated = [loaded.mutate(b"", size, rng) for _ in range(GENERATED)]
        passed += _run(spec, loaded, generated, edges)
    if calling.has_restarted():  # a program that was killed has lost its counts
        passing = [data for data, ok in zip([*inputs, *generated], passed, strict=False) if ok]
        _run(spec, loaded, passing, edges)
    calling.finish_all()
    return answer | {"files": {}, "generated": max(len(passed) - len(inputs), 0)}


def _run(spec: Spec, loaded: Loaded, inputs: Sequence[bytes], edges: _Edges) -> list[bool]:
    """Run inputs until the deadline, and return whether each has passed."""
    passed: list[bool] = []
    for sequence in inputs:
        if passed and now_s() >= spec.deadline_s:
            break
        parts = input_sequences.split(sequence)
        limit_s = 3 * loaded.check.timeout_s
        passed.append(all(line_tracer.passes(loaded, data, limit_s) for data in parts))
        edges.collect()
    return passed
