"""Runs the child process that measures the spectra of one subject's crashes, and stores them."""

from __future__ import annotations

import itertools
import pathlib
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.crashes.crash import Crash, exact_fingerprint
from fuzzfarm.harness.engines.python_program import python_program
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.analysis.spectra import CORPUS_PORTION, CORPUS_PORTIONS, LARGEST_BYTES
from fuzzfarm.harness.workers.protocol import spectra
from fuzzfarm.targets.toolkit import input_sequences

ANSWER_S: Final = 0.5
"""The wall-clock seconds before its deadline at which the child stops and writes its answer."""
_PROGRAM: Final = python_program("fuzzfarm.harness.workers.analysis.spectra")


class CrashToMeasure(NamedTuple):
    """A crash and the job on which its input fails."""

    crash: Crash
    job: Job


class CollectionEnd(NamedTuple):
    """The ID of the crash during which a child died, and the cause. Both may be empty."""

    deadly: str = ""
    problem: str = ""


def is_traceable(crash: Crash) -> bool:
    """Return whether a crash's input is quick and reliable, and leaves its process alive."""
    example = crash.example
    is_reliable = 0 < example.failed == example.tries and crash.state != "fixed"
    is_plain = len(input_sequences.split(crash.data)) == 1 and len(crash.data) <= LARGEST_BYTES
    is_returned = crash.kind in ("exception", "oracle")
    return is_returned and is_reliable and is_plain and not example.has_secret


def has_lines(job: Job) -> bool:
    """Return whether a job runs Python code of its subject in its own process."""
    engine = job.usual_engine
    can = engine.capabilities
    names_code = bool(job.selected.subject.instrument) or can.tests_project
    return engine.is_python and names_code and not (can.is_finite or can.repeats_trials)


def batches(home: Home, cases: Iterable[CrashToMeasure]) -> list[list[CrashToMeasure]]:
    """Return the traceable cases of each subject that has a crash without a complete spectrum.

    A batch has the subject's other crashes too, after those, so that all spectra come from the
    same passing inputs.
    """
    subjects: dict[object, list[CrashToMeasure]] = {}
    for case in cases:
        if (
            is_traceable(case.crash)
            and has_lines(case.job)
            and not case.crash.example.failure.suspects
        ):
            subjects.setdefault(_process_of(case.job), []).append(case)
    found = []
    for batch in subjects.values():
        done = {case.crash.id for case in batch if is_done(home, case)}
        if len(done) < len(batch):
            found.append(sorted(batch, key=lambda it: (it.crash.id in done, len(it.crash.data))))
    return sorted(found, key=len, reverse=True)


def _process_of(job: Job) -> object:
    """Return a key that is equal for the jobs whose checks one process can run, in any engine."""
    item = job.selected
    environment = job.environment
    subject = item.found.module, item.subject_name, environment.python, environment.builds
    return subject, item.check.permissions, tuple(job.variables.values())


def is_done(home: Home, case: CrashToMeasure) -> bool:
    """Return whether a crash has a complete spectrum of the job's code."""
    trace = traces.load(home, case.crash)
    job = case.job
    if trace is None or not trace.spectrum.is_complete:
        return False
    return (trace.version, trace.source) == (job.subject_version, job.source)


class SpectrumProcess:
    """A sandboxed child process that measures one batch, and that ends after `seconds`."""

    def __init__(
        self, home: Home, batch: Sequence[CrashToMeasure], folder: pathlib.Path, seconds: float
    ) -> None:
        self._home = home
        self._batch = batch
        self._folder = folder
        self._began_s = time.monotonic()
        self._until_s = self._began_s + seconds
        folder.mkdir(parents=True)
        failing = []
        for crash, job in batch:
            path = folder / crash.id
            path.write_bytes(crash.data)
            check = job.selected.check_name
            fingerprint = exact_fingerprint(crash)
            failing.append(
                spectra.CrashToExamine(
                    crash.id, check, str(path), fingerprint.removesuffix(crash.split)
                )
            )
        jobs = {job.selected.check_name: job for _, job in batch}
        loaders = {check: job.spec(folder).loader for check, job in jobs.items()}
        request = spectra.SpectraRequest(
            failing, _sample(home, jobs), loaders, self._until_s - ANSWER_S
        )
        spectra.write_request(folder, request)
        self.job = batch[0].job
        self._worker = Worker(_PROGRAM(self.job.setting), self.job.spec(folder))

    @property
    def elapsed_s(self) -> float:
        """The wall-clock seconds for which the child has worked. It stops at its deadline."""
        return min(time.monotonic(), self._until_s) - self._began_s

    def is_over(self) -> bool:
        """Return whether the child has ended or its time is up, without blocking."""
        return self._worker.ended() is not None or time.monotonic() >= self._until_s

    def finish(self) -> CollectionEnd:
        """End the child, and store the spectra that it has measured."""
        code = self._worker.ended()
        self._worker.close()
        found = spectra.read_answer(self._folder)
        ending = CollectionEnd()
        if code:
            log = _text(self._folder / "log.txt").strip().rpartition("\n")[2]
            ending = CollectionEnd(_text(self._folder / spectra.CURRENT), log or cause_of(code))
            found[ending.deadly] = spectra.Spectrum()  # it is not tried again on this code
        for case in self._batch:
            spectrum = found.get(case.crash.id)
            job = case.job
            if spectrum is not None and (spectrum.is_complete or not is_done(self._home, case)):
                trace = traces.StoredSpectrum(spectrum, job.subject_version, job.source)
                traces.save(self._home, case.crash, trace)
        return ending


def _text(path: pathlib.Path) -> str:
    return path.read_text("utf-8", "replace") if path.is_file() else ""


def _sample(home: Home, jobs: Mapping[str, Job]) -> list[tuple[str, str]]:
    """Return seeds and corpus inputs of each check in turn, in the order of their hashed names."""
    listed = [
        [(check, str(path)) for path in sorted(folder.glob("[!.]*"))]
        for check, job in jobs.items()
        for folder in (*job.seed_folders, home.corpus(job.selected.found.name, job.corpus))
    ]
    mixed = filter(None, itertools.chain.from_iterable(itertools.zip_longest(*listed)))
    return list(itertools.islice(mixed, CORPUS_PORTIONS * CORPUS_PORTION))
