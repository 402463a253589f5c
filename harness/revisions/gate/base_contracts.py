"""Learns the contract of each of the user's subjects on the base, before the gate's jobs start.

Both versions get the same valid inputs and the same trials of features.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.checkout import checkout_of
from fuzzfarm.harness.crashes import stored_contracts, subject_identity
from fuzzfarm.harness.events.events import Event
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.contracts import surveys
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer, SurveyRequest
from fuzzfarm.targets.support import deadlines, progress, user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit import contracts
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.features import Holding

CASES: Final = 50
"""The number of test cases for each feature that is not declared."""
LIMIT_S: Final = deadlines.scaled(60.0)
"""A safeguard for very slow code. Otherwise the cases are counted, so that a gate repeats."""


def applied(plan: Plan, change: Changes) -> Plan:
    """Return the plan with the base's contracts, and with the events about what has changed."""
    if not change.commit:
        return plan
    jobs = {job.name: job for job in plan.jobs}
    notes: list[Event] = []
    gaps: list[Item] = []
    for of_subject in surveys.by_subject(plan.jobs):
        if all(job.name in plan.options.resting for job in of_subject):
            continue
        with progress.phase("comparing the contracts with the base"):
            compared = _Comparison(of_subject, plan.home, change)
        for job in of_subject:
            jobs[job.name] = compared.applied(job)
        notes += compared.events()
        gaps += compared.gaps()
    return plan._replace(
        jobs=[*jobs.values()], notes=(*plan.notes, *notes), omitted=(*plan.omitted, *gaps)
    )


class _Comparison:
    """The surveys of one subject on the base and in the working tree."""

    def __init__(self, jobs: Sequence[Job], home: Home, change: Changes) -> None:
        request = surveys.completed(SurveyRequest(CASES, LIMIT_S, is_compared=True), jobs, home)
        self._job = job = jobs[0]
        self._base = _survey_of_base(job, change, request)
        self._now = None
        if self._base is None or self._base.is_broken:  # what earlier runs have stored then stays
            return
        failures = map(stored_contracts.at_stake, stored_contracts.of_failures(job.selected, home))
        # An open crash keeps its whole contract, or a base that has made it worse would fix it.
        unfixed = map(stored_contracts.of_crash, stored_contracts.open_crashes(job.selected, home))
        of_base = Contract.from_record(self._base.contract)
        learned = functools.reduce(Contract.before, (*failures, *unfixed), of_base)
        self._job = dataclasses.replace(job, learned=learned)
        self._now = surveys.ask(self._job, request)

    @functools.cached_property
    def _regressions(self) -> list[tuple[bytes, str, str]]:
        """Each valid input that only the base accepts, with its digest and its rejection."""
        if not (self._base and self._base.valid_inputs and self._now and self._now.valid_inputs):
            return []
        return [
            (bytes.fromhex(data), digest, cause)
            for data, rejections in self._now.valid_inputs.items()
            if self._base.valid_inputs.get(data) == {}
            for digest, cause in rejections.items()
        ]

    def applied(self, job: Job) -> Job:
        """Return a job with the contract, and with seeds that show each new rejection."""
        learned = self._job.learned
        if not self._regressions:
            return dataclasses.replace(job, learned=learned)
        if job.usual_engine.inputs.is_choices:  # a machine has to come across one by itself
            digests = frozenset(digest for _, digest, _ in self._regressions)
            return dataclasses.replace(job, learned=learned.before(Contract(accepted=digests)))
        smallest: dict[str, tuple[str, bytes]] = {}
        for data, digest, cause in sorted(self._regressions, key=lambda each: len(each[0])):
            smallest.setdefault(cause, (digest, data))
        seeds, folder = dict(smallest.values()), own_folder("fuzzfarm-valid-")
        for number, data in enumerate(seeds.values()):
            (folder / str(number)).write_bytes(data)
        learned = learned.before(Contract(accepted=frozenset(seeds)))
        return dataclasses.replace(job, learned=learned, more_seeds=(folder,))

    def events(self) -> list[Event]:
        """Return the event about the differences, if both versions have answered."""
        if self._base is None or self._now is None or self._now.is_broken:
            return []
        event = surveys.event_for(self._job, self._now, self._base.features)
        # With so few cases, chance decides between the other two verdicts.
        results = (*self._base.features, *event.features)
        refuted = {one["declaration"] for one in results if one["verdict"] == Holding.DIFFERS}
        return [event._replace(changed=tuple(line for line in event.changed if line in refuted))]

    def gaps(self) -> list[Item]:
        """Return the item for valid inputs that were not compared, unless a job shows the cause."""
        if self._base is None or self._base.is_broken:
            reason = "the base lacks the subject, or fails on its sample"
        elif self._now is None or self._now.is_broken:
            return []
        elif self._base.valid_inputs is None or self._now.valid_inputs is None:
            reason = "a valid input hangs or ends the process in one of the versions"
        else:
            return []
        subject = f"{self._job.selected.found.name}@{self._job.selected.subject_name}"
        return [not_tested(Owed.JOB, f"the comparison of {subject} with the base", reason)]


def _survey_of_base(job: Job, change: Changes, request: SurveyRequest) -> SurveyAnswer | None:
    """Examine the base's code as on first contact. It gets today's features and limits."""
    selected, described = job.selected, job.selected.subject.described
    assert described is not None, "the user's code is always described"
    try:
        checkout = checkout_of(change)
    except FarmError:
        return None
    name, options = user_code.split_options(subject_identity.name_on_base(selected, change) or "")
    module, _, qualname = name.partition(":")
    folders = (
        *(str(user_code.located(each)) for each in options.get("in", ())),
        *described.folders,
    )
    declared = Contract(lacks=job.contract.lacks, features=job.contract.features)
    settings = {
        **described.settings,
        "module": module,
        "qualname": qualname,
        "own": [*selected.subject.instrument, module.partition(".")[0]],
        contracts.SETTING: declared.to_record(),
    }
    elsewhere = (folder for folder in folders if checkout.counterpart(folder) is None)
    described = dataclasses.replace(
        described, settings=settings, folders=(*checkout.import_path(folders), *elsewhere)
    )
    subject = dataclasses.replace(selected.subject, described=described)
    on_base = dataclasses.replace(selected, subject=subject)
    return surveys.ask(dataclasses.replace(job, selected=on_base, learned=Contract()), request)
