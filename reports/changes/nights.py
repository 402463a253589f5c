"""Divides runs into nights. A night is one round of the jobs, whatever the dates of its runs.

An event log does not record whether a schedule or a person started its run. Reports therefore never
print the word "night": they give the number of runs and the time at which these began.
"""

from __future__ import annotations

import dataclasses
import itertools
import re
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from fuzzfarm.harness.events.events import JobFinished
from fuzzfarm.reports.fold import LoggedRun

PAUSE_S: Final = 8 * 3600
"""The time without any run after which another night begins."""
DUE_S: Final = 20 * 3600
"""The time after the start of a night from which all its jobs are expected again."""
_LANE: Final = re.compile(r"#\d+$")


@dataclasses.dataclass(slots=True)
class Night:
    """The runs of one night, oldest first."""

    runs: list[LoggedRun]
    is_partial: bool = False
    """Whether these are extra runs of some jobs between two nights, such as manual ones."""

    @property
    def start_s(self) -> float:
        """The Unix time of the first event."""
        return min(run.first_s or 0.0 for run in self.runs)

    @property
    def end_s(self) -> float:
        """The Unix time of the last event."""
        return max(run.last_s or 0.0 for run in self.runs)

    @property
    def jobs(self) -> set[str]:
        """The names of the jobs, without lanes."""
        return {job for run in self.runs for job in jobs_of(run)}

    @property
    def executions(self) -> int:
        """The executions of all jobs."""
        totals = (job.totals for run in self.runs for job in run.jobs.values())
        return sum(total.executions for total in totals if total)


def without_lane(job: str) -> str:
    """Return the name that all workers of a job share."""
    return _LANE.sub("", job)


def jobs_of(run: LoggedRun) -> set[str]:
    """Return the names of a run's jobs, without lanes."""
    return set(map(without_lane, run.jobs))


def finished_lanes(run: LoggedRun) -> dict[str, list[JobFinished]]:
    """Return the final events of each job that has finished."""
    lanes: dict[str, list[JobFinished]] = {}
    for name, job in run.jobs.items():
        if job.finished:
            lanes.setdefault(without_lane(name), []).append(job.finished)
    return lanes


def divided(runs: Iterable[LoggedRun], together: Collection[str] = ()) -> list[Night]:
    """Return the nights, oldest first. The runs named in `together` are known to be one."""
    dated = [run for run in runs if run.first_s is not None]
    dated.sort(key=lambda run: (run.first_s, run.name))
    known = Night([run for run in dated if run.name in together])
    if not known.runs:
        return _marked(_inferred(dated))
    others = [run for run in dated if run.name not in together]
    earlier = sum((run.first_s or 0.0) <= known.end_s for run in others)
    return _marked([*_inferred(others[:earlier]), known, *_inferred(others[earlier:])])


def _inferred(runs: Sequence[LoggedRun]) -> list[Night]:
    nights: list[Night] = []
    for run in runs:
        if not nights or (run.first_s or 0.0) - nights[-1].end_s >= PAUSE_S:
            nights.append(Night([run]))
            continue
        current = nights[-1]
        repeated = [at for at, earlier in enumerate(current.runs) if _repeats(run, earlier)]
        is_incomplete = repeated and len(nights) > 1 and current.jobs < nights[-2].jobs
        current.runs.append(run)
        if repeated:
            start = len(current.runs) - 1
            # A manual run shortly before a night must not take that night's first runs with it.
            if is_incomplete:
                start = _after_longest_pause(current.runs, repeated[-1])
            nights[-1:] = Night(current.runs[:start]), Night(current.runs[start:])
    return nights


def _after_longest_pause(runs: Sequence[LoggedRun], since: int) -> int:
    """Return the index of the run that follows the longest pause after the run at `since`."""
    later = range(since + 1, len(runs))
    return max(later, key=lambda at: (runs[at].first_s or 0.0) - (runs[at - 1].last_s or 0.0))


def _marked(nights: list[Night]) -> list[Night]:
    """Set `is_partial` where jobs were left out that were not due, or that ran soon afterwards."""
    full = None
    for night, following in itertools.zip_longest(nights, nights[1:]):
        if full and _selects_less(night, full):
            is_made_up = (
                following is not None
                and following.start_s - night.end_s < PAUSE_S
                and following.jobs >= full.jobs
            )
            night.is_partial = is_made_up or night.start_s - full.start_s < DUE_S
        if not night.is_partial:
            full = night
    return nights


def _selects_less(night: Night, full: Night) -> bool:
    """Return whether a night has fewer jobs because it repeats few of the commands."""
    selections = [set(run.started.selections) for run in night.runs if run.started]
    repeated = [
        run for run in full.runs if run.started and set(run.started.selections) in selections
    ]
    return len(night.jobs) < len(full.jobs) and 2 * len(Night(repeated).jobs) <= len(full.jobs)


def _repeats(run: LoggedRun, earlier: LoggedRun) -> bool:
    """Return whether a run does the work of an earlier one again."""
    if (run.first_s or 0.0) < (earlier.last_s or 0.0):
        return False  # a matrix may run one selection on several machines at once
    if (
        run.started
        and earlier.started
        and {*run.started.selections} & {*earlier.started.selections}
    ):
        return True
    # Different selections of one night may have some of their jobs in common.
    jobs = jobs_of(run)
    earlier_jobs = jobs_of(earlier)
    return bool(jobs and earlier_jobs) and (jobs <= earlier_jobs or earlier_jobs <= jobs)
