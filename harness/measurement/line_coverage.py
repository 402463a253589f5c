"""Measures with coverage.py which lines and branches of a subject the corpus covers.

Fuzzing is guided by libFuzzer's coverage. The coverage measured here is meant for reports, and for
fair comparisons between fuzzers.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import pathlib
import re
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.jobs import single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.measurement.blockers.source import FileCoverage
from fuzzfarm.harness.runs.confirmation.rechecks import names_of
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers import failing_inputs
from fuzzfarm.harness.workers.analysis import arc_log, line_tracer
from fuzzfarm.harness.workers.timing.time_limit import HANG_S
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.temporary_folders import temporary_folder

if TYPE_CHECKING:
    from coverage import Coverage, CoverageData

_TRACER = "fuzzfarm.harness.workers.analysis.line_tracer"
LIMIT_S = deadlines.scaled(1800.0)
"""The time limit for one batch of inputs, in wall-clock seconds."""
BATCH = 500
"""The number of inputs for each process."""
MAX_FATAL = 20
"""The number of inputs that may kill their process before further such batches are given up."""
MAX_FAILING = 1000
"""The number of failing inputs that are taken from the folders of the latest runs."""
_VARIANT = re.compile(r"(\?|==|#\d+$).*", re.DOTALL)
"""The options, the version and the worker's number in the name of a job."""


@dataclasses.dataclass(frozen=True, slots=True)
class CoverageCounts:
    """The covered and total numbers of lines and branches, for one file or for all files."""

    name: str
    lines: int
    all_lines: int
    branches: int
    all_branches: int


@dataclasses.dataclass(frozen=True, slots=True)
class CoverageReport:
    """The combined coverage: one entry of `files` and `details` for each file, and the total."""

    files: tuple[CoverageCounts, ...] = ()
    total: CoverageCounts = CoverageCounts("total", 0, 0, 0, 0)
    details: tuple[FileCoverage, ...] = ()


class TracedInputs(NamedTuple):
    """The inputs that ran, the batches that were lost, and the inputs that came too late."""

    done: int
    lost: int
    late: int
    failing: int
    """The number of inputs in `done` that have failed."""


def inputs_of(job: Job, home: Home) -> list[pathlib.Path]:
    """Return the paths of the job's seeds, of its stored corpus, and of its fixed examples."""
    kept = home.corpus(job.selected.found.name, job.corpus)
    return [
        path
        for folder in (job.seeds, *job.saved_seeds, kept, *job.examples)
        if folder.is_dir()
        for path in sorted(folder.iterdir())
        if path.is_file() and not path.name.startswith(".")
    ]


def crashes_of(job: Job, crashes: Sequence[Crash]) -> list[Crash]:
    """Return the crashes that were found on the job's subject."""
    return [
        crash
        for crash in crashes
        if _has_inputs_for(job, crash.example.selection)
        # A process with a sanitizer cannot limit its own memory.
        if not (crash.kind == "memory" and job.extensions)
    ]


def _has_inputs_for(job: Job, other: str) -> bool:
    """Return whether the name of a job is that of `job`, in any version and with any options.

    A suite accepts all suites, because it recognizes the test cases of its own tests.
    """
    if job.engine.capabilities.tests_project:
        return other.partition(":")[0] == job.selected.found.name
    return _VARIANT.sub("", other) in {_VARIANT.sub("", name) for name in names_of(job)}


def _failing_in_runs(job: Job, home: Home) -> Iterator[pathlib.Path]:
    """Yield the failing inputs that the job's workers have saved, from the latest run backwards."""
    for spec in sorted(home.runs.glob("*/jobs/*/*/spec.json"), reverse=True):
        if paths := sorted(spec.parent.glob(failing_inputs.PATTERN)):
            with contextlib.suppress(OSError, ValueError, LookupError, TypeError):  # it is damaged
                yield from (
                    paths if _has_inputs_for(job, json.loads(spec.read_bytes())["job"]) else ()
                )


def trace_crashes(
    job: Job, home: Home, crashes: Sequence[Crash], folder: pathlib.Path
) -> TracedInputs:
    """Run the inputs that have failed, like `trace`. The corpus lacks them, and so their paths."""
    paths = write_failing(job, home, crashes, folder)
    batches = [(batch, limit_s) for limit_s in paths for batch in _batches(paths[limit_s])]
    return _trace_batches(job, batches, folder)


def write_failing(
    job: Job, home: Home, crashes: Sequence[Crash], folder: pathlib.Path
) -> collections.defaultdict[float, list[pathlib.Path]]:
    """Write the inputs that have failed. Return them by time limit, which is `HANG_S` or 0."""
    folder.mkdir(parents=True, exist_ok=True)
    limits_s: dict[bytes, float] = {}
    for path in _failing_in_runs(job, home):
        if len(limits_s) >= MAX_FAILING:
            break
        with contextlib.suppress(OSError):  # `fuzz clean` may be removing the run
            limits_s[path.read_bytes()] = HANG_S
    limits_s |= {data: HANG_S for _, data in regressions.of(job.selected)}
    for crash in crashes:
        for data in (crash.data, *(sample.data for sample in crash.samples)):
            limits_s[data] = HANG_S if crash.kind == "hang" else 0.0
    paths = collections.defaultdict[float, list[pathlib.Path]](list)
    for number, (data, limit_s) in enumerate(limits_s.items()):
        paths[limit_s].append(folder / f"failing-{number}")
        paths[limit_s][-1].write_bytes(data)
    return paths


def trace(
    job: Job, inputs: Sequence[pathlib.Path], folder: pathlib.Path, *, always_loads: bool = False
) -> TracedInputs:
    """Run `inputs` under coverage.py, and write its data files to `folder`.

    Raise FarmError or MissingError if the job cannot run at all. With `always_loads`, the subject's
    files are recorded even if there is no input.
    """
    folder.mkdir(parents=True, exist_ok=True)
    batches = _batches(inputs)
    if always_loads and not inputs:
        batches.append(())
    return _trace_batches(job, [(batch, 0.0) for batch in batches], folder)


def _batches(inputs: Sequence[pathlib.Path]) -> list[Sequence[pathlib.Path]]:
    return [inputs[start : start + BATCH] for start in range(0, len(inputs), BATCH)]


def _trace_batches(
    job: Job, batches: Sequence[tuple[Sequence[pathlib.Path], float]], folder: pathlib.Path
) -> TracedInputs:
    """Trace batches, each with the time limit of its inputs, until the job's deadline.

    If an input kills its process, repeat the batch and that input separately.
    """
    done = lost = late = fatal = failing = 0
    waiting = collections.deque(batches)
    while waiting:
        batch, limit_s = waiting.popleft()
        ran, position = _run_batch(job, batch, folder, limit_s)
        if ran is not None:
            done += ran["inputs"]
            failing += ran["failing"]
        elif position is None or not batch or fatal >= MAX_FATAL:
            lost += 1
        else:
            _run_batch(job, [batch[position]], folder, limit_s, is_fatal=True)
            done += 1
            fatal += 1
            waiting += (
                (part, limit_s) for part in (batch[:position], batch[position + 1 :]) if part
            )
        if time.monotonic() >= job.deadline_s:
            late = 0 if ran is None else len(batch) - ran["inputs"]
            break
    return TracedInputs(done, lost, late + sum(len(batch) for batch, _ in waiting), failing + fatal)


def _run_batch(
    job: Job,
    batch: Sequence[pathlib.Path],
    folder: pathlib.Path,
    limit_s: float,
    *,
    is_fatal: bool = False,
) -> tuple[Mapping[str, Any] | None, int | None]:
    """Return the tracer's counts of inputs, or else the index of one that killed the process."""
    import coverage

    with tempfile.TemporaryDirectory(prefix="trace-", dir=folder) as name:
        scratch = pathlib.Path(name).absolute()
        data_file = scratch.with_name(f"coverage.{scratch.name}")
        log = scratch / "arcs"
        task = [_TRACER, str(data_file), str(limit_s), *([str(log)] if is_fatal else [])]
        position_file = scratch / line_tracer.POSITION
        try:
            ran = single_task.run(job, task, batch, scratch, LIMIT_S)
        except RuntimeError:  # an input may also kill its process in a way that looks like our bug
            if not position_file.exists():
                raise
            ran = None
        for path in (log, pathlib.Path(f"{data_file}{line_tracer.SERVER_ARCS}")):
            if path.exists():
                data = coverage.CoverageData(f"{data_file}.{'fatal' if path == log else 'server'}")
                data.set_context(line_tracer.INPUTS)
                data.add_arcs(arc_log.read(path))
                path.unlink()
        if ran is not None:
            return ran, None
        position = position_file.read_bytes() if position_file.exists() else b""
        return None, int(position) if position else None


def report(
    folders: Sequence[pathlib.Path], html: pathlib.Path | None, lcov: pathlib.Path | None
) -> CoverageReport:
    """Combine the coverage data in `folders`, and write it as HTML and as LCOV if paths are given.

    The paths in the LCOV file are relative for the files below the working directory.
    """
    import coverage

    data = [str(path) for folder in folders for path in sorted(folder.glob("coverage.*"))]
    if not data:
        return CoverageReport()
    with temporary_folder("fuzzfarm-coverage-") as scratch:
        with contextlib.chdir(scratch):  # the names of files must be absolute
            tracer = _reporter(scratch / "all")
            tracer.combine(data, keep=True)
            try:
                tracer.json_report(outfile="all.json", ignore_errors=True)
            except coverage.exceptions.NoDataError:
                return CoverageReport()
            if html is not None:
                tracer.html_report(directory=str(html), ignore_errors=True)
        record = json.loads((scratch / "all.json").read_text(encoding="utf-8"))
        items = sorted(record["files"].items())
        details = tuple(_details(name, item, tracer.get_data()) for name, item in items)
        if lcov is not None:
            relative = _reporter(scratch / "all")
            relative.load()
            relative.lcov_report(outfile=str(scratch / "lcov"), ignore_errors=True)
            records = (scratch / "lcov").read_text(encoding="utf-8").split("\n")
            lcov.write_text("\n".join(_for_any_lcov(records)), encoding="utf-8")
    files = tuple(_part(name, item["summary"]) for name, item in items)
    return CoverageReport(files, _part("total", record["totals"]), details)


def _for_any_lcov(records: Sequence[str]) -> Iterator[str]:
    """Yield the records in the form that lcov 1 reads as well as lcov 2.

    Version 1 takes the last line of a function for its name, and ignores branches that have names.

    >>> [*_for_any_lcov(["FN:3,9,f", "BRDA:4,0,jump to line 5,1", "BRDA:4,0,exit,0"])]
    ['FN:3,f', 'BRDA:4,0,0,1', 'BRDA:4,0,1,0']
    """
    line = ""
    number = 0
    for record in records:
        if branch := re.fullmatch(r"(BRDA:\d+),.*,(\d+|-)", record):
            line, number = branch[1], number + 1 if branch[1] == line else 0
            yield f"{line},0,{number},{branch[2]}"
        else:
            line = ""
            yield re.sub(r"^(FN:\d+),\d+,", r"\1,", record)


def _reporter(data_file: pathlib.Path) -> Coverage:
    import coverage

    return coverage.Coverage(str(data_file), branch=True, config_file=False, messages=False)


def _details(name: str, item: dict[str, Any], data: CoverageData) -> FileCoverage:
    data.set_query_contexts(None)
    entered = frozenset(-start for start, _ in data.arcs(name) or () if start < 0)
    data.set_query_context(line_tracer.INPUTS)
    return FileCoverage(
        path=name,
        executed=frozenset(item["executed_lines"]),
        missing=frozenset(item["missing_lines"]),
        excluded=frozenset(item["excluded_lines"]),
        missing_branches=frozenset(map(tuple, item.get("missing_branches", ()))),
        executed_branches=frozenset(map(tuple, item.get("executed_branches", ()))),
        entered=entered,
        by_inputs=frozenset(data.lines(name) or ()),
    )


def _part(name: str, summary: dict[str, int]) -> CoverageCounts:
    return CoverageCounts(
        name,
        summary["covered_lines"],
        summary["num_statements"],
        summary["covered_branches"],
        summary["num_branches"],
    )
