"""Runs a harness with plain atheris, and restarts it with its corpus after each crash."""

from __future__ import annotations

import dataclasses
import hashlib
import os
import pathlib
import re
import signal
import sys
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.reports.bench.harnesses import metering
from fuzzfarm.reports.bench.harnesses.referee import HANG_S
from fuzzfarm.reports.bench.harnesses.results import Output, Settings, Side

TIMEOUT_S: Final = 2 * HANG_S
"""libFuzzer's `-timeout`. It counts wall time, so it leaves room for a busy machine."""
FREE_START_S: Final = 600.0
"""The most CPU seconds that a start-up outside the budget may take."""
SHORTEST_S: Final = 0.25
"""The CPU seconds for which a process must fuzz to count in the rate without start-up.

The time of a shorter one is mostly that of reporting its crash and exiting.
"""
_SLOWEST: Final = 20
"""The wall seconds for each CPU second beyond which a harness counts as sleeping."""
_READY: Final = b"INFO: Seed:"
_STOP: Final = ((signal.SIGUSR1, 1.0), (signal.SIGTERM, 1.0))
"""libFuzzer exits after the current execution on SIGUSR1, which a harness cannot catch."""
_COUNT: Final = re.compile(rb"(?:#(?=\d+\t)|stat::number_of_executed_units: )(\d+)")
_SEEDS_APART: Final = 1_000_003
"""The step of the random seed at each restart. The same seed would find the same crash again."""


@dataclasses.dataclass(slots=True)
class _Log:
    """The execution count and the last line in the output of one atheris process."""

    executions: int = 0
    last: str = ""

    def read(self, line: bytes) -> None:
        if found := _COUNT.match(line):
            self.executions = max(self.executions, int(found[1]))
        self.last = line.decode(errors="replace").strip() or self.last


def run(
    command: Sequence[str],
    seeds: Sequence[pathlib.Path],
    seed: int,
    settings: Settings,
    folder: pathlib.Path,
) -> Output:
    """Fuzz in `folder` until the budget is used. `command` is the harness and its flags."""
    corpus, artifacts = folder / "corpus", folder / "artifacts"
    for made in (corpus, artifacts, folder / "tmp"):
        made.mkdir(parents=True)
    for path in seeds:
        data = path.read_bytes()
        (corpus / hashlib.sha1(data, usedforsecurity=False).hexdigest()).write_bytes(data)
    side = _fuzz(command, seed, settings, folder)
    return Output(side, sorted(corpus.iterdir()), _crashes(artifacts))


def _fuzz(command: Sequence[str], seed: int, settings: Settings, folder: pathlib.Path) -> Side:
    starts: list[metering.Metered] = []
    executions, running_executions, running_s = 0, 0, 0.0
    began_s = time.monotonic()

    def left_s(start_s: float | None) -> float:
        first_s = starts[0].start_s if starts else start_s
        free_s = (FREE_START_S if first_s is None else first_s) if settings.free_start else 0.0
        return settings.seconds + free_s - sum(one.cpu_s for one in starts)

    while not starts or (not starts[-1].stopped and left_s(None) > 0):
        log = _Log()
        ran = metering.run(
            _command(command, seed + len(starts) * _SEEDS_APART, folder), left_s, log.read
        )
        if ran.start_s is None and not ran.stopped and not starts:
            return Side(error=log.last or f"it exited with code {ran.exit_code}", cpu_s=ran.cpu_s)
        starts.append(ran)
        executions += log.executions
        if ran.start_s is not None and ran.cpu_s - ran.start_s >= SHORTEST_S:
            running_executions += log.executions
            running_s += ran.cpu_s - ran.start_s
        cpu_s = sum(one.cpu_s for one in starts)
        if time.monotonic() - began_s > metering.IDLE_S + _SLOWEST * cpu_s:
            break
        # A crashing seed would end every restart, so it is removed, as a user would remove it.
        for path in _crashes(folder / "artifacts"):
            (folder / "corpus" / path.name.rpartition("-")[2]).unlink(missing_ok=True)
    return Side(
        cpu_s=sum(one.cpu_s for one in starts),
        executions=executions,
        start_s=starts[0].start_s,
        running_rate=running_executions / running_s if running_executions else None,
        restarts=len(starts) - 1,
    )


def _command(command: Sequence[str], seed: int, folder: pathlib.Path) -> metering.Command:
    harness, *flags = command
    # The last of two equal flags wins, so the harness's options can change only the timeout.
    arguments = [
        *(sys.executable, harness, "corpus", f"-timeout={TIMEOUT_S}", *flags),
        *(f"-seed={seed % 2**31 or 1}", "-print_final_stats=1", "-artifact_prefix=artifacts/"),
    ]
    variables = {**os.environ, "TMPDIR": str(folder / "tmp")}
    return metering.Command(arguments, folder, variables, _READY, _STOP)


def _crashes(artifacts: pathlib.Path) -> list[pathlib.Path]:
    return sorted(path for path in artifacts.iterdir() if not path.name.startswith("slow-unit-"))
