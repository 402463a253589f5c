"""Measures the wall time from a command to its first execution, for fuzzfarm and plain atheris.

The baseline is the module `plain`, which imports one check and one subject and uses the same cached
instrumented code. The tools alternate, so that load on the machine affects both.
"""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.harness.support.early_start import ROOT, variables
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.reports.bench import driver, farm_runs, plain
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError

GOALS: Final = {"known": 1.7, "new": 4.0}
"""The maximum start-up time as a multiple of plain atheris's, by kind of state directory."""
LIMIT_S: Final = 120.0
"""Wall seconds to wait for a process to exit after it is terminated."""


@dataclasses.dataclass(frozen=True, slots=True)
class Measured:
    """Wall seconds until the first execution, with one value for each round.

    `plain` is plain atheris. `known` is fuzzfarm with an existing state directory, `new` with a new
    one, and `first` with an empty code cache as well, as in a user's first run.
    """

    selection: str
    plain: tuple[float, ...]
    known: tuple[float, ...]
    new: tuple[float, ...]
    first: tuple[float, ...]

    def ratio(self, home: str) -> float:
        """Return the median of the field `known`, `new` or `first`, divided by that of `plain`."""
        taken: tuple[float, ...] = getattr(self, home)
        return statistics.median(taken) / statistics.median(self.plain)


def chosen(selection: str) -> Selected:
    """Return the selected check.

    Raise FarmError unless it is one check that plain atheris can run.
    """
    (item, *others) = select([selection], discover())
    if others:
        raise FarmError(f"{selection!r} selects {1 + len(others)} checks: select only one")
    if item.check.engine != "atheris":
        raise FarmError(f"{item.name} does not take bytes, so plain atheris cannot run it")
    if item.version is not None:
        raise FarmError(
            f"{item.name}: omit the version, because plain atheris uses the installed one"
        )
    return item


def measure(item: Selected, rounds: int, scratch: pathlib.Path) -> Measured:
    """Time the tools in alternation, for one warm-up round and then `rounds` measured rounds."""
    selection = item.name
    taken: dict[str, list[float]] = {"plain": [], "known": [], "new": [], "first": []}
    for number in range(rounds + 1):
        for side, seconds in taken.items():
            folder = scratch / f"{side}-{number}"
            folder.mkdir(parents=True)
            if side == "plain":
                one_s = _plain_s(item, folder)
            else:
                home = scratch / "home" if side == "known" else folder / "home"
                cache = {"XDG_CACHE_HOME": str(folder)} if side == "first" else {}
                one_s = _ours_s(selection, home, cache)
            if number:
                seconds.append(one_s)
            # A worker that was just killed may still be writing files.
            shutil.rmtree(folder, ignore_errors=True)
    return Measured(selection, **{side: tuple(seconds) for side, seconds in taken.items()})


def _plain_s(item: Selected, folder: pathlib.Path) -> float:
    (folder / "corpus").mkdir()
    events, theirs = os.pipe()
    spec = Spec(
        job="start",
        package=item.found.module,
        check=item.check_name,
        subject=item.subject_name,
        folder=str(folder),
        corpus=str(folder / "corpus"),
        event_fd=theirs,
        sys_path=item.found.sys_path,
    )
    spec.write(folder / "spec.json")
    arguments = [sys.executable, "-P", "-m", plain.__name__, str(folder / "spec.json")]
    command = driver.Command(arguments, pathlib.Path.cwd(), variables(sys.executable))
    # It is killed at the end, because libFuzzer's handler of SIGTERM can deadlock.
    with driver.started(command, pass_fds=(theirs,)):
        began_s = time.monotonic()
        os.close(theirs)
        with os.fdopen(events, "rb") as lines:
            line = lines.readline()
    if not line:
        raise RuntimeError(f"plain atheris on {item.name} exited before its first execution")
    return float(json.loads(line)["at_s"]) - began_s


def _ours_s(selection: str, home: pathlib.Path, variables: Mapping[str, str]) -> float:
    arguments = ["run", selection, "--jobs", "1", "--seconds", "60", "--home", str(home), "--json"]
    command = driver.Command(
        fuzz(*arguments),
        pathlib.Path.cwd(),
        {**os.environ, **variables, "PYTHONPATH": ROOT},
        stop=((signal.SIGTERM, LIMIT_S),),
    )
    with driver.started(command, stdout=subprocess.PIPE) as child:
        began_s = time.time()
        for line in child.stdout or ():
            if farm_runs.READY in line:
                driver.stop(child, command)  # the next round needs an intact state directory
                return float(json.loads(line)["time_s"]) - began_s
    raise RuntimeError(f"{selection} exited before its first execution")


def table(rows: list[Measured]) -> Iterator[str]:
    """Yield the lines of the results table."""
    yield (
        f"{'selection':32} {'plain':>8} {'existing state':>17} {'new state':>17} "
        f"{'empty cache':>17}  "
        "(median wall seconds to the first execution, and the ratio to plain atheris)"
    )
    for row in rows:
        cells = " ".join(
            f"{statistics.median(getattr(row, home)):>8.3f} s {row.ratio(home):>5.2f} x"
            for home in ("known", "new", "first")
        )
        yield f"{row.selection:32} {statistics.median(row.plain):>6.3f} s {cells}"
