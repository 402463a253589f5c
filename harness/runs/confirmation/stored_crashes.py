"""Replays the stored crashes of a run's jobs, and collects those that may be fixed."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.harness.crashes import chance, dismissal, pending
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash, exact_fingerprint, tried
from fuzzfarm.harness.crashes.examples import without_examples
from fuzzfarm.harness.crashes.facts import Example
from fuzzfarm.harness.crashes.lifecycle import passes_needed
from fuzzfarm.harness.events.events import Evidence
from fuzzfarm.harness.failures.unfinished import is_unfinished
from fuzzfarm.harness.jobs import input_conversion, replay_evidence
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.jobs.replay_evidence import Unshown
from fuzzfarm.harness.jobs.witness_replays import FailedInput, further_inputs
from fuzzfarm.harness.runs.confirmation import rechecks
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.confirmation.suspects import UNSEEN, ReplayPurpose, Suspect, Verdict
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed

MOST_OF_FIXED: Final = 8


@dataclasses.dataclass(slots=True)
class _Recheck:
    crash: Crash
    """The record from before the run."""
    inputs: list[bytes]
    verdicts: list[Verdict] = dataclasses.field(default_factory=list)
    spared: list[bytes] = dataclasses.field(default_factory=list)
    """The inputs that are replayed only if the first one no longer shows the crash."""


class StoredCrashes:
    """The replays of stored crashes in one run."""

    def __init__(self, home: Home, trials: Trials) -> None:
        self._home = home
        self._trials = trials
        self._rechecks: dict[tuple[str, str], _Recheck] = {}
        self._unshown: dict[str, tuple[Job, Unshown]] = {}

    def queue(self, job: Job, crash: Crash) -> None:
        """Queue the inputs of a crash that belong to a job."""
        inputs = rechecks.inputs_for(crash, job)
        self._rechecks[job.name, crash.id] = _Recheck(crash, inputs)
        for data in inputs:
            self._trials.add(_replay_of(job, crash, data))
        if crash.state == "fixed":  # only a part of the bug may have returned
            line = exact_fingerprint(crash)
            for data in further_inputs(crash, job)[:MOST_OF_FIXED]:
                self._trials.add(
                    Suspect(job, line, UNSEEN, data, ReplayPurpose.RETURNING, can_wait=True)
                )

    def queue_one(self, job: Job, crash: Crash, submit: Callable[[Suspect], None]) -> None:
        """Pass one input of a crash that is expected to fail to `submit`."""
        first, *others = rechecks.inputs_for(crash, job)
        self._rechecks[job.name, crash.id] = _Recheck(crash, [first], spared=others)
        submit(_replay_of(job, crash, first))

    def judge(self, verdict: Verdict) -> Iterator[Evidence]:
        """Note a verdict, and yield the evidence once all inputs of its crash have one."""
        job = verdict.suspect.job
        name = verdict.suspect.regression
        recheck = self._rechecks[job.name, name]
        recheck.verdicts.append(verdict)
        if not verdict.failed or verdict.fingerprint != recheck.crash.fingerprint:
            while recheck.spared:
                recheck.inputs.append(recheck.spared.pop(0))
                self._trials.add(dataclasses.replace(verdict.suspect, data=recheck.inputs[-1]))
        if len(recheck.verdicts) < len(recheck.inputs):
            return
        stored = pending.known(self._home, (name,))
        detail = self._conclude(job, recheck) if isinstance(stored, Crash) else "it has a new ID"
        if detail and recheck.crash.is_open:
            yield Evidence(Owed.OPEN_CRASH, (name,), True, detail)

    def _conclude(self, job: Job, recheck: _Recheck) -> str:
        """Return the result of the replays, or "" if there is none yet."""
        crash = recheck.crash
        verdicts = recheck.verdicts
        outcomes = {each.suspect.data: each.outcome for each in verdicts if each.outcome}
        passing = [
            data for data in outcomes if not replay_evidence.gap_in(outcomes[data], job, crash)
        ]
        if is_unfinished(crash.example.failure):
            if not (passing or verdicts[-1].failed):
                return ""
            dismissal.set_aside(self._home, crash.id)  # a failure is stored under its own ID
            return "its input ran to the end" if passing else "it was replayed and failed"
        examples = {crash.data, *(sample.data for sample in crash.other_cases)}
        if crash.other_cases and passing:
            crashes.add(self._home, crash.id, lambda known: without_examples(known, passing))
        for verdict in (each for each in verdicts if each.failed):
            failed = FailedInput(job, verdict.suspect.data, verdict.failure)
            if verdict.failure is crash.example.failure or failed.shows(self._home, crash):
                if failed.data == crash.data:
                    input_conversion.convert_example(self._home, crash, failed.failure)
                return "it was replayed and failed"
            outcomes[verdict.suspect.data] = ReplayOutcome(verdict.failure)
        if len(outcomes) < len(verdicts):
            return ""
        if not (rechecks.is_own(crash, job) and examples <= outcomes.keys()):
            return "another job has its other inputs"
        unshown = Unshown(crash, tuple(outcomes.values()), verdicts[-1].tries)
        if crash.state != "fixed":
            self._unshown[crash.id] = (job, unshown)
        elif gap := unshown.gap(job):
            replay_evidence.record_gap(self._home, crash, gap)
        else:
            crashes.add(self._home, crash.id, lambda known: _still_fixed(known, job, unshown))
        return ""

    def failing_example(self, crash: str) -> Example | None:
        """Return the example that a crash had before the run, if that still shows it."""
        rechecks_of_crash = [each for each in self._rechecks.values() if each.crash.id == crash]
        for recheck in rechecks_of_crash:
            for verdict in recheck.verdicts:
                is_example = verdict.suspect.data == recheck.crash.data
                if is_example and verdict.fingerprint == exact_fingerprint(recheck.crash):
                    return recheck.crash.example
        return None

    def jobs_with_unshown(self) -> set[str]:
        """Return the names of the jobs with a crash that its examples no longer show."""
        return {job.name for job, _ in self._unshown.values()}

    def take_unshown(self) -> list[tuple[Job, list[Unshown]]]:
        """Return and forget the crashes of each job that their examples no longer show."""
        of_job: dict[str, tuple[Job, list[Unshown]]] = {}
        for name, (job, unshown) in sorted(self._unshown.items()):
            if self._home.crash(name).exists():
                of_job.setdefault(job.name, (job, []))[1].append(unshown)
        self._unshown.clear()
        return [*of_job.values()]


def _replay_of(job: Job, crash: Crash, data: bytes) -> Suspect:
    suspect = Suspect(job, "", UNSEEN, data, crash.id, stored=True)
    if not (crash.is_open and suspect.can_repeat):
        return suspect
    replays = passes_needed(crash.trials.values())
    if rechecks.has_failed_on(crash, job):  # a pass would show that the earlier replay was lucky
        replays = max(replays, chance.REPLAYS_FOR_EACH_OCCURRENCE)
    return dataclasses.replace(suspect, replays=replays)


def _still_fixed(crash: Crash, job: Job, unshown: Unshown) -> Crash:
    """Return a fixed crash with one more pass, unless the search has just found it again."""
    return tried(crash, unshown.trial(job)) if crash.state == "fixed" else crash
