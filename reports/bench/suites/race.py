"""Runs both sides on one suite, one process at a time, and takes their CPU time.

Everything that a user pays for counts: to start Python, to import, to collect, and, on our side, to
confirm a crash in a clean process.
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
from fuzzfarm.reports.bench.choices.race import Result, change
from fuzzfarm.reports.bench.suites.cases import Case, Suite
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.uv_program import find_uv

OURS: Final = "ours"
PYTEST: Final = "pytest"
_NEEDS: Final = ("pytest>=8.3,<10",)
_LOOK_S: Final = 0.05
_SLOW: Final = 6.0
"""Wall seconds after which a side is ended, as a multiple of its CPU seconds, and a minute."""


@dataclasses.dataclass(frozen=True, slots=True)
class Place:
    """Where a suite can be run: its unpacked source distribution, and an interpreter."""

    sources: pathlib.Path
    python: pathlib.Path


@dataclasses.dataclass(frozen=True, slots=True)
class Whole:
    """A run of an unchanged suite: tests, those that had turns, executions, failing tests, and how
    long it took."""

    tests: int
    active: int
    executions: int
    failures: int
    wall_s: float


def prepare(suite: Suite, case: Case | None, folder: pathlib.Path) -> Place:
    """Sources and environment of a suite, with the case's change; kept in `folder` for the next
    time. MissingError when something cannot be fetched, installed or changed."""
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
    return Place(sources, environment.python)


def _sources(suite: Suite, folder: pathlib.Path) -> pathlib.Path:
    """The unpacked source distribution, from the package index that pip is configured for."""
    name, _, version = suite.package.partition("==")
    kept = folder / f"{name}-{version}-sources"
    folder.mkdir(parents=True, exist_ok=True)
    # Pytest looks for settings in all folders above: not beyond this one, in a project around it.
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
    command = [find_uv(), "run", "--quiet", "--no-project", "--with", "pip"]
    command += ["python", "-m", "pip", "download", "--quiet", "--no-deps", "--no-binary", ":all:"]
    done = subprocess.run(
        [*command, "--dest", str(folder), package],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=environments.INSTALL_TIMEOUT_S,
        check=False,
        env={**os.environ, "UV_PYTHON_DOWNLOADS": "never"},
    )
    if done.returncode:
        said = done.stderr.strip().splitlines()
        raise MissingError(f"no source distribution of {package}: {said[-1] if said else ''}")


def ours(suite: Suite, place: Place, seconds: float, seed: int) -> Result:
    """CPU seconds until `fuzz run --pytest` tells of a confirmed crash."""
    executions = 0
    with _fuzz(suite, place, seconds, seed) as run:
        for event, said in run.events(_SLOW * seconds + 60):
            if event == "JobFinished":
                executions = said["executions"]
            if event == "CrashFound":
                return Result(run.cpu_s(), executions)
    return Result(None, executions)


def whole(suite: Suite, place: Place, seconds: float) -> Whole:
    """Outcome of one run to its end."""
    tests: dict[str, Any] = {}
    began_s = time.monotonic()
    with _fuzz(suite, place, seconds, 1) as run:
        for event, said in run.events(_SLOW * seconds + 60):
            if event == "SuiteTestFinished":
                tests[said["test"]] = said
    return Whole(
        len(tests),
        sum(one["executions"] > 0 for one in tests.values()),
        sum(one["executions"] for one in tests.values()),
        sum(bool(one["failures"]) for one in tests.values()),
        time.monotonic() - began_s,
    )


def pytest(suite: Suite, place: Place, seconds: float, seed: int) -> Result:
    """CPU seconds until pytest fails, run again and again with other seeds of Hypothesis."""
    spent_s, number = 0.0, 0
    while spent_s < seconds:
        number += 1
        command = [str(place.python), "-P", "-m", "pytest", "-q", "-x", "-p", "no:cacheprovider"]
        command += ["-m", "hypothesis", f"--hypothesis-seed={1000 * seed + number}", suite.tests]
        with Session(command, suite, place) as run:
            code = run.wait(seconds - spent_s, _SLOW * seconds + 60)
            spent_s += run.cpu_s()
            if code is not None and code > 1:
                return Result(None, number, f"pytest ended with {code}: {run.last_line()}"[:200])
        if code:  # a failure, or a signal
            return Result(spent_s if spent_s <= seconds else None, number)
    return Result(None, number)


@contextlib.contextmanager
def _fuzz(suite: Suite, place: Place, seconds: float, seed: int) -> Iterator[Session]:
    with tempfile.TemporaryDirectory(prefix="suites-") as home:
        command = fuzz("run", "--pytest", suite.tests, "--json", python=str(place.python))
        command += ["--seconds", str(seconds), "--seed", str(seed), "--jobs", "1", "--home", home]
        with Session(command, suite, place) as run:
            yield run


class Session:
    """A process with all that it starts: they are one session, so that their CPU time is known."""

    def __init__(self, command: list[str], suite: Suite, place: Place) -> None:
        found = {**os.environ, **dict(suite.environ)}
        found.pop("PYTHONPATH", None)
        found.pop("PYTHONDONTWRITEBYTECODE", None)  # or each run compiles all that it imports
        self._scratch = tempfile.TemporaryDirectory(prefix="suites-")
        self._log = pathlib.Path(self._scratch.name) / "log.txt"
        # Without a database of its own, one run's examples would be the next one's.
        found["HYPOTHESIS_STORAGE_DIRECTORY"] = self._scratch.name
        with self._log.open("wb") as log:
            self._child = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=place.sources,
                env=found,
                start_new_session=True,
            )
        self._ended_cpu_s = 0.0

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        for pid in _members(self._child.pid):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.kill(pid, signal.SIGKILL)
        self._child.wait()
        self._scratch.cleanup()

    def cpu_s(self) -> float:
        """CPU seconds of the process and all its descendants so far."""
        ticks = sum(sum(_fields(pid)[11:15]) for pid in _members(self._child.pid))
        return max(ticks / os.sysconf("SC_CLK_TCK"), self._ended_cpu_s)

    def wait(self, cpu_s: float, wall_s: float) -> int | None:
        """Exit code; None when it used more than this."""
        end_s = time.monotonic() + wall_s
        while time.monotonic() < end_s:
            self._ended_cpu_s = self.cpu_s()  # while it is there: a zombie counts, too
            if _is_over(self._child.pid):
                self._ended_cpu_s = self.cpu_s()
                return self._child.wait()
            if self._ended_cpu_s > cpu_s:
                return None
            time.sleep(_LOOK_S)
        return None

    def events(self, wall_s: float) -> Iterator[tuple[str, dict[str, Any]]]:
        """What a run says, as it comes, until it ends."""
        end_s = time.monotonic() + wall_s
        with self._log.open("rb") as log:
            rest = b""
            while time.monotonic() < end_s:
                over = _is_over(self._child.pid)
                *lines, rest = (rest + log.read()).split(b"\n")
                for line in lines:
                    with contextlib.suppress(ValueError):
                        told = json.loads(line)
                        yield told["event"], told
                if over:
                    return
                time.sleep(_LOOK_S)

    def last_line(self) -> str:
        """What was printed last."""
        lines = self._log.read_text(errors="replace").strip().splitlines()
        return lines[-1] if lines else ""


def _members(session: int) -> list[int]:
    """Processes of a session."""
    pids = [int(path.name) for path in pathlib.Path("/proc").iterdir() if path.name.isdecimal()]
    return [pid for pid in pids if (fields := _fields(pid)) and fields[3] == session]


def _is_over(pid: int) -> bool:
    """Whether it ended, and nobody has waited for it so far."""
    status = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    return status is not None


def _fields(pid: int) -> list[int]:
    """Numbers of a process as the kernel tells them, from its parent on; none if it is gone."""
    try:
        stat = pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace")
    except (FileNotFoundError, ProcessLookupError):
        return []
    return [0, *(int(text) for text in stat.rpartition(")")[2].split()[1:15])]


SIDES: Final[dict[str, Callable[[Suite, Place, float, int], Result]]] = {
    OURS: ours,
    PYTEST: pytest,
}
