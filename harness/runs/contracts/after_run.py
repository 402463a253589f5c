"""Examines each of the user's subjects at the end of a run, and stores or saves what it learns."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.corpora import code_changes, history_files
from fuzzfarm.harness.corpora.corpora import Corpora, history_path
from fuzzfarm.harness.corpora.history import Learned
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.events import ContractChecked, Envelope, Event, RunFinished
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.planning.options import ENDLESS_S
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs.contracts import rehearsal, saving, surveys
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer, SurveyRequest
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.features import FeatureResult, Holding

SHARE: Final = 0.08
"""The share of a run's time for the features that are not declared."""
LEAST_S: Final = 1.0
MOST_S: Final = 10.0
"""The bounds on that time for each subject."""
COUNTED_S: Final = deadlines.scaled(3.0)
"""The lower bound with `--executions`, where the count should end a trial so that it repeats."""
FEWEST_CASES: Final = 300
MOST_CASES: Final = 5000
"""The bounds on the test cases for each feature."""
SAVING_CASES: Final = 2000
SAVING_S: Final = deadlines.scaled(20.0)
"""The effort for a subject with `--save`, where a wrong verdict would cause false alarms. The
guided run that confirms the trials takes at most that time, too.
"""


def attached(plan: Plan) -> Plan:
    """Return the plan with the surveys at its end, whose time is taken from its budget."""
    review = _Review(plan)
    return plan._replace(
        options=dataclasses.replace(plan.options, reserved_s=review.reserved_s),
        review=lambda run: review.reviewed(plan.review(run)),
        conclude=lambda results: (*plan.conclude(results), *review.unsaved),
    )


class _Review:
    """The surveys of one run."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._subjects = surveys.by_subject(plan.jobs)
        self.unsaved: list[Item] = []
        self.reserved_s = 0.0
        if plan.options.budget_s < ENDLESS_S and not plan.options.saves:
            budget_s = plan.options.budget_s
            # A very short run ends late rather than give up more of its search.
            self.reserved_s = min(
                self._time_s(budget_s) * len(self._subjects), 2 * SHARE * budget_s
            )

    def reviewed(self, run: Iterable[Envelope]) -> Iterator[Envelope]:
        """Yield the events of the run, with those of the surveys before the last one."""
        ready = set()
        untested = set()
        passed: dict[str | None, int] = {}
        for envelope in run:
            event = envelope.event
            if isinstance(event, events.JobReady):
                ready.add(envelope.job)
            elif isinstance(event, events.JobNotTested):
                untested.add(envelope.job)
            elif isinstance(event, events.JobFinished) and not event.crashes:
                passed[envelope.job] = event.executions - event.blocked_executions
            if not isinstance(event, RunFinished):
                yield envelope
                continue
            began_s = time.monotonic()
            for jobs in self._subjects:
                names = {job.name for job in jobs}
                if names & ready:
                    request = self._request(event, is_tested=not names <= untested)
                    by_check = {job.selected.check_name: passed.get(job.name, 0) for job in jobs}
                    for found in self._survey(jobs, request._replace(passed=by_check)):
                        yield envelope._replace(job=jobs[0].name, event=found)
            wall_s = round(event.wall_s + time.monotonic() - began_s, 3)
            yield envelope._replace(event=event._replace(wall_s=wall_s))

    def _request(self, end: RunFinished, *, is_tested: bool) -> SurveyRequest:
        options = self._plan.options
        is_stopped = end.stop_reason is StopReason.INTERRUPTED or signals.received()
        if is_stopped or end.stop_reason.is_error or not is_tested:
            return SurveyRequest(0, 0.0)
        if options.saves:
            return SurveyRequest(SAVING_CASES if options.executions else MOST_CASES, SAVING_S)
        if options.executions:
            cases = max(round(SHARE * options.executions), FEWEST_CASES)
            return SurveyRequest(min(cases, MOST_CASES), max(self._time_s(end.wall_s), COUNTED_S))
        return SurveyRequest(MOST_CASES, self._time_s(end.wall_s))

    def _time_s(self, run_s: float) -> float:
        """Return the time for one subject in a run of this length."""
        return min(max(SHARE * run_s / len(self._subjects), LEAST_S), MOST_S)

    def _survey(self, jobs: Sequence[Job], request: SurveyRequest) -> Iterator[Event]:
        home = self._plan.home
        first = jobs[0]
        request = surveys.completed(request, jobs, home)
        with progress.phase("trying the features that are not declared"):
            answer = surveys.ask(first, request)
            if answer is not None and answer.final_shape and self._plan.options.saves:
                run = self._rehearsal(jobs)
                results = rehearsal.confirmed(first, answer.features, run, request.open_crashes)
                answer = answer._replace(features=results)
        if answer is None or answer.is_broken:
            self._note_unsaved(first, "the code does not pass its sample")
            return
        corpora = Corpora(home, self._plan.options.run)
        paths = [history_path(job, corpora.of(job)) for job in jobs]
        stored = (history_files.read(path).learned for path in paths)
        earlier = max(stored, key=lambda learned: learned.time_s)
        code = code_changes.code_of(first)
        is_changed = code != earlier.code
        before = {result["declaration"]: result for result in earlier.features}
        answer = answer._replace(
            features=[
                _latest(before.get(result["declaration"]), result, is_changed=is_changed)
                for result in answer.features
            ]
        )
        for path in paths:
            history_files.set_learned(path, _learned(answer, earlier, code))
        event = surveys.event_for(first, answer, earlier.features)
        if request.cases and not answer.final_shape:
            yield events.Noticed("some features were not tried, because the code hangs or crashes")
        if not request.cases or signals.received():
            self._note_unsaved(first, "the run was stopped, or has not tested the code")
        elif self._plan.options.saves:
            event = self._saved(first, answer, event)
        yield event

    def _rehearsal(self, jobs: Sequence[Job]) -> RunRequest:
        """Return the request for a run that continues this one for one subject."""
        home = self._plan.home
        options = self._plan.options
        # Further features change the meaning of a machine's stored test cases.
        of_bytes = (job for job in jobs if job.inputs.mutate is not None)
        corpora = (home.corpus(job.selected.found.name, job.corpus) for job in of_bytes)
        return RunRequest(
            seconds=min(options.budget_s, SAVING_S),
            executions=options.executions,
            jobs=options.parallel,
            seed=options.seed,
            pins=jobs[0].with_,
            seeds=tuple(folder for folder in (*corpora, *options.seeds) if folder.is_dir()),
        )

    def _saved(self, job: Job, answer: SurveyAnswer, event: ContractChecked) -> ContractChecked:
        if not answer.final_shape:  # no guided run has confirmed the features that were tried
            answer = answer._replace(features=(), final_shape=event.shape)
        try:
            return saving.save(job, answer, event)
        except FarmError as error:
            self._note_unsaved(job, str(error))
            return event

    def _note_unsaved(self, job: Job, reason: str) -> None:
        if self._plan.options.saves:
            name = f"--save for {job.selected.found.name}@{job.selected.subject_name}"
            detail = f"nothing was saved, because {reason}"
            self.unsaved.append(not_tested(Owed.JOB, name, detail, FarmError.exit_code))


def _latest(before: FeatureResult | None, now: FeatureResult, *, is_changed: bool) -> FeatureResult:
    """Return the result that counts. A search that misses a known counterexample shows nothing."""
    if before is None or (before["verdict"], now["verdict"]) != (Holding.DIFFERS, Holding.HOLDS):
        return now
    if is_changed and now["cases"] >= 2 * before["cases"]:
        return now
    detail = "an earlier run has found a counterexample"
    return {**now, "verdict": Holding.UNDECIDED, "detail": detail}


def _learned(answer: SurveyAnswer, earlier: Learned, code: str) -> Learned:
    """Return what a history stores. It has no counterexample, because a remote may be public."""
    results = {result["declaration"]: result for result in earlier.features}
    for result in answer.features:
        if result["verdict"] != Holding.UNDECIDED or result["declaration"] not in results:
            results[result["declaration"]] = {**result, "detail": ""}
        elif results[result["declaration"]]["verdict"] == Holding.DIFFERS:
            code = earlier.code  # so that a longer run can still see that it was fixed
    now = Contract.from_record(answer.contract)
    record = Contract(now.shape, now.provides).to_record()
    if not answer.features:
        code = earlier.code
    return Learned(time.time(), code, record, [*results.values()])
