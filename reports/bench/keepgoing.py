"""Compares fuzzfarm's worker with restarting atheris after each crash, on twelve injected bugs.

Both tools fuzz the same parser from an empty corpus, with the same instrumentation, time and seeds.
The baseline restarts plain atheris on its existing corpus after every crash.
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import os
import pathlib
import sys
import time
from collections.abc import Iterator

from fuzzfarm.harness.events.events import CrashFound, WorkerDied
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.supervisor import Supervisor
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.reports.bench import driver, plain, rivals
from fuzzfarm.reports.bench.planted.parser import BUGS
from fuzzfarm.targets.discovery.registry import open_target
from fuzzfarm.targets.discovery.selection import Selected


@dataclasses.dataclass(frozen=True, slots=True)
class Side:
    """One tool's result for one seed: bugs triggered, seconds until the last new bug, and
    restarts."""

    bugs: int
    last_s: float
    restarts: int
    crashes: int = 0
    """The number of distinct confirmed crashes, which only fuzzfarm reports."""


def ours(seed: int, seconds: float, folder: pathlib.Path, enough: int | None = None) -> Side:
    """Fuzz the parser with fuzzfarm's supervisor and one worker.

    If `enough` is given, stop as soon as that many bugs have occurred.
    """
    log = folder / "ours.log"
    log.touch()  # the sandbox would create a missing writable path as a folder
    found = open_target("fuzzfarm.reports.bench.planted")
    check, subject = found.target.checks["parse"], found.target.subjects["parser"]
    job = Job(
        Selected(found, "parse", check, "parser", subject),
        Environment(pathlib.Path(sys.executable), None),
    )
    options = Options(
        run=f"seed-{seed}",
        selections=("planted",),
        budget_s=seconds,
        seed=seed,
        parallel=1,
        command="fuzz bench keepgoing",
    )
    home = open_home(folder / "home")
    crashes: set[str] = set()
    restarts, stop = 0, Stop()
    with _environment("PLANTED_LOG", str(log)), _Times(log) as times:
        for entry in Supervisor(home, Slots(home, [job], options), options, stop).events():
            times.look()
            if enough is not None and len(times.first_s) >= enough:
                stop.request()
            match entry.event:
                case CrashFound(crash=crash, state="confirmed"):
                    crashes.add(crash)
                case WorkerDied():
                    restarts += 1
    return Side(len(times.first_s), times.last_s, restarts, len(crashes))


def usual(seed: int, seconds: float, folder: pathlib.Path) -> Side:
    """Fuzz the parser with plain atheris, and restart it after every crash."""
    log = folder / "usual.log"
    corpus, scratch = folder / "corpus", folder / "plain"
    corpus.mkdir()
    scratch.mkdir()
    end_s = time.monotonic() + seconds
    restarts = -1
    with _environment("PLANTED_LOG", str(log)), _Times(log) as times:

        def is_over(_cpu_s: float) -> bool:
            times.look()
            return time.monotonic() >= end_s

        while time.monotonic() < end_s:
            restarts += 1
            spec = Spec(
                job="plain",
                package="fuzzfarm.reports.bench.planted",
                check="parse",
                subject="parser",
                folder=str(scratch),
                corpus=str(corpus),
                seed=rivals.seed_after(restarts, seed),
            )
            spec.write(scratch / "spec.json")
            python = pathlib.Path(sys.executable)
            command = rivals.command(python, plain.__name__, scratch / "spec.json", is_over)
            driver.run(command, driver.in_total(math.inf))  # both tools get equal wall time
            times.look()
    return Side(len(times.first_s), times.last_s, restarts)


class _Times:
    """Reads the parser's log and records when each bug first occurred, in seconds since the
    start."""

    def __init__(self, log: pathlib.Path) -> None:
        self._log = log
        self._start_s = time.monotonic()
        self.first_s: dict[str, float] = {}

    def __enter__(self) -> _Times:
        return self

    def __exit__(self, *_: object) -> None:
        self.look()

    @property
    def last_s(self) -> float:
        """The time at which the last new bug occurred, or 0 if none did."""
        return max(self.first_s.values(), default=0.0)

    def look(self) -> None:
        """Read the log, and record the current time for each new bug in it."""
        if self._log.exists():
            now_s = time.monotonic() - self._start_s
            for number in self._log.read_text(encoding="ascii").split():
                self.first_s.setdefault(number, now_s)


@contextlib.contextmanager
def _environment(name: str, value: str) -> Iterator[None]:
    before = os.environ.get(name)
    os.environ[name] = value
    try:
        yield
    finally:
        del os.environ[name]
        if before is not None:
            os.environ[name] = before


def compare(seeds: int, seconds: float, folder: pathlib.Path) -> Iterator[tuple[int, Side, Side]]:
    """Yield each seed with fuzzfarm's result and the baseline's.

    The tools run one after the other, so that they do not slow each other down.
    """
    for seed in range(1, seeds + 1):
        scratch = folder / str(seed)
        scratch.mkdir()
        yield seed, ours(seed, seconds, scratch), usual(seed, seconds, scratch)


def table(rows: list[tuple[int, Side, Side]]) -> Iterator[str]:
    """Yield the lines of the results table."""
    yield (
        f"{'seed':>4}  {'ours':>6} {'last at':>8} {'restarts':>8} {'crashes':>7}  "
        f"| {'plain':>6} {'last at':>8} {'restarts':>8}"
    )
    for seed, mine, other in rows:
        yield (
            f"{seed:>4}  {mine.bugs:>3}/{BUGS} {mine.last_s:>6.1f} s {mine.restarts:>8} "
            f"{mine.crashes:>7}  | {other.bugs:>3}/{BUGS} {other.last_s:>6.1f} s "
            f"{other.restarts:>8}"
        )
