"""Tries suggested commands in the sandbox, within a time budget. Each module gets one process."""

from __future__ import annotations

import concurrent.futures
import contextlib
import pathlib
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.jobs import single_task, strays
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.trial_results import ENDED, LIMIT_S, Ending, TrialResult
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit.permissions import ISOLATE

BUDGET_S: Final = deadlines.scaled(16.0)
"""The time after which no further trial begins."""
_MOST_CORES: Final = 6
_WORKER: Final = "fuzzfarm.harness.workers.suggestion_batch"
_UNTRIED: Final = TrialResult(Ending.UNTRIED)


class Request(NamedTuple):
    """An argument of `fuzz run`, with its options by their names without dashes."""

    text: str
    options: Mapping[str, Sequence[str]] = {}


class Trials:
    """The trials of one command. They share the knowledge of which modules cannot be imported."""

    def __init__(self) -> None:
        self._registry = discover()
        self._deadline_s = 0.0
        self._unimportable: list[TrialResult] = []
        self._results: dict[str, TrialResult] = {}
        """The result of each job, by its name."""

    def run(
        self, requests: Sequence[Request], budget_s: float = BUDGET_S
    ) -> dict[str, TrialResult]:
        """Return the result for the text of each request. The first ones are tried first."""
        results: dict[str, TrialResult] = {}
        jobs: dict[str, list[Job]] = {}
        for request in requests:
            try:
                jobs[request.text] = self._jobs(request)
            except FarmError as error:
                results[request.text] = TrialResult(Ending.FAILS, str(error))
        self._run_all([job for group in jobs.values() for job in group], budget_s)
        for text, group in jobs.items():
            found = [self._results.get(job.name, _UNTRIED) for job in group]
            # A class has two jobs, and its command runs only if both do.
            found.sort(key=lambda result: result.ending is Ending.RUNS)
            results[text] = found[0] if found else TrialResult(Ending.COMPILED)
        return results

    def _jobs(self, request: Request) -> list[Job]:
        """Return the jobs to load for a request. Raise FarmError if a run would reject it."""
        texts = selections_of(request.text, {**request.options, ISOLATE: ["yes"]})
        items = select(texts, self._registry)
        if items and items[0].subject.of_target:
            del items[1:]  # all checks take the same samples
        environment = Environment(pathlib.Path(sys.executable), None)
        jobs = [Job(item, environment, is_unchosen=True) for item in items]
        jobs = [job for job in jobs if job.usual_engine.is_python and not job.selected.program]
        for job in jobs:
            if complaint := requirements.complaint(job.selected):
                raise FarmError(complaint)
            job.sandbox()  # the first call sets up what all sandboxes share, and is not thread-safe
        return jobs

    def _run_all(self, jobs: Sequence[Job], budget_s: float) -> None:
        batches: dict[str, list[Job]] = {}
        for job in {job.name: job for job in jobs}.values():
            batches.setdefault(_module_of(job) or job.name, []).append(job)
        if not batches:
            return
        self._deadline_s = time.monotonic() + budget_s
        tag = strays.tag()

        def count() -> tuple[int, int]:
            return sum(job.name in self._results for job in jobs), len(jobs)

        # A trial that sleeps must not leave a core idle.
        pool = concurrent.futures.ThreadPoolExecutor(min(len(host.cores()), _MOST_CORES) + 2)
        with progress.phase("trying the code", budget_s, "jobs", count), pool:
            try:
                list(pool.map(lambda batch: self._run_batch(batch, tag), batches.values()))
            except BaseException:  # an interruption must not wait for code that hangs
                self._deadline_s = 0.0
                host.kill_tagged(tag)
                raise

    def _run_batch(self, jobs: Sequence[Job], tag: int) -> None:
        module = f"{_module_of(jobs[0])}."
        while jobs := [job for job in jobs if job.name not in self._results]:
            failed = (it for it in self._unimportable if module.startswith(f"{it.module}."))
            if failure := next(failed, None):
                self._results |= {job.name: failure for job in jobs}
            elif time.monotonic() > self._deadline_s:
                return
            else:
                results = _answers(jobs, self._deadline_s, tag)
                self._unimportable += (result for result in results.values() if result.module)
                self._results |= results


def _module_of(job: Job) -> str:
    """Return the module of a function or a class, or "" for a package or a harness."""
    described = job.selected.subject.described
    settings = described.settings if described else {}
    return str(settings["module"]) if settings.get("qualname") else ""


def _answers(jobs: Sequence[Job], deadline_s: float, tag: int) -> dict[str, TrialResult]:
    """Run one process, and return the results of the first job and of those that it has reached."""
    results = {jobs[0].name: ENDED}
    with temporary_folder("fuzzfarm-suggest-") as scratch:
        folders = [scratch / str(number) for number in range(len(jobs))]
        for job, folder in zip(jobs, folders, strict=True):
            folder.mkdir()
            job.spec(folder).write(folder / "spec.json")
        others = [str(folder / "spec.json") for folder in folders[1:]]
        task = [_WORKER, str(deadline_s), *others]
        command, options = single_task.prepared(jobs[0], task, [], folders[0])
        limit_s = max(deadline_s - time.monotonic(), 0.0) + LIMIT_S
        with contextlib.suppress(subprocess.TimeoutExpired):
            python_children.run(command, limit_s, tag=tag, **options)
        for job, folder in zip(jobs, folders, strict=True):
            if answer := answers.read(folder):
                results[job.name] = TrialResult(**{**answer, "ending": Ending(answer["ending"])})
    return results
