"""Crashes that a run looks at again because the code that it runs is not what they were tried
on."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash, Trial, tried
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.plan import Job

MOST: Final = 50
"""Crashes of one job that a run looks at again, those with the smallest inputs."""


def name_of(job: Job) -> str:
    """What the job's crashes failed on, without a version: `resp:parse@redis-py`."""
    selected = job.selected
    return f"{selected.found.name}:{selected.check_name}@{selected.subject_name}"


def due(stored: Sequence[Crash], job: Job) -> list[Crash]:
    """Crashes of the job's check and subject that were never tried on this code. Hangs are left to
    `triage verify`: each would take its whole time."""
    name = name_of(job)
    mine = [
        crash
        for crash in stored
        if crash.example.selection.partition("==")[0] == name
        and not crash.example.requirements
        and crash.kind != "hang"
        and crash.trials
        and not any(_is_of(trial, job) for trial in crash.trials.values())
    ]
    return sorted(mine, key=lambda crash: (len(crash.data), crash.id))[:MOST]


def passed(home: Home, job: Job, crash: str, tries: int) -> Crash:
    """The crash with a trial on the job's code in which nothing failed, stored."""
    trial = Trial(job.subject_version, time.time(), 0, tries, source=job.source)
    return crashes.add(home, crash, lambda known: tried(known, trial))


def _is_of(trial: Trial, job: Job) -> bool:
    return (trial.version, trial.source) == (job.subject_version, job.source)
