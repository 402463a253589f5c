"""Starts the process that examines a subject, and compares its answer with what was known."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.harness.crashes import stored_contracts
from fuzzfarm.harness.events.events import ContractChecked
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs import input_files, single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.exit_status import InternalError
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer, SurveyRequest
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.features import FeatureResult, Holding
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash

_PROGRAM: Final = "fuzzfarm.harness.workers.analysis.survey"
GRACE_S: Final = deadlines.scaled(60.0)
"""The time for the import and for the cases that a survey runs whatever its budget is."""
MOST_INPUTS: Final = 1000
"""The number of inputs that a survey takes from one folder of seeds or from one corpus."""


def by_subject(jobs: Iterable[Job]) -> list[list[Job]]:
    """Return the jobs of each subject that has a contract, without further lanes."""
    found: dict[tuple[str, str], list[Job]] = {}
    for job in jobs:
        if job.has_contract and job.lane == 1:
            found.setdefault((job.selected.found.name, job.selected.subject_name), []).append(job)
    return list(found.values())


def pool_of(jobs: Sequence[Job], home: Home) -> list[str]:
    """Return the seeds and the corpus of a subject's jobs, in hexadecimal."""
    pool: dict[str, None] = {}
    of_bytes = [job for job in jobs if job.inputs.mutate is not None]
    for first in of_bytes[:1]:
        corpora = (home.corpus(job.selected.found.name, job.corpus) for job in of_bytes)
        for folder in (first.seeds, *corpora):
            files = [*input_files.files_in([folder])] if folder.is_dir() else []
            for item in map(input_files.read, files[:MOST_INPUTS]):
                if len(item.data) <= first.selected.check.max_size_bytes:
                    pool[item.data.hex()] = None
    return [*pool]


def completed(request: SurveyRequest, jobs: Sequence[Job], home: Home) -> SurveyRequest:
    """Return a request with the inputs and the open crashes of a subject's jobs."""
    crashes = stored_contracts.open_crashes(jobs[0].selected, home)
    keys = [key_of(crash.example.failure) for crash in crashes]
    return request._replace(pool=pool_of(jobs, home), open_crashes=keys)


def key_of(failure: Failure) -> str:
    """Return the key of a violation, or the name of an exception's class."""
    if failure.server:  # a trial sees only the class of a program's crash
        return ProgramCrash.__name__
    _, _, error_class = failure.type.rpartition(".")
    return failure.about or error_class


def ask(job: Job, request: SurveyRequest, limit_s: float | None = None) -> SurveyAnswer | None:
    """Return the answer so far, or None if the subject cannot be loaded, which its jobs report.

    The process is ended after `limit_s`. Raise InternalError for a bug in fuzzfarm.
    """
    if limit_s is None:
        limit_s = request.seconds + GRACE_S
    with temporary_folder("fuzzfarm-survey-") as scratch:
        file = scratch / "request.json"
        file.write_text(json.dumps(request), "utf-8")
        try:
            single_task.run(job, [_PROGRAM], [file], scratch, limit_s)
            record = answers.read(scratch)
        except FarmError:
            return None
    if record is None:
        return None
    answer = SurveyAnswer(**record)
    if answer.internal_error:
        raise InternalError(answer.internal_error)
    return answer


def event_for(job: Job, answer: SurveyAnswer, earlier: Sequence[FeatureResult]) -> ContractChecked:
    """Return the event for a survey, given the earlier results of the subject's features."""
    now = Contract.from_record(answer.contract)
    known = job.contract
    verdicts = {result["declaration"]: result["verdict"] for result in earlier}
    changed = []
    for result in answer.features:
        before = verdicts.get(result["declaration"])
        # That a feature is undecided is worth a line only when it is first tried.
        if before is None or result["verdict"] not in (before, Holding.UNDECIDED):
            changed.append(result["declaration"])
    return ContractChecked(
        subject=f"{job.selected.found.name}@{job.selected.subject_name}",
        shape=now.shape,
        former_shape=known.shape,
        provides=tuple(sorted(now.provides - now.lost)),
        gained=tuple(sorted(now.provides - known.provides)),
        lost=tuple(sorted(now.lost)),
        features=tuple(answer.features),
        changed=tuple(changed),
    )
