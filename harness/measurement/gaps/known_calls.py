"""Runs a package's ordinary tests, examples and corpus, and notes which code each reaches."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.processes import survey
from fuzzfarm.harness.engines.programs.recordings import of_ordinary_tests
from fuzzfarm.harness.jobs import recordings, single_task
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.measurement import line_coverage
from fuzzfarm.harness.measurement.blockers.missed import InputReach
from fuzzfarm.harness.measurement.blockers.results import Origin
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.analysis import suite_log
from fuzzfarm.harness.workers.protocol.spec import NO_DEADLINE
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pyfunction import package_names
from fuzzfarm.targets.frontends.pyfunction.programs import source
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, Property, dumps, loads
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.frontends.pyfunction.suggesting.packages import Source
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.support.temporary_folders import temporary_folder

LIMIT_S: Final = deadlines.scaled(300.0)
"""The time limit for the replay, in wall-clock seconds."""
MAX_PROGRAM: Final = 2000
"""The number of characters beyond which the name of a test is more useful than its call."""
_ORIGINS: Final = {
    stored.TESTS: Origin.RECORDED_CALL,
    stored.EXAMPLES: Origin.EXAMPLE,
    survey.CORPUS: Origin.PACKAGE_RUN,
}


@dataclasses.dataclass(frozen=True, slots=True)
class KnownCalls:
    """The uses of a package apart from its Hypothesis tests."""

    recording: stored.Recording
    reaches: Sequence[InputReach]
    """The inputs that reach new code, with the most instructive first."""
    laws: Sequence[Property]
    notes: Sequence[str]


@progress.phase("replaying the calls of the ordinary tests")
def observe(
    package: Source, home: Home, *, with_laws: bool = False, deadline_s: float = NO_DEADLINE
) -> KnownCalls:
    """Run the known calls of a package in isolation. Raise FarmError if it cannot be loaded."""
    job = dataclasses.replace(_package_job(package, home), deadline_s=deadline_s)
    with temporary_folder("fuzzfarm-calls-") as scratch:
        test_log = scratch / "tests"
        call_log = scratch / "calls"
        file = scratch / "recording"
        test_log.touch()
        call_log.touch()
        recording = of_ordinary_tests(recordings.request_of(job), test_log)
        # The test itself is a better example for a reader than a call with a made-up callback.
        for recorded in (recording.calls, recording.spare):
            recorded[:] = [call for call in recorded if call.is_exact]
        calls = [*recording.calls, *recording.spare, *_corpus(job, home)]
        calls.sort(key=lambda call: (call.origin == survey.CORPUS, len(call.line())))
        effects = [stored.line(effect=name) for name in recording.effects]
        file.write_bytes(b"".join([*effects, *(call.line() for call in calls)]))
        task = [survey.__name__, str(call_log)]
        if with_laws:
            task.append(survey.PROPERTIES)
        job = dataclasses.replace(job, recording=str(file))
        answer = single_task.run(job, task, (), scratch, LIMIT_S)
        reaches = sorted(_reaches(calls, call_log, test_log), key=_rank)
    notes = list(recording.problems)
    laws = []
    if answer is None:
        notes.append("a recorded or stored call killed its process, so the later ones did not run")
    else:
        laws = [Property(*fields) for fields in answer[survey.PROPERTIES]]
        if answer["late"]:
            notes.append(f"{answer['late']:,} of {len(calls):,} calls were too slow to replay")
    return KnownCalls(recording, reaches, laws, [published(note) for note in notes])


def text_of(program: Program) -> str:
    """Return a program as Python code without secrets. Its imports are the first line."""
    return published("\n".join(source.lines_of(dumps(program))))


def _package_job(package: Source, home: Home) -> Job:
    selections = package_names.of_source(package, {})
    if not selections:
        raise FarmError(f"{package.module} cannot be imported from this folder: install it")
    jobs, _ = make_jobs(selections[:1], discover(), home, (), 1)
    return jobs[0]


def _corpus(job: Job, home: Home) -> Iterator[stored.Call]:
    for path in line_coverage.inputs_of(job, home):
        with contextlib.suppress(FileNotFoundError):  # a run has replaced it with a smaller one
            program = loads(path.read_bytes())
            if program is not None and program.steps:
                yield stored.Call(Program(program.steps), "", survey.CORPUS)


def _reaches(
    calls: Sequence[stored.Call], call_log: pathlib.Path, test_log: pathlib.Path
) -> Iterator[InputReach]:
    for index, arcs in suite_log.arcs_by_test(call_log).items():
        call = calls[int(index)]
        if text := text_of(call.program):
            yield InputReach(_ORIGINS[call.origin], text, arcs)
    for test, arcs in suite_log.arcs_by_test(test_log).items():
        yield InputReach(Origin.TEST, published(test), arcs)


def _rank(reach: InputReach) -> tuple[bool, int]:
    return len(reach.input) > MAX_PROGRAM, list(Origin).index(reach.origin)
