"""Selects the stored crashes that a run replays because the code under test has changed."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.crashes import pending
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.harness.crashes.succession import is_outdated
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery.own_code import named_in

MOST: Final = 50
"""The maximum number of crashes per job that a run replays. The smallest inputs come first."""


def names_of(job: Job) -> list[str]:
    """Return the job's selection without a version, such as `resp:parse@redis-py`.

    For a server, the selections by address that older crashes have follow.
    """
    selected = job.selected
    subjects = (selected.subject_name, *job.server_names[1:])
    return [f"{selected.found.name}:{selected.check_name}@{subject}" for subject in subjects]


def stored_for(home: Home, jobs: Sequence[Job]) -> list[Crash | crashes.Problem]:
    """Return the stored crashes among which those of the jobs are."""
    names = {name for job in jobs for name in names_of(job)}
    # A crash that was found before its exception was allowed has another selection.
    allows = any(key in named_in(name)[1] for name in names for key in replay_cases.ALLOWING)
    return list(crashes.crashes(home, () if allows else names))


def due(stored: Sequence[Crash], job: Job) -> list[Crash]:
    """Return the crashes of the job's check and subject that were never replayed on this code,
    or not under the current fingerprint rules.

    Hangs that were replayed before are left to `triage verify`, because each one would take its
    whole time limit.
    """
    names = names_of(job)
    mine = [crash for crash in stored if _is_due(crash, job, names)]
    return sorted(mine, key=lambda crash: (len(crash.data), crash.id))[:MOST]


def _is_due(crash: Crash, job: Job, names: Sequence[str]) -> bool:
    if crash.example.requirements or (crash.kind == "hang" and crash.trials):
        return False
    selection = crash.example.selection.partition("==")[0]
    has_new_settings = selection not in names
    if has_new_settings and replay_cases.as_configured(selection) not in names:
        return False
    if not _was_replayed(crash, job) or crash.gap is not None:
        return True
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


def next_sample(home: Home, crash: str, data: bytes) -> bytes | None:
    """Return the input of an unnamed crash to replay after `data` has passed, or None."""
    known = pending.known(home, (crash,))
    inputs = (
        [known.data, *(it.input for it in known.other_samples)] if isinstance(known, Crash) else []
    )
    return dict(itertools.pairwise(inputs)).get(data)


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
