"""Runs fuzzfarm and pytest on one suite, one at a time, and measures their CPU time.

The time includes everything that a user waits for: starting Python, importing, collecting tests
and, for fuzzfarm, confirming the crash in a fresh process.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import importlib.metadata
import importlib.util
import json
import os
import pathlib
import signal
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any, Final

from packaging.requirements import Requirement

from fuzzfarm.harness.jobs import environments
from fuzzfarm.reports.bench import rivals
from fuzzfarm.reports.bench.choices.race import Result, change
from fuzzfarm.reports.bench.suites.cases import Case, Suite
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import guardian, procfs
from fuzzfarm.targets.support.uv_program import uv

OURS: Final = "ours"
PYTEST: Final = "pytest"
_NEEDS: Final = ("pytest>=8.3,<10",)
_LOOK_S: Final = 0.05
_SLOW: Final = 6.0
"""A tool's wall time limit is its CPU budget times this factor, plus one minute."""


@dataclasses.dataclass(frozen=True, slots=True)
class UnpackedSuite:
    """The unpacked source distribution of a suite, and the interpreter that runs it."""

    sources: pathlib.Path
    python: pathlib.Path


@dataclasses.dataclass(frozen=True, slots=True)
class Whole:
    """The totals of a run of an unchanged suite. `active` counts the tests that were executed."""

    tests: int
    active: int
    executions: int
    failures: int
    wall_s: float


def prepare(suite: Suite, case: Case | None, folder: pathlib.Path) -> UnpackedSuite:
    """Return the sources and environment of a suite, with the case's bug injected.

    Both are cached in `folder`. Raise MissingError if downloading, installing or patching fails.
    """
    sources = _sources(suite, folder)
    plant = None if case is None else case.plant
    own = importlib.metadata.requires("fuzzfarm") or []
    needs = [str(one) for one in map(Requirement, own) if one.marker is None]
    wanted = tuple(sorted((suite.package, *_NEEDS, *needs)))
    known = wanted if plant is None else (*wanted, plant.file, plant.new)
    digest = hashlib.sha256("\n".join(known).encode()).hexdigest()[:8]
    name = suite.package.partition("==")[0]

    def finish(site_packages: pathlib.Path) -> None:
        if plant is not None:
            change(suite.package, plant, site_packages)

    recipe = environments.Recipe(wanted, known, name, finish)
    environment = environments.keep(folder / f"suite-{name}-{digest}", recipe, ())
    return UnpackedSuite(sources, environment.python)


def _sources(suite: Suite, folder: pathlib.Path) -> pathlib.Path:
    """Return the unpacked source distribution.

    Download it from pip's package index if necessary.
    """
    name, _, version = suite.package.partition("==")
    kept = folder / f"{name}-{version}-sources"
    folder.mkdir(parents=True, exist_ok=True)
    # pytest searches parent folders for settings. This file keeps it out of an enclosing project.
    (folder / "pytest.ini").touch()
    if not kept.is_dir():
        with tempfile.TemporaryDirectory(prefix="sources-", dir=folder) as scratch:
            _download(suite.package, pathlib.Path(scratch))
            (archive,) = pathlib.Path(scratch).glob("*.tar.gz")
            with tarfile.open(archive) as packed:
                packed.extractall(scratch, filter="data")
            (unpacked,) = (path for path in pathlib.Path(scratch).iterdir() if path.is_dir())
            if suite.mended is not None:
                change(suite.package, suite.mended, unpacked)
            unpacked.rename(kept)
    return kept


def _download(package: str, folder: pathlib.Path) -> None:
    command = ["run", "--quiet", "--no-project", "--with", "pip"]
    command += ["python", "-m", "pip", "download", "--quiet", "--no-deps", "--no-binary", ":all:"]
    done = uv([*command, "--dest", str(folder), package], environments.INSTALL_TIMEOUT_S)
    if done.returncode:
        lines = done.stderr.strip().splitlines()
        raise MissingError(
            f"cannot download the sources of {package}: {lines[-1] if lines else ''}"
        )


def ours(suite: Suite, installed: UnpackedSuite, seconds: float, seed: int) -> Result:
    """Measure the CPU seconds until `fuzz run --pytest` reports a confirmed crash."""
    executions = 0
    with _fuzz(suite, installed, seconds, seed) as run:
        for event, fields in run.events(_SLOW * seconds + 60):
            if event == "JobFinished":
                executions = fields["executions"]
            if event == "CrashFound":
                return Result(run.cpu_s(), executions)
    return Result(None, executions)


def whole(suite: Suite, installed: UnpackedSuite, seconds: float) -> Whole:
    """Fuzz a suite for the whole time budget and return the totals."""
    tests: dict[str, Any] = {}
    began_s = time.monotonic()
    with _fuzz(suite, installed, seconds, 1) as run:
        for event, fields in run.events(_SLOW * seconds + 60):
            if event == "SuiteTestFinished":
                tests[fields["test"]] = fields
    return Whole(
        len(tests),
        sum(one["executions"] > 0 for one in tests.values()),
        sum(one["executions"] for one in tests.values()),
        sum(bool(one["failures"]) for one in tests.values()),
        time.monotonic() - began_s,
    )


def pytest(suite: Suite, installed: UnpackedSuite, seconds: float, seed: int) -> Result:
    """Measure the CPU seconds until pytest fails, rerunning it with new Hypothesis seeds."""
    spent_s, number = 0.0, 0
    while spent_s < seconds:
        number += 1
        command = [
            str(installed.python),
            "-P",
            "-m",
            "pytest",
            "-q",
            "-x",
            "-p",
            "no:cacheprovider",
        ]
        command += ["-m", "hypothesis", f"--hypothesis-seed={1000 * seed + number}", suite.tests]
        with Session(command, suite, installed) as run:
            code = run.wait(seconds - spent_s, _SLOW * seconds + 60)
            spent_s += run.cpu_s()
            if code is not None and code > 1:
                return Result(None, number, f"pytest exited with {code}: {run.last_line()}"[:200])
        if code:  # a test failed, or a signal killed pytest
            return Result(spent_s if spent_s <= seconds else None, number)
    return Result(None, number)


@contextlib.contextmanager
def _fuzz(suite: Suite, installed: UnpackedSuite, seconds: float, seed: int) -> Iterator[Session]:
    with tempfile.TemporaryDirectory(prefix="suites-") as home:
        command = fuzz("run", "--pytest", suite.tests, "--json", python=str(installed.python))
        command += ["--seconds", str(seconds), "--seed", str(seed), "--jobs", "1", "--home", home]
        with Session(command, suite, installed) as run:
            yield run


class Session:
    """A process in its own session, so that the CPU time of all its descendants can be measured."""

    def __init__(self, command: list[str], suite: Suite, installed: UnpackedSuite) -> None:
        found = {**rivals.outside_ci(), **dict(suite.environ)}
        found.pop("PYTHONPATH", None)
        # Otherwise every run would compile all of its imports again.
        found.pop("PYTHONDONTWRITEBYTECODE", None)
        self._scratch = tempfile.TemporaryDirectory(prefix="suites-")
        self._log = pathlib.Path(self._scratch.name) / "log.txt"
        # Use a separate example database, so that no run reuses an earlier run's examples.
        found["HYPOTHESIS_STORAGE_DIRECTORY"] = self._scratch.name
        with self._log.open("wb") as log:
            self._child = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=installed.sources,
                env=found,
                start_new_session=True,
            )
        self._ended_cpu_s = 0.0

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        guardian.send([stat.pid for stat in _members(self._child.pid)], signal.SIGKILL)
        self._child.wait()
        self._scratch.cleanup()

    def cpu_s(self) -> float:
        """Return the CPU seconds that the process and all its descendants have used so far."""
        return max(sum(stat.total_s for stat in _members(self._child.pid)), self._ended_cpu_s)

    def wait(self, cpu_s: float, wall_s: float) -> int | None:
        """Wait for the process and return its exit code, or None if it exceeds either time
        limit."""
        end_s = time.monotonic() + wall_s
        while time.monotonic() < end_s:
            # Read this before reaping the process, because a zombie still has its CPU times.
            self._ended_cpu_s = self.cpu_s()
            if _is_over(self._child.pid):
                self._ended_cpu_s = self.cpu_s()
                return self._child.wait()
            if self._ended_cpu_s > cpu_s:
                return None
            time.sleep(_LOOK_S)
        return None

    def events(self, wall_s: float) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield the name and fields of each JSON event as it is printed, until the run ends."""
        end_s = time.monotonic() + wall_s
        with self._log.open("rb") as log:
            rest = b""
            while time.monotonic() < end_s:
                over = _is_over(self._child.pid)
                *lines, rest = (rest + log.read()).split(b"\n")
                for line in lines:
                    with contextlib.suppress(ValueError):
                        record = json.loads(line)
                        yield record["event"], record
                if over:
                    return
                time.sleep(_LOOK_S)

    def last_line(self) -> str:
        """Return the last line of the process's output."""
        lines = self._log.read_text(errors="replace").strip().splitlines()
        return lines[-1] if lines else ""


def _members(session: int) -> list[procfs.Stat]:
    """Return the processes in a session."""
    return [stat for stat in procfs.stats() if stat.session == session]


def _is_over(pid: int) -> bool:
    """Return whether a child process has exited, without reaping it."""
    status = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    return status is not None


SIDES: Final[dict[str, Callable[[Suite, UnpackedSuite, float, int], Result]]] = {
    OURS: ours,
    PYTEST: pytest,
}
