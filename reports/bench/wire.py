"""Dialogs a second against Valkey: our engine, and boofuzz with its usual settings.

Both have one process that makes dialogs of one request graph, and a private server. Each of ours
ends with an answered PING; boofuzz does not read what a changed message is answered with.
"""

from __future__ import annotations

import dataclasses
import pathlib
import select
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.early_start import variables
from fuzzfarm.harness.engines.python_program import PythonProgram
from fuzzfarm.harness.engines.wire.engine import WORKER
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.protocol.messages import Broke, Progress, Refused
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.targets.kv.servers import Private
from fuzzfarm.targets.kv.subjects import valkeylite
from fuzzfarm.targets.kv.wire.server import PROTECTED

GOAL: Final = 1000.0
"""Dialogs a second that one worker of ours has to reach."""
SILENCE_S: Final = 60.0
"""Wall seconds without a word after which a side counts as dead."""


@dataclasses.dataclass(frozen=True, slots=True)
class Measured:
    """Dialogs per wall second, one pair for each round."""

    ours: tuple[float, ...]
    usual: tuple[float, ...]

    @property
    def ratio(self) -> float:
        """Median over the rounds of ours / usual."""
        return statistics.median(a / b for a, b in zip(self.ours, self.usual, strict=True))


def measure(rounds: int, seconds: float, folder: pathlib.Path) -> Measured:
    """Rates of both sides, which take turns: a busy moment meets both."""
    pairs = []
    for number in range(1, rounds + 1):
        scratch = folder / str(number)
        scratch.mkdir()
        pairs.append((_ours(number, seconds, scratch), _usual(seconds, scratch)))
    return Measured(*zip(*pairs, strict=True))


def _ours(seed: int, seconds: float, scratch: pathlib.Path) -> float:
    """The rate of a worker, between its first report and the one at the end."""
    spec = Spec("wire", "fuzzfarm.targets.kv", "wire", "valkeylite", str(scratch), seed=seed)
    worker = Worker(PythonProgram(WORKER, pathlib.Path(sys.executable)), spec)
    reports: list[tuple[float, int]] = []
    try:
        while not reports or reports[-1][0] - reports[0][0] < seconds:
            if not select.select([worker.fds[0]], [], [], SILENCE_S)[0]:
                raise RuntimeError(f"nothing heard for {SILENCE_S:g} s")
            for said in worker.messages():
                if isinstance(said, Refused | Broke):
                    raise RuntimeError(str(said))
                if isinstance(said, Progress) and said.executions > 1:
                    reports.append((time.monotonic(), said.executions))
            if worker.ended() is not None:
                raise RuntimeError(f"the worker ended: see {scratch}")
    finally:
        worker.close()
    (began_s, first), (ended_s, last) = reports[0], reports[-1]
    return (last - first) / (ended_s - began_s)


def _usual(seconds: float, scratch: pathlib.Path) -> float:
    """The rate of boofuzz, as it counts it."""
    plain = valkeylite().networked
    if not isinstance(plain, Private):
        raise RuntimeError("this subject has a server of its own")
    server = plain.also(PROTECTED)
    try:
        command = [sys.executable, "-P", "-m", "fuzzfarm.reports.bench.wire_usual"]
        done = subprocess.run(
            [*command, str(server.port), str(seconds)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            cwd=scratch,  # where it writes its database
            env=variables(sys.executable),
            check=True,
            timeout=seconds + 2 * SILENCE_S,
        )
        return float(done.stdout)
    finally:
        server.stop()


def table(measured: Measured) -> Iterator[str]:
    """The comparison as lines of text."""
    yield f"{'':12} {'median':>8}  rounds  (dialogs per second)"
    for name, rates in (("our engine", measured.ours), ("boofuzz", measured.usual)):
        single = " ".join(f"{rate:,.0f}" for rate in rates)
        yield f"{name:12} {statistics.median(rates):>8,.0f}  {single}"
    yield f"ratio {measured.ratio:.1f}; goal: {GOAL:,.0f} dialogs per second"
