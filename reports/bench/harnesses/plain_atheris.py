"""Runs a harness with plain atheris, which continues from a fork after each crash."""

from __future__ import annotations

import dataclasses
import hashlib
import os
import pathlib
import re
import signal
import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.harnesses import forking_atheris
from fuzzfarm.reports.bench.harnesses.forking_atheris import ARTIFACTS, CORPUS, FAILED, FORKED
from fuzzfarm.reports.bench.harnesses.replays import HANG_S
from fuzzfarm.reports.bench.harnesses.results import Output, ReportedInput, Settings, Side

TIMEOUT_S: Final = 2 * HANG_S
"""libFuzzer's `-timeout`. It counts wall time, so it leaves room for a busy machine."""
_READY: Final = b"INFO: Seed:"
_STOP: Final = ((signal.SIGUSR1, 1.0), (signal.SIGTERM, 1.0))
"""libFuzzer exits after the current execution on SIGUSR1, which a harness cannot catch."""
_COUNT: Final = re.compile(rb"(?:#(?=\d+\t)|stat::number_of_executed_units: )(\d+)")


@dataclasses.dataclass(slots=True)
class _Log:
    """The execution count of each fork, and the last line before the second fork."""

    executions: list[int] = dataclasses.field(default_factory=list)
    last: str = ""

    @property
    def restarts(self) -> int:
        return max(len(self.executions) - 1, 0)

    def read(self, line: bytes) -> None:
        if line == FORKED:
            self.executions.append(0)
        elif self.executions and (found := _COUNT.match(line)):
            self.executions[-1] = max(self.executions[-1], int(found[1]))
        elif not self.restarts:
            self.last = line.decode(errors="replace").strip() or self.last


def run(
    command: Sequence[str],
    seeds: Sequence[pathlib.Path],
    seed: int,
    settings: Settings,
    folder: pathlib.Path,
) -> Output:
    """Fuzz in `folder` until the budget is used. `command` is the harness and its flags."""
    for name in (CORPUS, ARTIFACTS, FAILED, "tmp"):
        (folder / name).mkdir(parents=True)
    for path in seeds:
        data = path.read_bytes()
        (folder / CORPUS / hashlib.sha1(data, usedforsecurity=False).hexdigest()).write_bytes(data)
    log = _Log()
    allowed = driver.after_start(settings.seconds)

    def budget(start_s: float | None) -> float:
        # If libFuzzer rejects its arguments, every further fork would fail as well.
        return 0.0 if start_s is None and log.restarts else allowed(start_s)

    ran = driver.run(_command(command, seed, folder), budget, log.read)
    has_failed = ran.start_s is None and (log.restarts or not ran.stopped)
    side = Side(
        error=(log.last or f"it exited with code {ran.exit_code}") if has_failed else "",
        cpu_s=ran.cpu_s,
        executions=sum(log.executions),
        start_s=ran.start_s,
        restarts=0 if has_failed else log.restarts,
    )
    findings = [
        ReportedInput("hang" if path.name.startswith("timeout-") else "crash", path.name, path)
        for name in (FAILED, ARTIFACTS)
        for path in sorted((folder / name).iterdir())
        if not path.name.startswith("slow-unit-")
    ]
    return Output(side, sorted((folder / CORPUS).iterdir()), findings)


def _command(command: Sequence[str], seed: int, folder: pathlib.Path) -> driver.Command:
    harness, *flags = command
    # The last of two equal flags wins, so the harness's options can change the timeout.
    arguments = [
        sys.executable,
        "-P",
        forking_atheris.__file__,
        str(seed),
        harness,
        f"-timeout={TIMEOUT_S}",
        *flags,
    ]
    variables = {**os.environ, "PYTHONHASHSEED": "0", "TMPDIR": str(folder / "tmp")}
    return driver.Command(arguments, folder, variables, _READY, _STOP)
