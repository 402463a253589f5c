"""Gives the stored inputs of a job to its engine, and lists the functions that they missed."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from fuzzfarm.harness.engines.hit_counts import FileHits, Hits
from fuzzfarm.harness.engines.interface import CoverageTask
from fuzzfarm.harness.jobs import single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.measurement.blockers.results import Uncalled
from fuzzfarm.harness.measurement.blockers.source import short_path
from fuzzfarm.harness.measurement.native_coverage import program_lines
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError

LIMIT_S = deadlines.scaled(3600.0)
"""The time limit for all inputs of one job, in wall-clock seconds."""


def contents(paths: Iterable[pathlib.Path]) -> Iterator[bytes]:
    """Yield the content of each file that still exists. A run may be pruning the corpus."""
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            yield path.read_bytes()


def tool_of(job: Job) -> Callable[[CoverageTask], Hits] | None:
    """Return the function that measures a job, or None if its code is Python."""
    if job.selected.program or job.selected.entry.get("coverage"):
        return program_lines.cover
    return job.usual_engine.cover


def measure(job: Job, inputs: Iterable[bytes], home: pathlib.Path, shared: pathlib.Path) -> Hits:
    """Run each distinct input once, and return the coverage that the job's engine reports.

    `shared` is a temporary folder for all jobs of the command.
    """
    cover = tool_of(job)
    assert cover is not None, "coverage.py measures all other jobs"
    with tempfile.TemporaryDirectory(dir=shared) as name:
        scratch = pathlib.Path(name, "scratch")
        folder = pathlib.Path(name, "inputs")
        scratch.mkdir()
        folder.mkdir()
        paths = []
        for number, data in enumerate(dict.fromkeys(inputs)):
            paths.append(folder / str(number))
            paths[-1].write_bytes(data)

        def run(selected: Selected, task: Sequence[str]) -> Mapping[str, Any]:
            changed = dataclasses.replace(job, selected=selected)
            answer = single_task.run(changed, task, paths, scratch, LIMIT_S)
            if answer is None:
                raise MissingError(
                    f"{short_form(job.name)}: the inputs were not measured, because their process "
                    f"was killed or ran for {LIMIT_S:.0f} s; `fuzz corpus prune` shrinks the corpus"
                )
            return answer

        return cover(CoverageTask(job.selected, home, paths, scratch, shared, run))


def uncalled(files: Iterable[FileHits]) -> Iterator[Uncalled]:
    """Yield the functions that were never called, with the lines that they have missed."""
    for file in files:
        ends = [*(it.line for it in file.functions), max(file.lines, default=0) + 1][1:]
        for (line, name, calls), end in zip(file.functions, ends, strict=True):
            # The code after a closure or a nested function belongs to the function around it.
            size = 0
            for at in () if calls else filter(file.lines.__contains__, range(line, end)):
                if file.lines[at]:
                    break
                size += 1
            if size:
                yield Uncalled(name, short_path(file.path), file.path, line, size, size)
