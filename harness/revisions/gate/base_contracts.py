"""Learns the contract of each of the user's subjects on the base, before the gate's jobs start.

Both versions get the same valid inputs and the same trials of features.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import sys
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes import stored_contracts
from fuzzfarm.harness.events.events import Event
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.harness.revisions.diff import examples, intentions, subject_versions, subjects
from fuzzfarm.harness.runs.contracts import surveys
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer, SurveyRequest
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.features import Holding

CASES: Final = 50
"""The number of test cases for each feature that is not declared."""
LIMIT_S: Final = deadlines.scaled(60.0)
"""A safeguard for very slow code. Otherwise the cases are counted, so that a gate repeats."""


def applied(plan: Plan, code: ChangedCode) -> Plan:
    """Return the plan with the base's contracts, and with the events about what has changed."""
    jobs = {job.name: job for job in plan.jobs}
    notes: list[Event] = []
    gaps: list[Item] = []
    work: dict[str, int] = {}
    for of_subject in surveys.by_subject(plan.jobs):
        if all(job.name in plan.options.resting for job in of_subject):
            continue
        with progress.phase("comparing the contracts with the base"):
            compared = _Comparison(of_subject, plan, code)
            notes += compared.events()
        for job in of_subject:
            jobs[job.name] = compared.applied(job)
            work[job.name] = compared.work_of(job)
        if code.changes.commit:
            gaps += compared.gaps()
    options = plan.options
    if options.sharing is not None:
        options = dataclasses.replace(
            options, sharing=dataclasses.replace(options.sharing, work=work)
        )
    return plan._replace(
        jobs=[*jobs.values()],
        options=options,
        notes=(*plan.notes, *notes),
        omitted=(*plan.omitted, *gaps),
    )


class _Regression(NamedTuple):
    """A valid input that only the base accepts.

    `digest` and `cause` describe its rejection, and are empty if the code now crashes or hangs.
    """

    data: bytes
    digest: str
    cause: str


class _Comparison:
    """The surveys of one subject on the base and in the working tree."""

    def __init__(self, jobs: Sequence[Job], plan: Plan, code: ChangedCode) -> None:
        home = plan.home
        self._jobs = jobs
        self._code = code
        self._request = surveys.completed(
            SurveyRequest(CASES, LIMIT_S, is_compared=True), jobs, home
        )
        self._job = self._on_base = job = jobs[0]
        self._base = self._now = None
        if code.changes.commit:
            with contextlib.suppress(FarmError):  # `gaps` reports that the base has no answer
                self._on_base = subject_versions.on_commit(job, code.changes)
                self._base = surveys.ask(self._on_base, self._request)
        request = self._request._replace(counts_work=plan.options.sharing is not None)
        if self._base is None or self._base.is_broken:  # what earlier runs have stored then stays
            self._base = None
            if request.counts_work:
                self._now = surveys.ask(job, request._replace(cases=0, is_compared=False))
            return
        failures = map(stored_contracts.at_stake, stored_contracts.of_failures(job.selected, home))
        # An open crash keeps its whole contract, or a base that has made it worse would fix it.
        unfixed = map(stored_contracts.of_crash, stored_contracts.open_crashes(job.selected, home))
        of_base = Contract.from_record(self._base.contract)
        learned = functools.reduce(Contract.before, (*failures, *unfixed), of_base)
        self._job = dataclasses.replace(job, learned=learned)
        self._now = surveys.ask(self._job, request)

    def work_of(self, job: Job) -> int:
        """Return the item of `Sharing.work` for one of the subject's jobs."""
        if self._now is None:
            return 0
        if self._now.is_broken:  # every execution shows the same crash, so the fewest suffice
            return sys.maxsize
        return self._now.work.get(job.selected.check_name, 0)

    @functools.cached_property
    def _regressions(self) -> list[_Regression]:
        if not (self._base and self._base.results and self._now and self._now.results):
            return []
        found = []
        for key, now in self._now.results.items():
            before = self._base.results.get(key)
            if before is not None and not (before["rejections"] or before["has_failed"]):
                causes = {"": ""} if now["has_failed"] else now["rejections"]
                _, _, hexadecimal = key.partition(":")
                data = bytes.fromhex(hexadecimal)
                found += [_Regression(data, digest, cause) for digest, cause in causes.items()]
        return found

    def applied(self, job: Job) -> Job:
        """Return a job with the contract, and with seeds that show each new rejection."""
        learned = self._job.learned
        if not self._regressions:
            return dataclasses.replace(job, learned=learned)
        if job.usual_engine.inputs.is_choices:  # a machine has to come across one by itself
            digests = frozenset(digest for _, digest, _ in self._regressions if digest)
            return dataclasses.replace(job, learned=learned.before(Contract(accepted=digests)))
        smallest: dict[str, tuple[str, bytes]] = {}
        for data, digest, cause in sorted(self._regressions, key=lambda each: len(each.data)):
            smallest.setdefault(cause, (digest, data))
        seeds = dict(smallest.values())
        folder = own_folder("fuzzfarm-valid-")
        for number, data in enumerate(seeds.values()):
            (folder / str(number)).write_bytes(data)
        learned = learned.before(Contract(accepted=frozenset(filter(None, seeds))))
        return dataclasses.replace(job, learned=learned, more_seeds=(folder,))

    def events(self) -> list[Event]:
        """Return the event about the differences, if both versions have answered."""
        if self._base is None or self._now is None or self._now.is_broken:
            return []
        event = surveys.event_for(self._job, self._now, self._base.features)
        # With so few cases, chance decides between the other two verdicts.
        results = (*self._base.features, *event.features)
        refuted = {
            result["declaration"] for result in results if result["verdict"] == Holding.DIFFERS
        }
        changed = tuple(line for line in event.changed if line in refuted)
        return [event._replace(changed=changed, other_results=tuple(self._other_results()))]

    def _other_results(self) -> Iterator[str]:
        """Yield a call for each difference that is not accepted. The jobs report the failures."""
        if not (self._base and self._base.results and self._now and self._now.results):
            return
        changed = subject_versions.changed_calls(
            (self._on_base, self._job),
            (self._base.results, self._now.results),
            self._request._replace(focus=self._job.focus),
        )
        accepted = []
        with contextlib.suppress(FarmError):  # a damaged file matters only to `fuzz diff`
            accepted = intentions.accepted()
        for found in subjects.differences(self._jobs, changed, self._code.change, accepted):
            if found.status == "new" and found.direction not in subjects.FAILURES:
                yield examples.one_line(found.examples[0])

    def gaps(self) -> list[Item]:
        """Return the item for valid inputs that were not compared, unless a job shows the cause."""
        if self._base is None:
            reason = "the base lacks the subject, or fails on its sample"
        elif self._now is None or self._now.is_broken:
            return []
        elif any(map(_is_incomplete, (self._base, self._now))):
            reason = "a valid input hangs or ends the process in one of the versions"
        else:
            return []
        subject = f"{self._job.selected.found.name}@{self._job.selected.subject_name}"
        return [not_tested(Owed.JOB, f"the comparison of {subject} with the base", reason)]


def _is_incomplete(answer: SurveyAnswer) -> bool:
    return answer.results is None or subject_versions.is_cut_short(answer.results)
