"""Measures the message sequences per second that the wire engine and default boofuzz send to
Valkey.

Each tool uses one process, the same request graph and a private server. Each of fuzzfarm's
sequences ends with an answered PING, whereas boofuzz does not read the reply to a mutated message.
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

from fuzzfarm.harness.engines.python_program import PythonProgram
from fuzzfarm.harness.engines.wire.engine import WORKER
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.support.early_start import variables
from fuzzfarm.harness.workers.protocol.messages import InternalError, Progress, Refused
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.kv.checks.wire.server import PROTECTED
from fuzzfarm.targets.kv.subjects.adapters import valkeylite
from fuzzfarm.targets.kv.subjects.servers import Private

GOAL: Final = 1000.0
"""The number of message sequences per second that one fuzzfarm worker must reach."""
SILENCE_S: Final = 60.0
"""Wall seconds without output after which a tool counts as hung."""


@dataclasses.dataclass(frozen=True, slots=True)
class Measured:
    """Message sequences per wall second of fuzzfarm and boofuzz, with one value for each round."""

    ours: tuple[float, ...]
    usual: tuple[float, ...]

    @property
    def ratio(self) -> float:
        """The median over the rounds of fuzzfarm's rate divided by boofuzz's."""
        return statistics.median(a / b for a, b in zip(self.ours, self.usual, strict=True))


def measure(rounds: int, seconds: float, folder: pathlib.Path) -> Measured:
    """Measure both tools in alternation, so that load on the machine affects both."""
    pairs = []
    for number in range(1, rounds + 1):
        scratch = folder / str(number)
        scratch.mkdir()
        pairs.append((_ours(number, seconds, scratch), _usual(seconds, scratch)))
    return Measured(*zip(*pairs, strict=True))


def _ours(seed: int, seconds: float, scratch: pathlib.Path) -> float:
    """Return a worker's sequences per second between its first and last progress report."""
    spec = Spec("wire", "fuzzfarm.targets.kv", "wire", "valkeylite", str(scratch), seed=seed)
    worker = Worker(PythonProgram(WORKER, pathlib.Path(sys.executable)), spec)
    reports: list[tuple[float, int]] = []
    try:
        while not reports or reports[-1][0] - reports[0][0] < seconds:
            if not select.select([worker.fds[0]], [], [], SILENCE_S)[0]:
                raise RuntimeError(f"the worker sent no message for {SILENCE_S:g} s")
            for message in worker.messages():
                if isinstance(message, Refused | InternalError):
                    raise RuntimeError(str(message))
                if isinstance(message, Progress) and message.executions > 1:
                    reports.append((time.monotonic(), message.executions))
            if worker.ended() is not None:
                raise RuntimeError(f"the worker exited: see {scratch}")
    finally:
        worker.close()
    (began_s, first), (ended_s, last) = reports[0], reports[-1]
    return (last - first) / (ended_s - began_s)


def _usual(seconds: float, scratch: pathlib.Path) -> float:
    """Return boofuzz's sequences per second, as boofuzz itself reports them."""
    plain = valkeylite().networked
    if not isinstance(plain, Private):
        raise RuntimeError("the subject valkeylite must start a private server")
    server = plain.also(PROTECTED)
    try:
        command = [sys.executable, "-P", "-m", "fuzzfarm.reports.bench.wire_usual"]
        done = subprocess.run(
            [*command, str(server.port), str(seconds)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            cwd=scratch,  # boofuzz writes its database there
            env=variables(sys.executable),
            check=True,
            timeout=seconds + 2 * SILENCE_S,
        )
        return float(done.stdout)
    finally:
        server.stop()


def table(measured: Measured) -> Iterator[str]:
    """Yield the lines of the results table."""
    yield f"{'':12} {'median':>8}  rounds  (message sequences per second)"
    for name, rates in (("fuzzfarm", measured.ours), ("boofuzz", measured.usual)):
        single = " ".join(f"{rate:,.0f}" for rate in rates)
        yield f"{name:12} {statistics.median(rates):>8,.0f}  {single}"
    yield f"ratio {measured.ratio:.1f}; goal: {GOAL:,.0f} message sequences per second"
