"""Measures the wall time from a command to its first execution, for fuzzfarm and plain atheris.

The baseline is the module `plain`, which imports one check and one subject and uses the same cached
instrumented code. The tools alternate, so that load on the machine affects both.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.harness.support.early_start import ROOT, variables
from fuzzfarm.harness.workers.protocol.spec import Spec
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
    command = [
        sys.executable,
        "-P",
        "-m",
        "fuzzfarm.reports.bench.plain",
        str(folder / "spec.json"),
    ]
    began_s = time.monotonic()
    with _running(command, variables(command[0]), (theirs,)) as child:
        os.close(theirs)
        with open(events, "rb") as lines:  # noqa: PTH123 - pathlib cannot open a file descriptor
            line = lines.readline()
        child.kill()  # libFuzzer's handler of SIGTERM can deadlock
        _must_be(line, f"plain atheris on {item.name}")
        return float(json.loads(line)["at_s"]) - began_s


def _ours_s(selection: str, home: pathlib.Path, variables: Mapping[str, str]) -> float:
    arguments = ["run", selection, "--jobs", "1", "--seconds", "60", "--home", str(home), "--json"]
    environment = {**os.environ, **variables}
    environment["PYTHONPATH"] = ROOT
    began_s = time.time()
    with _running(fuzz(*arguments), environment) as child:
        if child.stdout is None:
            raise RuntimeError("stdout is not a pipe")
        for line in child.stdout:
            event = json.loads(line)
            if event["event"] == "JobReady":
                return float(event["time_s"]) - began_s
        _must_be(b"", selection)
        return 0.0


def _must_be(line: bytes, selection: str) -> None:
    """Raise RuntimeError if `line` is empty, which means that the tool exited before executing."""
    if not line:
        raise RuntimeError(f"{selection} exited before its first execution")


@contextlib.contextmanager
def _running(
    command: list[str], variables: Mapping[str, str], fds: tuple[int, ...] = ()
) -> Iterator[subprocess.Popen[bytes]]:
    """Start a process, and terminate it when the block ends."""
    child = subprocess.Popen(
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        pass_fds=fds,
        env=variables,
    )
    try:
        yield child
    finally:
        child.terminate()
        child.communicate(timeout=LIMIT_S)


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
