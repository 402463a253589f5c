"""Runs a harness with `fuzz run`, as a user would, and interrupts it at its CPU budget."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import signal
from typing import Final

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.home import Home
from fuzzfarm.reports.bench.harnesses import metering
from fuzzfarm.reports.bench.harnesses.results import Output, Settings, Side
from fuzzfarm.reports.command import fuzz

WARM_UP: Final = 2000
"""The executions of the unmeasured run that fills the code cache."""
WARM_UP_S: Final = 5.0
"""The most CPU seconds for which that run goes on after its first execution."""
COMPARABLE: Final = frozenset(("exception", "hang", "memory", "death"))
"""The kinds of crashes that plain atheris can find too. The referee replays no others."""
_COLD_START_S: Final = 600.0
_WALL_FACTOR: Final = 50
"""The run's own time limit as a multiple of the CPU budget, which is meant to end it first."""
_READY: Final = b'"JobReady"'
_STOP: Final = ((signal.SIGINT, 60.0),)


@dataclasses.dataclass(slots=True)
class _Events:
    """The figures and problems in the output of `fuzz run --json`."""

    executions: int = 0
    restarts: int = 0
    problem: str = ""
    last: str = ""

    def read(self, line: bytes) -> None:
        try:
            event = json.loads(line)
        except ValueError:
            event = None
        match event:
            case {"event": "Progress" | "JobFinished", "executions": int(executions)}:
                self.executions = max(self.executions, executions)
            case {"event": "JobStarted", "restarts": int(restarts)}:
                self.restarts = restarts
            case {"event": "JobRefused", "message": str(problem)}:
                self.problem = problem
            case {"event": "JobNotTested", "cause": str(problem)}:
                self.problem = self.problem or problem
            case {"event": _}:
                pass
            case _:
                self.last = line.decode(errors="replace").strip() or self.last


def run(
    harness: pathlib.Path, seed: int, settings: Settings, folder: pathlib.Path, shared: pathlib.Path
) -> Output:
    """Fuzz in `folder` with a new state directory.

    `shared` is the warm code cache of this harness, which its first trial fills.
    """
    is_cold = settings.cache == "cold"
    cache = folder / "cache" if is_cold else shared
    cold_start_s = None if is_cold else _warm_up(harness, folder / "warm-up", shared)
    events = _Events()
    options = ["--seed", str(seed), "--seconds", f"{settings.seconds * _WALL_FACTOR:.0f}"]
    command = _command(harness, options, folder, cache)
    ran = metering.run(command, lambda _: settings.seconds, events.read)
    error = ""
    if not ran.stopped and (ran.exit_code not in (0, 1) or not events.executions):
        error = events.problem or events.last or f"it exited with code {ran.exit_code}"
    home = Home(folder / "home")
    found = [one for one in store.crashes(home) if isinstance(one, Crash)]
    crashes = []
    for crash in found:
        if crash.kind in COMPARABLE:
            crashes.append(folder / f"crash-{crash.id}")
            crashes[-1].write_bytes(crash.data)
    side = Side(
        error=error,
        cpu_s=ran.cpu_s,
        executions=events.executions,
        start_s=ran.start_s,
        restarts=events.restarts,
        cold_start_s=ran.start_s if is_cold else cold_start_s,
        unconfirmed=len(found) - len(crashes),
    )
    return Output(side, sorted(home.root.glob(f"corpus/*/*/{'[0-9a-f]' * 64}")), crashes)


def _warm_up(harness: pathlib.Path, folder: pathlib.Path, cache: pathlib.Path) -> float | None:
    """Fill the code cache unless it is full, and return the start-up time if it was empty."""
    filled, was_empty = cache / "filled", not cache.exists()
    if filled.exists():
        return None
    cache.mkdir(parents=True, exist_ok=True)
    ran = metering.run(
        _command(harness, ["--seed", "0", "--executions", str(WARM_UP)], folder, cache),
        lambda start_s: _COLD_START_S if start_s is None else start_s + WARM_UP_S,
        lambda _: None,
    )
    filled.touch()
    return ran.start_s if was_empty else None


def _command(
    harness: pathlib.Path, options: list[str], folder: pathlib.Path, cache: pathlib.Path
) -> metering.Command:
    folder.mkdir(parents=True, exist_ok=True)
    variables = {**os.environ, "XDG_CACHE_HOME": str(cache)}
    variables.pop("PYTHONPYCACHEPREFIX", None)  # it would take the place of the cache
    home = str(folder / "home")
    arguments = fuzz("run", str(harness), "--jobs", "1", "--home", home, "--json", *options)
    return metering.Command(arguments, folder, variables, _READY, _STOP, reads_stdout=True)
