"""Runs a Hypothesis suite in a child process, and returns what it did with its library."""

from __future__ import annotations

import collections
import dataclasses
import functools
import pathlib
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.jobs import single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.measurement.blockers import suite_library
from fuzzfarm.harness.measurement.blockers.results import SuiteTest, Weakness
from fuzzfarm.harness.workers.analysis import line_tracer, suite_log
from fuzzfarm.harness.workers.analysis.suite_log import Entries, SuiteEvent
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.secrets.publishing import published

_TRACER: Final = "fuzzfarm.harness.engines.choices.measuring.suite_coverage"
MAX_PROCESSES: Final = 40
LIMIT_S: Final = deadlines.scaled(1800.0)
"""The time limit for one process, in wall-clock seconds."""

Parameter = tuple[str, int, str]
"""The path and the first line of a function, and the name of a parameter."""


@dataclasses.dataclass(frozen=True, slots=True)
class SuiteTrace:
    """The observations of one suite, apart from its arcs."""

    files: Mapping[str, str]
    """The package of each file of the library."""
    third_party: Mapping[str, int]
    """The number of tests that reach each package, if the library is not the project's own."""
    reached: frozenset[str]
    """The packages whose code a test case has called."""
    tests: tuple[SuiteTest, ...]
    optional: frozenset[Parameter]
    """The optional parameters of the functions that were called."""
    varied: frozenset[Parameter]
    """Those that had another value than their default."""
    inputs: frozenset[pathlib.Path]
    """The stored inputs that ran."""
    failing: frozenset[pathlib.Path]
    """Those among them that did not pass."""
    notes: tuple[str, ...]
    late: int = 0
    """The number of tests that the deadline has cut short or left out."""


def trace(
    job: Job, inputs: Sequence[pathlib.Path], hangs: Sequence[pathlib.Path], folder: pathlib.Path
) -> SuiteTrace:
    """Run the suite, and write the library's arcs to `folder` as a data file of coverage.py.

    `hangs` are further inputs, which get little time. Raise FarmError if the suite cannot run.
    """
    paths = [*inputs, *hangs]
    entries = _run(job, paths, len(inputs), folder.absolute())
    real = functools.cache(lambda file: str(pathlib.Path(file).resolve()))
    for kind in (SuiteEvent.LOADING_ARC, SuiteEvent.ARC, SuiteEvent.OPTIONAL, SuiteEvent.VARIED):
        entries[kind] = [(real(file), *values) for file, *values in entries[kind]]
    entries[SuiteEvent.REACHED] = [(test, real(file)) for test, file in entries[SuiteEvent.REACHED]]
    files, third_party, notes = _library(entries)
    _write_arcs(entries, files, folder / "coverage.suite")
    finished = dict[str, str](entries[SuiteEvent.FINISHED])
    for (test,), count in collections.Counter(entries[SuiteEvent.STARTED]).items():
        if count > 1 or test not in finished:
            notes.append(f"{test} killed its process, so some of its test cases did not run")
    for (test,) in dict.fromkeys(entries[SuiteEvent.HUNG]):
        notes.append(f"{test} hung, which ended its sample of generated test cases")
    inputs_that_ran = frozenset(paths[index] for _, index in entries[SuiteEvent.INPUT])
    return SuiteTrace(
        files=files,
        third_party=third_party,
        reached=frozenset(files[file] for _, file in entries[SuiteEvent.REACHED] if file in files),
        tests=tuple(_tests(entries, files)),
        optional=frozenset(entries[SuiteEvent.OPTIONAL]),
        varied=frozenset(entries[SuiteEvent.VARIED]),
        inputs=inputs_that_ran,
        failing=inputs_that_ran - {paths[index] for _, index in entries[SuiteEvent.PASSED]},
        notes=tuple(notes),
        late=len(set(entries[SuiteEvent.LATE])),
    )


def _run(job: Job, paths: Sequence[pathlib.Path], first_hang: int, folder: pathlib.Path) -> Entries:
    """Start processes until one gets to the end of the suite, and return their log."""
    log = folder / "suite-log"
    started = 0
    log.touch()
    for _ in range(MAX_PROCESSES):
        scratch = pathlib.Path(tempfile.mkdtemp(prefix="trace-", dir=folder))
        task = [_TRACER, str(log), str(first_hang)]
        try:
            answer = single_task.run(job, task, paths, scratch, LIMIT_S)
        except RuntimeError:  # a test may also kill its process in a way that looks like our bug
            if len(suite_log.read(log)[SuiteEvent.STARTED]) == started:
                raise
            answer = None
        entries = suite_log.read(log)
        if answer is not None or len(entries[SuiteEvent.STARTED]) == started:
            break
        started = len(entries[SuiteEvent.STARTED])
    if not entries[SuiteEvent.PROJECT]:
        raise MissingError(f"{job.name}: collecting the tests killed the process; try pytest alone")
    return entries


def _library(entries: Entries) -> tuple[dict[str, str], dict[str, int], list[str]]:
    """Return the fields `files`, `third_party` and `notes` of the trace."""
    root, is_third_party = entries[SuiteEvent.PROJECT][0]
    packages = [
        Package(name, pathlib.Path(location).resolve())
        for name, location in dict.fromkeys(entries[SuiteEvent.PACKAGE])
    ]
    arcs = (*entries[SuiteEvent.LOADING_ARC], *entries[SuiteEvent.ARC])
    ran = set(map(pathlib.Path, {file for file, _, _ in arcs}))
    if not is_third_party:
        own = suite_library.project_files(pathlib.Path(root).resolve(), packages, ran)
        return {str(file): name for file, name in own.items()}, {}, []
    files = {str(file): name for file, name in suite_library.files_of(packages, ran).items()}
    tests: dict[str, set[str]] = {package.name: set() for package in packages}
    for test, file in entries[SuiteEvent.REACHED]:
        if file in files:
            tests[files[file]].add(test)
    left_out = suite_library.helpers(packages, tests)
    notes = [f"{name} is not measured, because {reason}" for name, reason in left_out.items()]
    files = {file: name for file, name in files.items() if name not in left_out}
    return files, {name: len(tests[name]) for name in files.values()}, notes


def _write_arcs(entries: Entries, files: Mapping[str, str], path: pathlib.Path) -> None:
    from coverage import CoverageData

    if not files:
        return
    data = CoverageData(str(path))
    for kind, context in ((SuiteEvent.LOADING_ARC, ""), (SuiteEvent.ARC, line_tracer.INPUTS)):
        arcs: dict[str, set[tuple[int, int]]] = {file: set() for file in files}
        for file, start, end in entries[kind]:
            if file in arcs:
                arcs[file].add((start, end))
        data.set_context(context)
        data.add_arcs(arcs)
    data.touch_files(files)  # the modules that no test has imported
    data.write()


def _tests(entries: Entries, files: Mapping[str, str]) -> Iterator[SuiteTest]:
    reasons = dict[str, str](entries[SuiteEvent.FINISHED])
    outcomes = collections.Counter(entries[SuiteEvent.GENERATED])
    stored = collections.Counter(test for test, _ in entries[SuiteEvent.INPUT])
    reaching = {test for test, file in entries[SuiteEvent.REACHED] if file in files}
    for (test,) in dict.fromkeys(entries[SuiteEvent.COLLECTED]):
        discarded = outcomes[test, True]
        generated = discarded + outcomes[test, False]
        weakness = weakness_of(generated, discarded, reaches_library=test in reaching)
        if (test,) in entries[SuiteEvent.LATE]:  # a part of a sample proves nothing
            weakness = Weakness.NONE
        yield SuiteTest(
            name=published(test),
            stored=stored[test],
            generated=generated,
            discarded=discarded,
            reaches_library=test in reaching,
            weakness=weakness,
            reason=published(reasons.get(test, "")),
        )


def weakness_of(generated: int, discarded: int, *, reaches_library: bool) -> Weakness:
    """Judge a test by its sample of generated test cases."""
    if not reaches_library and not generated:
        return Weakness.NOT_RUN
    if not reaches_library and discarded < generated:
        return Weakness.NO_LIBRARY
    # The share has to exceed one half by two standard errors, which is 60 of 100 test cases.
    if 2 * discarded - generated > 2 * generated**0.5 or 0 < generated == discarded:
        return Weakness.DISCARDS
    return Weakness.NONE
