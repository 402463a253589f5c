"""Compares each of the user's subjects with the base, before the gate's jobs start.

The base supplies the contract. Both versions then get the same inputs, and the gate replays those
that break a rule only after the change.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import sys
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes.hunks import Change
from fuzzfarm.harness.crashes import stored_contracts
from fuzzfarm.harness.events.events import Event
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import Results, not_tested
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.revisions.changed_code import ChangedCode, statements
from fuzzfarm.harness.revisions.diff import examples, intentions, subject_versions, subjects
from fuzzfarm.harness.revisions.diff.subject_process import SubjectProcess
from fuzzfarm.harness.revisions.diff.subject_regressions import Regressions
from fuzzfarm.harness.revisions.diff.subject_search import EarlyEnd, Search
from fuzzfarm.harness.runs.contracts import surveys
from fuzzfarm.harness.workers.protocol.comparisons import (
    VALID,
    Operation,
    data_of,
    source_of,
)
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries.builds import BuildError
from fuzzfarm.targets.toolkit.contracts import Contract

LEAST_SCALE: Final = 0.25
"""The share of the usual comparison that even the smallest `--executions` gets."""
JOBS_S: Final = deadlines.scaled(18.0)
"""The most CPU time for the jobs of a compared subject. Counted work usually ends them earlier."""
PACKAGE_S: Final = deadlines.scaled(10.0)
"""The most CPU time for a whole package, if the comparisons have run every changed statement."""


def applied(plan: Plan, code: ChangedCode, scale: float) -> Plan:
    """Return the plan with the base's contracts, and with what the comparisons have found.

    `scale` is the gate's budget, relative to the usual one.
    """
    jobs = {job.name: job for job in plan.jobs}
    resting = set(plan.options.resting)
    comparisons = []
    for of_subject in surveys.by_subject(plan.jobs):
        if not resting.issuperset(job.name for job in of_subject):
            comparisons.append(compared := _Comparison(of_subject, plan, code))
            with progress.phase("comparing the answers with those of the base"):
                compared.run(max(scale, LEAST_SCALE))
            jobs |= {job.name: compared.applied(job) for job in of_subject}
    regressions = [found for compared in comparisons for found in compared.regressions]
    # The check that replays a claim need not be among the selected ones.
    resting.update(job.name for job, _ in regressions if job.name not in jobs)
    jobs |= {job.name: job for job, _ in regressions if job.name not in jobs}
    reached = {index for compared in comparisons for index in compared.reached}
    sharing = plan.options.sharing
    if sharing is not None:
        work = {name: count for compared in comparisons for name, count in compared.work.items()}
        limits_s = {name: most for each in comparisons for name, most in each.limits_s.items()}
        if reached and len(reached) == sharing.statements:
            limits_s |= dict.fromkeys(filter(front_ends.is_of_package, jobs), PACKAGE_S)
        sharing = dataclasses.replace(sharing, work=work, limits_s=limits_s)
    options = dataclasses.replace(
        plan.options, sharing=sharing, regressions=regressions, resting=frozenset(resting)
    )

    others = _never_compared(job for job in plan.jobs if job.name not in resting)

    def conclude(results: Results) -> Iterator[Item]:
        yield from plan.conclude(results._replace(statements=results.statements | reached))

    return plan._replace(
        jobs=[*jobs.values()],
        options=options,
        conclude=conclude,
        notes=(*plan.notes, *(note for each in comparisons for note in each.events(reached))),
        omitted=(*plan.omitted, *(gap for each in comparisons for gap in each.gaps()), *others),
    )


def _never_compared(jobs: Iterable[Job]) -> Iterator[Item]:
    """Yield an item for each of the user's subjects that has no contract, and so no comparison."""
    for name, job in {_subject_of(job): job for job in jobs}.items():
        item = job.selected
        if item.subject.is_application:
            kind = "an application"
        elif job.has_server:
            kind = "a server"
        elif item.subject.of_target and item.is_users and not job.has_contract:
            kind = "a pinned release"
        else:  # tests and harnesses only pass or fail, and other subjects are not the user's
            continue
        yield _gap(name, f"for {kind}, the base only gets the inputs that fail")


def _subject_of(job: Job) -> str:
    return f"{job.selected.found.name}@{job.selected.subject_name}"


def _gap(subject: str, reason: str, part: str = "the comparison") -> Item:
    return not_tested(Owed.COMPARISON, f"{part} of {short_form(subject)} with the base", reason)


class _Rejection(NamedTuple):
    """A valid input that only the base accepts.

    `digest` and `cause` describe its rejection, and are empty if the code now crashes or hangs.
    """

    data: bytes
    digest: str
    cause: str


class _Comparison:
    """One subject on the base and in the working tree."""

    def __init__(self, jobs: Sequence[Job], plan: Plan, code: ChangedCode) -> None:
        self._jobs = jobs
        self._job = jobs[0]
        self._plan = plan
        self._code = code
        self._base: SurveyAnswer | None = None
        self._why_no_base = "the base lacks the subject, or fails a trial call"
        self._now: SurveyAnswer | None = None
        self._rejections: list[_Rejection] = []
        self._other_results: list[str] = []
        self._inputs = 0
        self._early_end: EarlyEnd | None = None
        self._is_judged = True
        self.work: dict[str, int] = {}
        """The items of `Sharing.work`."""
        self.limits_s: dict[str, float] = {}
        """The items of `Sharing.limits_s`. Only a compared subject has any."""
        self.regressions: list[tuple[Job, bytes]] = []
        self.reached: set[int] = set()

    def run(self, scale: float) -> None:
        """Start both versions, and compare them if both answer their samples."""
        code = self._code
        setup = subjects.setup_for(self._jobs, self._plan.home, code.changes, code.change)
        with contextlib.ExitStack() as stack:
            base = None
            if code.changes.commit:
                try:
                    base = SubjectProcess(
                        subject_versions.on_commit(self._job, code.changes), setup
                    )
                    stack.callback(base.close)
                    self._learn_from(subjects.survey_of(base))
                except BuildError as error:
                    self._why_no_base = f"the base cannot be run: {error}"
                except FarmError:  # `gaps` reports that the base has no answer
                    pass
            counts_work = self._plan.options.sharing is not None
            if self._base is None and not counts_work:
                return
            now = SubjectProcess(self._job, setup._replace(focus=self._job.focus))
            stack.callback(now.close)
            self._now = subjects.survey_of(now)
            if self._now is not None and self._now.is_broken:
                # Every execution shows the same crash, so the fewest suffice.
                self.work = {job.name: sys.maxsize for job in self._jobs}
            elif self._now is not None:
                if counts_work:
                    counts = now.ask(Operation.USUAL_WORK, setup.checks)
                    pairs = zip(self._jobs, counts, strict=False)
                    self.work = {job.name: count or 0 for job, count in pairs}
                if base is not None and self._base is not None:
                    self._compare(Search(base, now, scale))

    def _learn_from(self, base: SurveyAnswer | None) -> None:
        if base is None or base.is_broken:  # what earlier runs have stored then stays
            return
        self._base = base
        selected, home = self._job.selected, self._plan.home
        failures = map(stored_contracts.at_stake, stored_contracts.of_failures(selected, home))
        # An open crash keeps its whole contract, or a base that has made it worse would fix it.
        unfixed = map(stored_contracts.of_crash, stored_contracts.open_crashes(selected, home))
        of_base = Contract.from_record(base.contract)
        learned = functools.reduce(Contract.before, (*failures, *unfixed), of_base)
        self._job = dataclasses.replace(self._job, learned=learned)

    def _compare(self, search: Search) -> None:
        search.run()
        self.limits_s = {job.name: JOBS_S / len(self._jobs) for job in self._jobs}
        self._inputs = search.compared()
        self._early_end = search.early_end
        self.reached = search.reached()
        self._rejections = [*_rejections(search)]
        regressions = Regressions(search)
        regressions.find()
        changed = subject_versions.changed_calls(search, regressions)
        self._is_judged = regressions.is_complete
        is_near_old_flaw = any(regressions.claims.values())
        for key in regressions.claims:
            job = dataclasses.replace(self._job_of(source_of(key)), keeps_input=is_near_old_flaw)
            self.regressions.append((job, data_of(key)))
        # The jobs report the valid inputs that now fail.
        changed = [
            call
            for call in changed
            if call.source != VALID or call.found.difference.direction not in subjects.FAILURES
        ]
        accepted = []
        with contextlib.suppress(FarmError):  # a damaged file matters only to `fuzz diff`
            accepted = intentions.accepted()
        found = subjects.differences(self._jobs, changed, self._code.change, accepted)
        shown = [group.examples for group in found if group.status == "new"]
        # Each kind of difference gets an example before any gets a second one.
        for turn in range(examples.SHOWN):
            self._other_results += (examples.one_line(own[turn]) for own in shown if own[turn:])

    def _job_of(self, check: str) -> Job:
        job = next((job for job in self._jobs if job.selected.check_name == check), None)
        if job is None:
            declared = self._job.selected.found.target.checks[check]
            own = declared.for_code or declared
            selected = dataclasses.replace(self._job.selected, check_name=check, check=own)
            job = dataclasses.replace(self._job, selected=selected)
        return dataclasses.replace(job, learned=self._job.learned)

    def applied(self, job: Job) -> Job:
        """Return a job with the contract, and with seeds that show each new rejection."""
        learned = self._job.learned
        if not self._rejections:
            return dataclasses.replace(job, learned=learned)
        if job.usual_engine.inputs.is_choices:  # a machine has to come across one by itself
            digests = frozenset(digest for _, digest, _ in self._rejections if digest)
            return dataclasses.replace(job, learned=learned.before(Contract(accepted=digests)))
        smallest: dict[str, tuple[str, bytes]] = {}
        for data, digest, cause in sorted(self._rejections, key=lambda each: len(each.data)):
            smallest.setdefault(cause, (digest, data))
        seeds = dict(smallest.values())
        folder = own_folder("fuzzfarm-valid-")
        for number, data in enumerate(seeds.values()):
            (folder / str(number)).write_bytes(data)
        learned = learned.before(Contract(accepted=frozenset(filter(None, seeds))))
        return dataclasses.replace(job, learned=learned, more_seeds=(folder,))

    def events(self, reached: Collection[int]) -> list[Event]:
        """Return the event about the differences, given the statements that any comparison ran."""
        if self._base is None or self._now is None or self._now.is_broken:
            return []
        code = self._code
        files = code.files_of(self._job.name)
        own = Change([hunk for hunk in code.change.hunks if hunk.file in files], code.change.focus)
        points = {code.change.focus.points[index] for index in reached}
        missed = (place for place, is_reached in statements(own, points) if not is_reached)
        event = surveys.event_for(self._job, self._now, ())._replace(
            other_results=tuple(self._other_results),
            compared_inputs=self._inputs,
            not_compared=tuple(missed) if self._job.focus else (),
            is_private=any(job.selected.check.sensitive for job in self._jobs),
        )
        return [event]

    def gaps(self) -> list[Item]:
        """Return the item for the inputs that were not compared, if there are any."""
        part = "the comparison"
        if not self._code.changes.commit:
            reason = "the base is unknown"
        elif self._base is None:
            reason = self._why_no_base
        elif self._now is None or self._now.is_broken:
            reason = "the changed code cannot be loaded, or fails a trial call"
        elif self._early_end is not None:
            part, reason = "the rest of the comparison", self._early_end.value
        elif not (self._is_judged or self.regressions):
            part, reason = "the rest of the comparison", "too many answers differ to judge them all"
        elif not self._inputs:
            reason = "no input has got an answer from both versions"
        else:
            return []
        return [_gap(_subject_of(self._job), reason, part)]


def _rejections(search: Search) -> Iterator[_Rejection]:
    for key, (before, now) in search.answers.items():
        if source_of(key) == VALID and not (before.rejections or before.has_failed):
            causes = {"": ""} if now.has_failed else now.rejections
            yield from (_Rejection(data_of(key), *rejection) for rejection in causes.items())
