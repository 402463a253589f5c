"""What of a subject the corpus reaches: lines and branches, counted by coverage.py.

Coverage that guides a run is libFuzzer's; this one is for people, and fair to compare fuzzers by.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

from fuzzfarm.harness.early_start import variables
from fuzzfarm.harness.failures.exit_cause import EXTERNAL, cause_of
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.workers.line_tracer import ANSWER
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

LIMIT_S = 1800.0
"""Wall seconds for all inputs of a job."""
_PACKAGE = "fuzzfarm.harness.workers"
BATCH = 500
"""Inputs per process: one that ends it (a segmentation fault) costs no more than its batch."""


@dataclasses.dataclass(frozen=True, slots=True)
class Part:
    """Lines and branches of one file, or of all: covered, and all that there are."""

    name: str
    lines: int
    all_lines: int
    branches: int
    all_branches: int


@dataclasses.dataclass(frozen=True, slots=True)
class Reached:
    """What all inputs together reached. `lost` batches died and count for nothing."""

    files: tuple[Part, ...]
    total: Part
    inputs: int
    lost: int


def inputs_of(job: Job, home: Home) -> list[pathlib.Path]:
    """Seeds of the job and the corpus that runs have kept for it."""
    kept = home.corpus(job.selected.found.name, job.corpus)
    return [
        path
        for folder in (job.seeds, kept)
        if folder.is_dir()
        for path in sorted(folder.iterdir())
        if path.is_file() and not path.name.startswith(".")
    ]


def trace(job: Job, inputs: Sequence[pathlib.Path], folder: pathlib.Path) -> tuple[int, int]:
    """Run `inputs` under coverage.py; data files go to `folder`. Inputs run, and batches lost.

    FarmError or MissingError when the job cannot be run at all.
    """
    if job.engine.forking is None:
        raise FarmError(f"{job.name}: only Python code can be measured; select another check")
    done = lost = 0
    folder.mkdir(parents=True, exist_ok=True)
    batches = [inputs[start : start + BATCH] for start in range(0, len(inputs), BATCH)]
    if job.engine.capabilities.tests_project:
        batches.insert(0, ())  # its explicit examples
    for number, batch in enumerate(batches):
        with tempfile.TemporaryDirectory(prefix="trace-", dir=folder) as name:
            try:
                ran = _batch(job, batch, pathlib.Path(name), folder / f"coverage.{number}")
            except subprocess.TimeoutExpired:  # an input sleeps, which no CPU timer interrupts
                ran = None
        done, lost = (done, lost + 1) if ran is None else (done + ran, lost)
    return done, lost


def _batch(
    job: Job, batch: Sequence[pathlib.Path], scratch: pathlib.Path, data: pathlib.Path
) -> int | None:
    """Return how many inputs of a batch ran; None if they ended the process."""
    inputs = tuple(str(path.absolute()) for path in batch)
    spec = dataclasses.replace(job.spec(scratch.absolute()), inputs=inputs)
    spec.write(scratch / "spec.json")
    command = [str(job.environment.python), "-P", "-m", _PACKAGE, f"{_PACKAGE}.line_tracer"]
    # A confined child makes its own scratch folder. The paths of tests are relative to this one.
    stays = spec.sandbox or spec.tests_project
    ended = subprocess.run(
        [*command, str(scratch / "spec.json"), str(data.absolute())],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        env=variables(command[0]),
        cwd=None if stays else scratch,
        timeout=LIMIT_S,
        process_group=0,
        check=False,
    )
    if ended.returncode < 0 and cause_of(ended.returncode) not in EXTERNAL:
        return None
    try:
        said: dict[str, Any] = json.loads((scratch / ANSWER).read_bytes())
    except (OSError, ValueError):
        text = ended.stderr.decode(errors="replace").strip()
        if ended.returncode >= 0 and "Traceback" not in text:  # an input called `os._exit`
            return None
        raise RuntimeError(f"{job.name}: the tracing child ended oddly: {text[-2000:]}") from None
    if "refused" in said:
        kind = MissingError if said["exit_code"] == MissingError.exit_code else FarmError
        raise kind(said["refused"])
    return int(said["inputs"])


def combine(folders: Sequence[pathlib.Path], html: pathlib.Path | None) -> tuple[Part, ...]:
    """The files that all traces under `folders` reached, the total last; HTML pages on demand."""
    import coverage

    data = [str(path) for folder in folders for path in sorted(folder.glob("coverage.*"))]
    if not data:
        return (Part("total", 0, 0, 0, 0),)
    with temporary_folder("fuzzfarm-coverage-") as scratch, contextlib.chdir(scratch):
        tracer = coverage.Coverage(
            data_file=str(scratch / "all"),
            branch=True,
            config_file=False,
            messages=False,
        )
        tracer.combine(data, keep=True)
        record_file = scratch / "all.json"
        try:
            tracer.json_report(outfile=str(record_file), ignore_errors=True)
        except coverage.exceptions.NoDataError:
            return (Part("total", 0, 0, 0, 0),)
        if html is not None:
            tracer.html_report(directory=str(html), ignore_errors=True)
        record = json.loads(record_file.read_text(encoding="utf-8"))
    files = [_part(name, item["summary"]) for name, item in sorted(record["files"].items())]
    return (*files, _part("total", record["totals"]))


def _part(name: str, summary: dict[str, int]) -> Part:
    return Part(
        name,
        summary["covered_lines"],
        summary["num_statements"],
        summary["covered_branches"],
        summary["num_branches"],
    )
