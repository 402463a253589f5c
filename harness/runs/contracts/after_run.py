"""Examines each of the user's subjects at the end of a run, and stores or saves what it learns."""

from __future__ import annotations

import dataclasses
import json
import math
import os
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.corpora import code_changes, history_files
from fuzzfarm.harness.corpora.corpora import Corpora, history_path
from fuzzfarm.harness.corpora.history import Learned
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.events import ContractChecked, Envelope, Event, RunFinished
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.planning.options import ENDLESS_S
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs import api
from fuzzfarm.harness.runs.contracts import surveys
from fuzzfarm.harness.runs.contracts.surveys import key_of
from fuzzfarm.harness.runs.run_status import cause_of
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer, SurveyRequest
from fuzzfarm.targets.discovery import saved_subjects
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support import deadlines, progress, user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import features
from fuzzfarm.targets.toolkit.contracts import Contract, method_names
from fuzzfarm.targets.toolkit.features import FeatureResult, Holding
from fuzzfarm.targets.toolkit.kinds import spelled

MOST_ROUNDS: Final = 2
"""The number of runs. A second one is needed because one crash ID can hide two features."""
LEAST_REHEARSAL_S: Final = 1.0
CONFIRMING_S: Final = deadlines.scaled(2.0)
"""The time after a run's budget for its start, and for confirming its last crashes."""
_TOO_LATE: Final = "the time ended before a guided run could confirm it"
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
STARTS_S: Final = deadlines.scaled(5.0)
"""The time that is announced for starting the processes of `--save` for one subject."""
LATE_S: Final = deadlines.scaled(1.5)
LATE_SHARE: Final = 0.1
"""The seconds or the share of the announced time by which the surveys may end late."""


def attached(plan: Plan) -> Plan:
    """Return the plan with the surveys at its end, whose time is taken from its budget.

    The time for `--save` is announced in addition.
    """
    surveys = _Surveys(plan)
    return plan._replace(
        options=dataclasses.replace(
            plan.options, reserved_s=surveys.reserved_s, saving_s=surveys.saving_s
        ),
        on_events=lambda run: surveys.append_to(plan.on_events(run)),
        conclude=lambda results: (*plan.conclude(results), *surveys.unsaved),
    )


class _Surveys:
    """The surveys of one run."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._subjects = surveys.by_subject(plan.jobs)
        self.unsaved: list[Item] = []
        self.reserved_s = self.saving_s = 0.0
        self._untested: set[str | None] = set()
        self._passed: dict[str | None, int] = {}
        self._starts_s: dict[str | None, float] = {}
        budget_s = plan.options.budget_s
        if budget_s < ENDLESS_S and plan.options.saves:
            self.saving_s = len(self._subjects) * (SAVING_S + min(budget_s, SAVING_S) + STARTS_S)
        elif budget_s < ENDLESS_S:
            # A very short run ends late rather than give up more of its search.
            self.reserved_s = min(
                self._time_s(budget_s) * len(self._subjects), 2 * SHARE * budget_s
            )

    def append_to(self, run: Iterable[Envelope]) -> Iterator[Envelope]:
        """Yield the events of the run, with those of the surveys before the last one."""
        for envelope in run:
            event = envelope.event
            if isinstance(event, events.JobReady):
                self._starts_s[envelope.job] = event.start_s
            elif isinstance(event, events.JobNotTested):
                self._untested.add(envelope.job)
            elif isinstance(event, events.JobFinished) and not event.crashes:
                self._passed[envelope.job] = event.executions - event.blocked_executions
            if not isinstance(event, RunFinished):
                yield envelope
                continue
            began_s = time.monotonic()
            error = None
            try:
                for job, found in self._surveys(event):
                    yield envelope._replace(job=job.name, event=found)
            except Exception as raised:  # the summary with the run's crashes must come first
                reason, error = cause_of(raised, self._plan.home.run(self._plan.options.run))
                event = event._replace(reason=reason.stored(error))
            wall_s = round(event.wall_s + time.monotonic() - began_s, 3)
            yield envelope._replace(event=event._replace(wall_s=wall_s))
            if error is not None:
                raise error

    def _surveys(self, end: RunFinished) -> Iterator[tuple[Job, Event]]:
        """Survey each subject that has run, in an equal share of the time that is left."""
        end_s = math.inf
        if self._plan.options.budget_s < ENDLESS_S:
            announced_s = self._plan.options.budget_s + self.saving_s
            late_s = max(LATE_S, LATE_SHARE * announced_s)
            end_s = time.monotonic() - end.wall_s + announced_s + late_s
        ready = [jobs for jobs in self._subjects if any(job.name in self._starts_s for job in jobs)]
        for number, jobs in enumerate(ready):
            is_tested = any(job.name not in self._untested for job in jobs)
            by_check = {job.selected.check_name: self._passed.get(job.name, 0) for job in jobs}
            # A suite that runs alone is a measurement, which verdicts on features would bury.
            is_searched = not all(job.selected.check.needs_full_name for job in jobs)
            is_tried = is_tested and (is_searched or self._plan.options.saves)
            request = self._request(end, is_tested=is_tried)._replace(passed=by_check)
            share_s = (end_s - time.monotonic()) / (len(ready) - number)
            yield from ((jobs[0], event) for event in self._survey(jobs, request, share_s))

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

    def _survey(
        self, jobs: Sequence[Job], request: SurveyRequest, share_s: float
    ) -> Iterator[Event]:
        home = self._plan.home
        first = jobs[0]
        saves = self._plan.options.saves
        request = surveys.completed(request, jobs, home)
        start_s = min(self._starts_s.get(job.name, math.inf) for job in jobs)
        # With `--save`, a last survey has to import the subject once more.
        end_s = time.monotonic() + share_s - start_s
        trials_s = share_s
        if saves:
            trials_s *= SAVING_S / (
                SAVING_S + min(self._plan.options.budget_s, SAVING_S) + STARTS_S
            )
        with progress.phase("trying the optional promises"):
            answer, is_late = _ask_within(first, request, trials_s, start_s)
            is_sound = answer is not None and (answer.is_complete or is_late)
            if answer is not None and is_sound and saves:
                run = self._rehearsal(jobs)
                results = confirmed_by_rehearsal(
                    first, answer.features, run, request.open_crashes, end_s
                )
                answer = answer._replace(features=results)
        if answer is None or answer.is_broken:
            self._note_unsaved(first, "the code fails the first trial call")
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
        event = surveys.event_for(first, answer, earlier.features)
        if request.cases and not answer.is_complete:
            cause = "the time was used up" if is_late else "the code hangs or crashes"
            yield events.Noticed(f"some optional promises were not tried, because {cause}")
        if not request.cases or signals.received():
            self._note_unsaved(first, "the run was stopped, or has not tested the code")
        elif saves:
            # After a hang or a crash, no guided run has confirmed the features that were tried.
            held = features.held(answer.features) if is_sound else []
            answer, event = self._saved(first, held, answer, event)
        for path in paths:
            history_files.set_learned(path, _learned(answer, earlier, code))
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

    def _saved(
        self, job: Job, held: Sequence[str], answer: SurveyAnswer, event: ContractChecked
    ) -> tuple[SurveyAnswer, ContractChecked]:
        """Save these features, with the shape and the traits that the code has with just them."""
        final = surveys.ask(job, SurveyRequest(0, 0.0, declarations=held)) if held else answer
        if final is None or final.is_broken:
            held, final = (), answer
        try:
            event = save_contract(job, held, Contract.from_record(final.contract), event)
        except FarmError as error:
            self._note_unsaved(job, str(error))
            return answer, event
        return answer._replace(contract=final.contract), event

    def _note_unsaved(self, job: Job, reason: str) -> None:
        if self._plan.options.saves:
            name = f"--save for {job.selected.found.name}@{job.selected.subject_name}"
            detail = f"nothing was saved, because {reason}"
            self.unsaved.append(not_tested(Owed.JOB, name, detail, FarmError.exit_code))


def _ask_within(
    job: Job, request: SurveyRequest, limit_s: float, start_s: float
) -> tuple[SurveyAnswer | None, bool]:
    """Return the answer of a survey, and whether the time limit has cut its trials short.

    The shape and the traits are learned even without time, because later runs need them.
    """
    if limit_s == math.inf or not request.cases:
        return surveys.ask(job, request), False
    end_s = time.monotonic() + limit_s
    if limit_s > start_s:
        # Each trial runs a few cases even if its time is up, so they need a margin.
        seconds = min(request.seconds, (1 - LATE_SHARE) * (limit_s - start_s))
        limit_s = min(limit_s, seconds + surveys.GRACE_S)
        answer = surveys.ask(job, request._replace(seconds=seconds), limit_s)
        is_late = time.monotonic() >= end_s
        if answer is not None or not is_late:
            return answer, is_late
    return surveys.ask(job, request._replace(cases=0)), True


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


# The trials of features are not guided by coverage. Without this run, a counterexample that only
# the guided search finds would be the first alarm of the next night.
def confirmed_by_rehearsal(
    job: Job,
    tried: Sequence[FeatureResult],
    request: RunRequest,
    open_crashes: Collection[str],
    end_s: float = math.inf,
) -> list[FeatureResult]:
    """Return the results without the features that a run like `request` refutes.

    The runs end by the monotonic time `end_s`.
    """
    results = {result["declaration"]: result for result in tried}
    for number in range(MOST_ROUNDS):
        held = features.held(results.values())
        left_s = end_s - time.monotonic() - CONFIRMING_S
        if not held or signals.received() or (number and left_s < LEAST_REHEARSAL_S):
            break
        seconds = max(min(request.seconds or math.inf, left_s), LEAST_REHEARSAL_S)
        run = dataclasses.replace(request, selections=(_selection(job, held),), seconds=seconds)
        failures = _failures(run, max(end_s, time.monotonic() + seconds) + CONFIRMING_S)
        if failures is None:
            for each in held:
                results[each] = {**results[each], "verdict": Holding.UNDECIDED, "detail": _TOO_LATE}
        for failure in failures or ():
            needs = failure.judgement.needs if failure.judgement else ()
            # An open crash happens without the features too, so it refutes none of them.
            if key_of(failure) not in open_crashes and (line := features.last_needed(held, needs)):
                detail = _counterexample(failure)
                results[line] = {**results[line], "verdict": Holding.DIFFERS, "detail": detail}
        if features.held(results.values()) == held:
            break
    return list(results.values())


def _selection(job: Job, held: Sequence[str]) -> str:
    name, options = user_code.split_options(spelled(job.selected.subject_name).argument)
    for key, value in features.extended(job.contract.features, held).items():
        words = value if isinstance(value, list | tuple) else [value]
        options[key] = [word if isinstance(word, str) else json.dumps(word) for word in words]
    return f"{job.selected.found.name}@{user_code.with_options(name, options)}"


def _failures(request: RunRequest, end_s: float) -> list[Failure] | None:
    """Return the failures of a run in a state directory of its own, or None if it is too late."""
    with temporary_folder("fuzzfarm-rehearsal-") as folder:
        with api.run(dataclasses.replace(request, home=str(folder))) as run:
            for _ in run:
                if signals.received():
                    break
                if time.monotonic() > end_s:
                    return None
        crashes = store.crashes(Home(folder))
        return [crash.example.failure for crash in crashes if isinstance(crash, Crash)]


def _counterexample(failure: Failure) -> str:
    parts = []
    if failure.kind == "oracle":
        parts.append(" ".join(failure.message.split()))
    if failure.judgement:
        parts += failure.judgement.calls[-1:]
    return "; ".join(parts)


def save_contract(
    job: Job, held: Sequence[str], shown: Contract, event: ContractChecked
) -> ContractChecked:
    """Save a subject with the options of its selection, and return the event with the result.

    `shown` has the shape and the traits that the subject has with the features in `held`.
    """
    selected = job.selected
    contract = job.contract
    settings = FunctionSettings.of_subject(selected.subject)
    lists = {
        "provides": sorted({*(shown.provides - shown.lost), *event.lost}),
        "lacks": sorted(contract.lacks),
        "allow": list(settings.allow),
        "only-allow": list(settings.only_allow),
    }
    assert selected.subject.described is not None, "the user's code is always described"
    values = {
        "shape": shown.shape,
        "methods": method_names(selected.subject.described.settings) or None,
        **{key: words for key, words in lists.items() if words},
        **features.extended(contract.features, held),
    }
    argument = spelled(selected.subject_name).argument
    saved = saved_subjects.save(selected.found.name, argument, values)
    return event._replace(saved_in=os.path.relpath(saved.file), saved=tuple(saved.changed))
