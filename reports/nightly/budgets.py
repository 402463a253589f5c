"""Divides the total budget of a night between its jobs, as a run does between its checks."""

from __future__ import annotations

import contextlib
import dataclasses
import math
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.corpora import history_files, priorities
from fuzzfarm.harness.corpora.code_changes import ChangeNearness, change_in
from fuzzfarm.harness.corpora.history import History
from fuzzfarm.harness.corpora.priorities import Standing, Yield
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.nightly.jobs import NightlyJob
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

LEAST_MINUTES: Final = 1.0
"""The budget that a job keeps in any case, unless that is more than half of an equal share."""
CATCH_UP_FACTOR: Final = 3
"""The factor by which a budget exceeds the time that the job took to start and replay."""
_PRECEDENCE: Final = (Yield.FINDING, Yield.UNKNOWN, Yield.QUIET, Yield.SATURATED)
"""The order in which the states of a job's checks decide on that of the job."""
_REASONS: Final = {Yield.FINDING: "recent finds", Yield.SATURATED: "saturated"}


def shared_out(
    jobs: Sequence[NightlyJob], registry: Registry, home: Home, total_minutes: float = math.inf
) -> list[NightlyJob]:
    """Return the jobs with new budgets that add up to the total, or else to the same as before."""
    timed = [job for job in jobs if job.minutes is not None]
    stored = history_files.read_all(home)
    if not timed or (total_minutes == math.inf and not stored):
        return [*jobs]
    if total_minutes == math.inf:
        total_minutes = sum(job.minutes or 0.0 for job in timed)
    histories = [_histories_of(job, registry, stored) if stored else [] for job in timed]
    standings = [*map(_standing, histories)]
    floors = [_floor(own, total_minutes / len(timed)) for own in histories]
    budgets = divided(total_minutes, priorities.factors(standings), floors)
    changed = {
        job: dataclasses.replace(job, minutes=float(f"{minutes:.4g}"), reason=_reason(standing))
        for job, minutes, standing in zip(timed, budgets, standings, strict=True)
    }
    return [changed.get(job, job) for job in jobs]


def divided(total: float, weights: Sequence[float], floors: Sequence[float]) -> list[float]:
    """Divide a total by weight, such that no part is below its floor. The floors must fit.

    >>> divided(10, [6, 2, 0.1], [1, 1, 2])
    [6.0, 2.0, 2]
    """
    parts = [*floors]
    waiting = sorted(range(len(parts)), key=lambda index: weights[index] / floors[index])
    while waiting:
        weight = sum(weights[index] for index in waiting)
        index = waiting.pop(0)
        parts[index] = max(total * weights[index] / weight, floors[index])
        total -= parts[index]
    return parts


def _histories_of(
    job: NightlyJob, registry: Registry, stored: Mapping[str, History]
) -> list[History]:
    """Return the history of each check of a job, which is empty for one that has not run."""
    names: list[str] = []
    for selection in (selection for text in job.select for selection in selections_of(text)):
        found = [selection]
        if selection not in stored:
            with contextlib.suppress(FarmError):  # the job itself will report the error
                selected = select([selection], registry.collecting([]))
                # A check that needs a missing program never runs, and must not count as new.
                found = [item.name for item in selected if item.name in stored] or found
        names += found
    return [stored.get(name, History()) for name in names]


def _standing(histories: Sequence[History]) -> Standing:
    changes = [change_in(history.files) for history in histories]
    states = [*map(priorities.planned_yield, histories, changes)]
    state = min(states, key=_PRECEDENCE.index, default=Yield.UNKNOWN)
    return Standing(state, max(changes, default=ChangeNearness.NONE))


def _floor(histories: Sequence[History], equal_minutes: float) -> float:
    """Return the minutes in which a job can replay what it owes, and then fuzz for a while."""
    needed_s = 0.0
    for history in histories:
        catch_up_s = history.runs[-1].catch_up_s if history.runs else None
        if catch_up_s is None:
            return equal_minutes if history.edges else equal_minutes / 2
        needed_s += CATCH_UP_FACTOR * catch_up_s
    return min(equal_minutes, max(needed_s / 60, min(LEAST_MINUTES, equal_minutes / 2)))


def _reason(standing: Standing) -> str:
    changed = "" if standing.change is ChangeNearness.NONE else "changed code"
    return ", ".join(filter(None, (_REASONS.get(standing.state), changed)))
