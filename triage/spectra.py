"""Completes the evidence for groups that needs executions, for crashes that are stored."""

from __future__ import annotations

import dataclasses
import pathlib
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs import spectrum_collection
from fuzzfarm.harness.runs.spectrum_collection import CrashToMeasure, SpectrumProcess
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

POLL_S: Final = 0.05


@dataclasses.dataclass(frozen=True, slots=True)
class Completed:
    """The number of crashes with a complete spectrum and without one, and the problems."""

    traced: int
    left: int
    problems: tuple[str, ...]
    is_late: bool
    """Whether the time ran out."""


def complete(home: Home, registry: Registry, crashes: Sequence[Crash], seconds: float) -> Completed:
    """Measure the spectra that these crashes lack. `seconds` excludes building environments."""
    cases, problems = _cases(home, registry, crashes)
    until_s = time.monotonic() + seconds
    with temporary_folder("spectra-", home.runs) as folder:
        for number, batch in enumerate(spectrum_collection.batches(home, cases)):
            if problem := _measure(home, batch, folder / str(number), until_s):
                problems.append(f"{batch[0].job.name} cannot be traced: {problem}")
    left = _left(home, cases)
    is_late = left > 0 and until_s - time.monotonic() <= spectrum_collection.ANSWER_S
    return Completed(len(cases) - left, left, tuple(problems), is_late)


def _measure(
    home: Home, batch: Sequence[CrashToMeasure], folder: pathlib.Path, until_s: float
) -> str:
    """Measure a batch, and return the reason if that is impossible.

    If a variant of an input kills the child, the next child goes on without that crash.
    """
    while (
        _left(home, batch) and (left_s := until_s - time.monotonic()) > spectrum_collection.ANSWER_S
    ):
        child = SpectrumProcess(home, batch, folder / str(len(batch)), left_s)
        try:
            while not child.is_over():
                time.sleep(POLL_S)
        finally:
            deadly, problem = child.finish()
        rest = [case for case in batch if case.crash.id != deadly]
        if len(rest) == len(batch):
            return problem
        batch = rest
    return ""


def _left(home: Home, cases: Sequence[CrashToMeasure]) -> int:
    return sum(not spectrum_collection.is_done(home, case) for case in cases)


def _cases(
    home: Home, registry: Registry, crashes: Sequence[Crash]
) -> tuple[list[CrashToMeasure], list[str]]:
    """Return the crashes that can be traced with their jobs, and why other jobs cannot run."""
    jobs: dict[tuple[str, tuple[str, ...]], Job | None] = {}
    cases, problems = [], []
    for crash in crashes:
        if crash.is_report or not spectrum_collection.is_traceable(crash):
            continue
        key = crash.example.selection, crash.example.requirements
        if key not in jobs:
            try:
                jobs[key] = replay_cases.job_of(
                    replay_cases.of_crash(crash, registry), registry, home
                )
            except FarmError as error:
                jobs[key] = None
                problems.append(str(error))
        if (job := jobs[key]) is not None and spectrum_collection.has_lines(job):
            cases.append(CrashToMeasure(crash, job))
    return cases, problems
