"""Selects the stored crashes that a run replays."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.crashes import pending, witnesses
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.harness.crashes.examples import selection_for
from fuzzfarm.harness.crashes.succession import is_outdated
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.witness_replays import selects
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.planning.request import UNFILED
from fuzzfarm.harness.runs import verdicts
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.own_code import named_in

MOST_SETTLED: Final = 50
"""The number of fixed and allowed crashes of a job that one run replays."""
HANG_SHARE: Final = 0.1
"""The share of the budget that the replays of a job's hangs may take."""


def names_of(job: Job) -> list[str]:
    """Return the job's selection without a version, such as `resp:parse@redis-py`.

    For a server, the selections by address that older crashes have follow.
    """
    selected = job.selected
    subjects = (selected.subject_name, *job.server_names[1:])
    return [f"{selected.found.name}:{selected.check_name}@{subject}" for subject in subjects]


def stored_for(home: Home, jobs: Sequence[Job]) -> list[Crash | crashes.DamagedCrash]:
    """Return the stored crashes among which those of the jobs are."""
    names = {name for job in jobs for name in names_of(job)}
    # A crash that was found before its exception was allowed has another selection.
    allows = any(key in named_in(name)[1] for name in names for key in replay_cases.ALLOWING)
    # A test can be selected by its file, its folder or its name.
    has_tests = any(job.usual_engine.inputs.test_name for job in jobs)
    return list(crashes.crashes(home, () if allows or has_tests else names))


def due(stored: Sequence[Crash], job: Job) -> list[Crash]:
    """Return all open crashes of a job, and then some settled ones whose code has changed."""
    mine = sorted(
        (crash for crash in stored if inputs_for(crash, job)),
        key=lambda crash: (crash.kind == "hang", len(crash.data), crash.id),
    )
    settled = [crash for crash in mine if not crash.is_open and _needs_replay(crash, job)]
    # Those that have waited longest come first, so that each has its turn.
    settled.sort(key=lambda crash: max((each.time_s for each in crash.trials.values()), default=0))
    return [*(crash for crash in mine if crash.is_open), *settled[:MOST_SETTLED]]


def postponed(crashes: Sequence[Crash], job: Job, options: Options) -> set[str]:
    """Return the IDs of the crashes whose replays are slow, and cannot change the verdict."""
    # A gate asks its base about each crash, unless an issue shows that it is not the change's.
    fail_on = (*options.fail_on, UNFILED) if options.compare_with_base else options.fail_on
    crashes = [crash for crash in crashes if not verdicts.needs_verdict(crash, job, fail_on)]
    able = job.usual_engine.capabilities
    if able.repeats_trials or able.is_finite:
        return {crash.id for crash in crashes if not _needs_replay(crash, job)}
    hangs = [crash for crash in crashes if crash.kind == "hang" and crash.trials and crash.is_open]
    hangs.sort(key=lambda crash: max(trial.time_s for trial in crash.trials.values()))
    time_s = 0 if options.mode.is_deterministic else HANG_SHARE * options.budget_s
    return {crash.id for crash in hangs[int(time_s / job.selected.check.timeout_s) :]}


def is_own(crash: Crash, job: Job) -> bool:
    """Return whether the crash's example belongs to the job."""
    example = crash.example.witness
    return example.selection in names_of(job) or selects(job, example)


def inputs_for(crash: Crash, job: Job) -> list[bytes]:
    """Return the examples of a crash that belong to a job, or else its smallest witness there."""
    if crash.example.requirements not in ((), job.with_):
        return []
    inputs = [crash.data] if is_own(crash, job) else []
    for sample in crash.other_cases:
        if selects(job, witnesses.of(sample.input, selection_for(crash, sample), 0.0)):
            inputs.append(sample.input)
    if inputs or not crash.is_open:
        return inputs
    others = (witness.input for witness in crash.witnesses if selects(job, witness))
    return sorted(others, key=len)[:1]


def _needs_replay(crash: Crash, job: Job) -> bool:
    """Return whether a crash has no verdict on this code, these settings and today's rules."""
    if not _was_replayed(crash, job) or crash.gap is not None:
        return True
    has_new_settings = crash.example.witness.selection not in names_of(job)
    return crash.state != "fixed" and (has_new_settings or is_outdated(crash))


def reproduced(job: Job) -> tuple[str, ...]:
    """Return the fingerprints of the job's crashes that have reproduced and are not fixed."""
    stored = crashes.crashes(Home(job.home), names_of(job)) if job.home else ()
    mine = [it for it in stored if isinstance(it, Crash) and it.package == job.package]
    return tuple(it.fingerprint for it in mine if it.example.failed and it.state != "fixed")


def confirmed(home: Home, job: Job, crash: str) -> Crash | None:
    """Return a stored crash if each of its replays on the job's code has failed, or else None."""
    known = pending.known(home, (crash,))
    if not isinstance(known, Crash) or not 0 < known.example.failed == known.example.tries:
        return None
    trials = [trial for trial in known.trials.values() if _is_of(trial, job)]
    return known if trials and all(trial.failed for trial in trials) else None


def has_failed_on(crash: Crash, job: Job) -> bool:
    """Return whether the latest verdict on a crash is a failure on today's code."""
    trials = [trial for trial in crash.trials.values() if _is_of(trial, job)]
    is_current = _was_replayed(crash, job) and crash.gap is None and not is_outdated(crash)
    return is_current and max(trials, key=lambda trial: trial.time_s).failed > 0


def _was_replayed(crash: Crash, job: Job) -> bool:
    """Return whether the latest replay ran this code. An earlier one no longer sets the state."""
    trials = [
        trial
        for trial in crash.trials.values()
        if trial.version == job.subject_version or (trial.packages and job.packages)
    ]
    return bool(trials) and _is_of(max(trials, key=lambda trial: trial.time_s), job)


def _is_of(trial: Trial, job: Job) -> bool:
    if job.packages and job.packages.differ_from(trial.packages, trial.time_s):
        return False
    return (trial.version, trial.source) == (job.subject_version, job.source)
