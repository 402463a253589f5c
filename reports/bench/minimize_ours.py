"""Runs fuzzfarm's minimizer on an injected bug in a fresh process, so that start-up is timed
too."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import time

from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.early_start import ROOT
from fuzzfarm.reports.bench.minimize_planted import TARGET
from fuzzfarm.targets.discovery.registry import open_target
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.triage.minimize.jobs import MinimizeOptions, minimize_job

PACKAGE = "fuzzfarm.reports.bench.minimize_planted"


@dataclasses.dataclass(frozen=True, slots=True)
class Ours:
    """The result of fuzzfarm's minimizer. `seconds` covers the whole life of its process."""

    data: bytes
    seconds: float
    tests: int
    failed: int
    """How many of the `tries` replays of the result in a fresh process reproduced the crash."""
    tries: int
    complete: bool


def minimize(name: str, data: bytes, folder: pathlib.Path, seconds: float) -> Ours:
    """Minimize `data`, which triggers the injected bug `name`, for at most about `seconds`."""
    start = folder / "start"
    start.write_bytes(data)
    environment = {**os.environ, "PYTHONPATH": ROOT}
    command = [sys.executable, "-P", "-m", __name__, name, str(folder), str(seconds)]
    began_s = time.monotonic()
    done = subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        check=True,
        timeout=3 * seconds + 60,
        env=environment,
    )
    took_s = time.monotonic() - began_s
    return Ours((folder / "result").read_bytes(), took_s, **json.loads(done.stdout))


def main(arguments: list[str]) -> int:
    """Minimize `FOLDER/start` to `FOLDER/result` in the child.

    The arguments are NAME FOLDER SECONDS.
    """
    name, folder = arguments[0], pathlib.Path(arguments[1])
    found = open_target(PACKAGE)
    job = Job(
        Selected(found, name, TARGET.checks[name], "planted", TARGET.subjects["planted"]),
        Environment(pathlib.Path(sys.executable), None),
    )
    data = (folder / "start").read_bytes()
    result = minimize_job(
        job, data, folder / "scratch", options=MinimizeOptions(seconds=float(arguments[2]))
    )
    (folder / "result").write_bytes(result.data)
    record = {
        "tests": result.executions,
        "failed": result.failed,
        "tries": result.tries,
        "complete": result.complete,
    }
    print(json.dumps(record))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
