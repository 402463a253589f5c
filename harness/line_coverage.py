"""Measures with coverage.py which lines and branches of a subject the corpus covers.

Fuzzing is guided by libFuzzer's coverage. The coverage measured here is meant for reports, and for
fair comparisons between fuzzers.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
import tempfile
from collections.abc import Sequence

from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

LIMIT_S = 1800.0
"""The time limit for one batch of inputs, in wall-clock seconds."""
BATCH = 500
"""Inputs per process. An input that crashes its process only loses the coverage of its batch."""


@dataclasses.dataclass(frozen=True, slots=True)
class Part:
    """The covered and total numbers of lines and branches, for one file or for all files."""

    name: str
    lines: int
    all_lines: int
    branches: int
    all_branches: int


@dataclasses.dataclass(frozen=True, slots=True)
class Reached:
    """The combined coverage of all inputs. `lost` counts the batches whose process crashed."""

    files: tuple[Part, ...]
    total: Part
    inputs: int
    lost: int


def inputs_of(job: Job, home: Home) -> list[pathlib.Path]:
    """Return the paths of the job's seeds and of the inputs in its stored corpus."""
    kept = home.corpus(job.selected.found.name, job.corpus)
    return [
        path
        for folder in (job.seeds, kept)
        if folder.is_dir()
        for path in sorted(folder.iterdir())
        if path.is_file() and not path.name.startswith(".")
    ]


def trace(job: Job, inputs: Sequence[pathlib.Path], folder: pathlib.Path) -> tuple[int, int]:
    """Run `inputs` under coverage.py, and write its data files to `folder`.

    Return the number of inputs that ran and the number of batches that were lost. Raise FarmError
    or MissingError if the job cannot run at all.
    """
    if job.engine.forking is None:
        raise FarmError(
            f"{job.name}: coverage can only be measured for Python code; select another check"
        )
    done = lost = 0
    folder.mkdir(parents=True, exist_ok=True)
    batches = [inputs[start : start + BATCH] for start in range(0, len(inputs), BATCH)]
    if job.engine.capabilities.tests_project:
        batches.insert(0, ())  # an empty batch runs the test's explicit examples
    for number, batch in enumerate(batches):
        with tempfile.TemporaryDirectory(prefix="trace-", dir=folder) as name:
            task = ["line_tracer", str(folder.absolute() / f"coverage.{number}")]
            ran = single_task.run(job, task, batch, pathlib.Path(name), LIMIT_S)
        done, lost = (done, lost + 1) if ran is None else (done + ran["inputs"], lost)
    return done, lost


def combine(folders: Sequence[pathlib.Path], html: pathlib.Path | None) -> tuple[Part, ...]:
    """Combine the coverage data in `folders`, and return one entry per file and then the total.

    If `html` is given, also write an HTML report to that folder.
    """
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
