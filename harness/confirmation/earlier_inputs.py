"""Replays the regression inputs and the stored crashes in a run, and judges those that pass."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.confirmation import rechecks
from fuzzfarm.harness.confirmation.reproduction import Suspect, Trials, Verdict
from fuzzfarm.harness.crashes import pending, regressions
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.examples import selection_for, without_examples
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings
from fuzzfarm.harness.events.events import Evidence, Noticed
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import replay_evidence
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Outcome
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.protocol.evidence import Owed
from fuzzfarm.targets.toolkit.caveats import Kind

UNSEEN = Failure("regression", "")
"""The placeholder failure of an input that has not been seen to fail yet."""


class EarlierInputs:
    """The inputs of earlier crashes in one run."""

    def __init__(self, home: Home, trials: Trials) -> None:
        self._home = home
        self._trials = trials
        self._not_passed: dict[tuple[str, str], set[tuple[str, str]]] = {}
        """For each kept crash and package, the jobs and the inputs that have not passed."""
        self._examples: dict[tuple[str, str], dict[bytes, Verdict | None]] = {}
        """For each job and stored crash with several test cases, the verdicts so far."""
        self._due: set[tuple[str, str]] = set()
        """The jobs and stored crashes for which a regression input stands in."""
        self.kept: dict[str, tuple[str, ...]] = {}
        """The names of each selection's regression inputs."""
        self.fixed: list[str] = []
        self.unreplayed: list[tuple[Job, str]] = []

    def queue(self, job: Job, stored: Sequence[Crash], options: Options) -> None:
        """Queue a job's regression inputs, and unless it rests, the stored crashes that are due."""
        kept = {**options.inherited.get(job.name, {}), **dict(regressions.of(job.selected))}
        self.kept[job.selected.name] = tuple(kept)
        for name, data in kept.items():
            key = (regressions.crash_of(name), job.package)
            self._not_passed.setdefault(key, set()).add((job.name, name))
            self._trials.add(Suspect(job, "", UNSEEN, data, name))
        if job.name in options.resting:
            return
        for crash in rechecks.due(stored, job):
            if crash.id in kept and not crash.other_cases:
                self._due.add((job.name, crash.id))
            else:
                self._recheck(job, crash)

    def judge(self, verdict: Verdict, decided: Rulings) -> Iterator[Evidence | Noticed]:
        """Yield what a verdict shows about a regression input, or about a crash that it lacks."""
        suspect = verdict.suspect
        if suspect.stored:
            if outcomes := self._final_outcomes(verdict):
                yield from self._judge_stored(suspect, outcomes, verdict.tries)
                is_kept = suspect.regression in self.kept[suspect.job.selected.name]
                if suspect.regression in self.fixed and not is_kept:
                    yield from self._withdrawals(suspect, decided)
        elif suspect.regression in self.kept.get(suspect.job.selected.name, ()):
            yield from self._judge_kept(verdict, decided)

    def _recheck(self, job: Job, crash: Crash) -> None:
        inputs = [crash.data]
        if crash.other_cases:
            for sample in crash.other_samples:
                if selection_for(crash, sample) == crash.example.selection:
                    inputs.append(sample.input)
            self._examples[job.name, crash.id] = dict.fromkeys(inputs)
        for data in inputs:
            self._trials.add(Suspect(job, "", UNSEEN, data, crash.id, stored=True))

    def _final_outcomes(self, verdict: Verdict) -> list[Outcome]:
        """Return the outcomes of a stored crash once all its inputs have run without a failure."""
        suspect, outcome = verdict.suspect, verdict.outcome
        job, crash = suspect.job, self._stored(suspect.regression)
        if crash is None:  # it was removed or merged in the meantime
            return []
        if verdicts := self._examples.get((job.name, suspect.regression)):
            verdicts[suspect.data] = verdict
            if not all(verdicts.values()):
                return []
            passes = {
                data: each.outcome for data, each in verdicts.items() if each and each.outcome
            }
            fixed = [
                data for data in passes if not replay_evidence.gap_in(passes[data], job, crash)
            ]
            if fixed:
                crashes.add(self._home, crash.id, lambda known: without_examples(known, fixed))
            inputs = {crash.data, *(sample.data for sample in crash.other_samples)}
            return [*passes.values()] if inputs <= passes.keys() else []
        if outcome is None:
            return []
        sample = rechecks.next_sample(self._home, crash.id, suspect.data)
        if sample is not None and not replay_evidence.gap_in(outcome, job, crash):
            self._trials.add(dataclasses.replace(suspect, data=sample))
            return []
        return [outcome]

    def _stored(self, name: str) -> Crash | None:
        known = pending.known(self._home, (name,))
        return known if isinstance(known, Crash) else None

    def _judge_kept(self, verdict: Verdict, decided: Rulings) -> Iterator[Evidence | Noticed]:
        job, name, outcome = verdict.suspect.job, verdict.suspect.regression, verdict.outcome
        if verdict.failed:
            yield Evidence(Owed.KEPT_INPUT, (name,), True, "it was replayed and failed")
            return
        if outcome is None:
            self.unreplayed.append((job, name))
            reason = "the run ended before it was replayed: give the run more time"
            yield Evidence(Owed.KEPT_INPUT, (name,), False, reason)
            return
        for kind, test in outcome.caveats:
            if kind is Kind.NOT_SELECTED:
                yield Evidence(Owed.UNSELECTED_INPUT, (name,), False, f"{test} is not selected")
                return
        crash = self._stored(regressions.crash_of(name))
        if crash is not None and (job.name, name) in self._due:
            self._recheck(job, crash)
        needs = replay_evidence.needs_of_kept(job, name, crash)
        if gap := replay_evidence.gap_in(outcome, job, None, needs):
            self.unreplayed.append((job, name))
            reason = f"{gap.reason}; if that is intended, delete the input"
            yield Evidence(Owed.KEPT_INPUT, (name,), False, reason)
            return
        yield Evidence(Owed.KEPT_INPUT, (name,), True, "it was replayed and passed")
        # A package can have several subjects, of which only one has the bug.
        others = self._not_passed[regressions.crash_of(name), job.package]
        others.discard((job.name, name))
        if not others:
            yield from self._withdrawals(verdict.suspect, decided)

    def _withdrawals(self, suspect: Suspect, decided: Rulings) -> Iterator[Noticed]:
        """Yield the advice to withdraw the acceptance of a crash whose input has passed."""
        job, name = suspect.job, regressions.crash_of(suspect.regression)
        for accepted in decided.accepted:
            if (accepted.crash, accepted.package) == (name, job.package):
                yield Noticed(_no_more(job, accepted))

    def _judge_stored(
        self, suspect: Suspect, outcomes: list[Outcome], tries: int
    ) -> Iterator[Noticed]:
        before = self._stored(suspect.regression)
        if before is None:  # it was removed or merged in the meantime
            return
        crash, gap = replay_evidence.record(self._home, suspect.job, before, outcomes, tries)
        if gap is None:
            if crash.state == "fixed" and before.state != "fixed":
                self.fixed.append(crash.id)
                yield Noticed(f"{crash.id} is fixed: {crash.title}")
        elif crash.state != "fixed" and not (before.gap and before.gap.reason == gap.reason):
            state = "is allowed" if gap.is_allowed else "stays open"
            yield Noticed(f"{crash.id} {state}: {gap.reason}")


def _no_more(job: Job, accepted: Accepted) -> str:
    version = f" {job.subject_version}" if job.subject_version else ""
    return (
        f"{accepted.crash} ({accepted.title}) no longer reproduces in {job.package}{version}; it "
        f"was accepted: {accepted.reason}; withdraw that with `triage accept {accepted.crash} "
        "--undo`"
    )
