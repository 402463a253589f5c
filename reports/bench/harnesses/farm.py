"""Runs a harness with `fuzz run`, as a user would, and interrupts it at its CPU budget."""

from __future__ import annotations

import dataclasses
import fcntl
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.bench import driver, farm_runs
from fuzzfarm.reports.bench.harnesses.results import Output, ReportedInput, Settings, Side
from fuzzfarm.reports.bench.harnesses.variants import Variant
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.toolkit import large_growth

WARM_UP: Final = 2000
"""The executions of the unmeasured run that fills the code cache."""
WARM_UP_S: Final = 5.0
"""The most CPU seconds for which that run goes on after its first execution."""


@dataclasses.dataclass(frozen=True, slots=True)
class Farm:
    """A variant of the farm on one harness."""

    variant: Variant
    harness: pathlib.Path
    warm_cache: pathlib.Path
    """The code cache that the first trial of this harness fills."""

    def run(self, seed: int, settings: Settings, folder: pathlib.Path) -> Output:
        """Fuzz in `folder` with a new state directory."""
        is_cold = settings.cache == "cold"
        cache = folder / "cache" if is_cold else self.warm_cache
        cold_start_s = None if is_cold else self._warm_up(folder / "warm-up")
        events = farm_runs.Events()
        limit = ["--seconds", f"{settings.seconds * farm_runs.WALL_FACTOR:.0f}"]
        command = self._command(seed, limit, folder, cache)
        ran = driver.run(command, driver.after_start(settings.seconds), events.read)
        error = ""
        if not ran.stopped and (ran.exit_code not in (0, 1) or not events.executions):
            error = events.problem or events.last or f"it exited with code {ran.exit_code}"
        side = Side(
            error=error,
            cpu_s=ran.cpu_s,
            executions=events.executions,
            start_s=ran.start_s,
            restarts=events.restarts,
            cold_start_s=ran.start_s if is_cold else cold_start_s,
            supervisor_s=ran.main_s,
        )
        home = Home(folder / "home")
        corpus = sorted(home.root.glob(f"corpus/*/*/{'[0-9a-f]' * 64}"))
        return Output(side, corpus, list(_findings(home, folder)))

    def _warm_up(self, folder: pathlib.Path) -> float | None:
        """Fill the code cache unless it is full, and return the start-up time if it was empty."""
        cache = self.warm_cache
        cache.mkdir(parents=True, exist_ok=True)
        with (cache / "lock").open("wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # another trial may be filling the cache
            if (cache / "filled").exists():
                return None
            # The variants that only leave out strategies share this cache.
            whole = dataclasses.replace(self, variant=dataclasses.replace(self.variant, without=""))
            command = whole._command(0, ["--executions", str(WARM_UP)], folder, cache)
            ran = driver.run(command, driver.after_start(WARM_UP_S))
            (cache / "filled").touch()
        return ran.start_s

    def _command(
        self, seed: int, limit: list[str], folder: pathlib.Path, cache: pathlib.Path
    ) -> driver.Command:
        folder.mkdir(parents=True, exist_ok=True)
        variables = {**self.variant.variables(), "XDG_CACHE_HOME": str(cache)}
        variables.pop("PYTHONPYCACHEPREFIX", None)  # it would take the place of the cache
        options = [*farm_runs.options(folder / "home", seed), *limit]
        arguments = fuzz("run", str(self.harness), *options, python=self.variant.python)
        return driver.Command(
            arguments,
            folder,
            variables,
            farm_runs.READY,
            farm_runs.STOP,
            reads_stdout=True,
            ready_at=farm_runs.time_of,
        )


def _findings(home: Home, folder: pathlib.Path) -> Iterator[ReportedInput]:
    """Write each input that the farm has reported to a file in `folder`, and yield it."""
    for crash in store.crashes(home):
        if not isinstance(crash, Crash):
            continue
        kind = crash.kind if crash.kind in ("hang", "leak") else "crash"
        for number, data in enumerate((crash.data, *(other.data for other in crash.other_samples))):
            path = folder / f"crash-{crash.id}-{number}"
            path.write_bytes(data)
            yield ReportedInput("slow" if large_growth.requested(data) else kind, crash.title, path)
