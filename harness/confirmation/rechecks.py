"""Selects the stored crashes that a run replays because the code under test has changed."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.crashes import pending
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash, Trial, tried
from fuzzfarm.harness.crashes.succession import is_outdated
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job

MOST: Final = 50
"""The maximum number of crashes per job that a run replays. The smallest inputs come first."""


def names_of(job: Job) -> list[str]:
    """Return the job's selection without a version, such as `resp:parse@redis-py`.

    For a server, the selections by address that older crashes have follow.
    """
    selected = job.selected
    subjects = (selected.subject_name, *job.server_names[1:])
    return [f"{selected.found.name}:{selected.check_name}@{subject}" for subject in subjects]


def due(stored: Sequence[Crash], job: Job) -> list[Crash]:
    """Return the crashes of the job's check and subject that were never replayed on this code,
    or not under the current fingerprint rules.

    Hangs that were replayed before are left to `triage verify`, because each one would take its
    whole time limit.
    """
    names = names_of(job)
    mine = [
        crash
        for crash in stored
        if crash.example.selection.partition("==")[0] in names
        and not crash.example.requirements
        and (crash.kind != "hang" or not crash.trials)
        and not (_was_replayed(crash, job) and (crash.state == "fixed" or not is_outdated(crash)))
    ]
    return sorted(mine, key=lambda crash: (len(crash.data), crash.id))[:MOST]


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


def passed(home: Home, job: Job, crash: str, tries: int) -> Crash:
    """Record that the crash did not reproduce on the job's code, and return the updated crash."""
    trial = replay_cases.trial(job, 0, tries)
    return crashes.add(home, crash, lambda known: tried(known, trial))


def next_sample(home: Home, crash: str, data: bytes) -> bytes | None:
    """Return the input of an unnamed crash to replay after `data` has passed, or None."""
    known = pending.known(home, (crash,))
    inputs = (
        [known.data, *(it.data for it in known.other_samples)] if isinstance(known, Crash) else []
    )
    return dict(itertools.pairwise(inputs)).get(data)


def _was_replayed(crash: Crash, job: Job) -> bool:
    return any(_is_of(trial, job) for trial in crash.trials.values())


def _is_of(trial: Trial, job: Job) -> bool:
    return (trial.version, trial.source) == (job.subject_version, job.source)
