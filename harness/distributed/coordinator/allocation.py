"""Decides which jobs a node works on in its next slice. Everything here is a pure function.

Each job has a target: its share of the cluster's cores, by its pull (see `workers.scheduler`). A
node takes first the jobs that run nowhere else, and then those that are furthest below their
target. It prefers the jobs that it already holds, because their workers are warm.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final, NamedTuple

FEWEST_JOBS: Final = 2
"""The jobs that a node may always hold for each core, so that weights alone can move the budget."""
MOST_JOBS: Final = 8
"""The most jobs that a node holds for each core. Further jobs take turns."""
STICKINESS: Final = 0.5
"""The number of cores by which a job must be further below its target to replace a warm one."""
FLOOR: Final = 0.05
"""The part of its target, or of the node if that is less, that a held job always asks for."""


class Demand(NamedTuple):
    """An unfinished job that a node can run, as that node sees it."""

    name: str
    target: float
    """The number of cores that the job should have in the whole cluster. It is above 0."""
    reach: int
    """The total number of cores of the nodes that can run the job, including this one."""
    elsewhere: float = 0.0
    """The number of cores that the job has on other nodes."""
    is_on_host: bool = False
    """Whether another node on the same machine holds the job."""
    held_s: float | None = None
    """The time for which this node has held the job, or None if it does not hold it."""
    virtual_s: float = 0.0
    """The time that the job has had on all nodes, divided by its pull."""
    is_finite: bool = False
    """Whether the job ends by itself. It then runs on one node, and stays there."""
    needs_core: bool = False
    """Whether the job measures real time. It then has a core to itself, as in a local run."""
    is_parallel: bool = True
    """Whether several workers of the job may run on one machine."""

    @property
    def is_held(self) -> bool:
        """Whether this node holds the job."""
        return self.held_s is not None

    @property
    def deficit(self) -> float:
        """The number of cores that this node would have to give the job to meet its target."""
        return self.target - self.elsewhere


def allocate(demands: Sequence[Demand], cores: int, turn_s: float) -> dict[str, float]:
    """Return the jobs for a node with this many cores, and the number of cores for each.

    A job that runs on no other node keeps its place for at least `turn_s`, unless a job needs the
    whole core.
    """
    allowed = [job for job in demands if job.is_held or not _is_taken(job)]
    finite = _finite(allowed, _fair_count([it for it in demands if it.is_finite], cores), cores)
    pinned = [job for job in finite if not job.needs_core]
    dedicated = [job for job in finite if job.needs_core]
    endless = [job for job in allowed if not job.is_finite]
    sharing = [job for job in endless if not job.needs_core]
    dedicated += [job for job in endless if job.needs_core and job.is_held]
    for job in sorted(endless, key=lambda job: (job.elsewhere > 0, -job.deficit)):
        is_wanted = not job.elsewhere or job.deficit >= 1 or not sharing
        if (
            job.needs_core
            and not job.is_held
            and is_wanted
            and len(dedicated) + bool(pinned) < cores
        ):
            dedicated.append(job)
    free = cores - len(dedicated)
    result = {job.name: 1.0 for job in dedicated}
    if free > 0:
        seats = min(max(_fair_count(demands, cores), FEWEST_JOBS * free), MOST_JOBS * free)
        chosen = _sharing(sharing, seats - len(pinned), free, turn_s)
        result.update(_shares([*pinned, *chosen], free))
    return result


def _is_taken(job: Demand) -> bool:
    """Return whether the job's workers on other nodes rule out one on this node."""
    return job.elsewhere > 0 if job.is_finite else job.is_on_host and not job.is_parallel


def _fair_count(demands: Sequence[Demand], cores: int) -> int:
    """Return how many of the jobs a node must hold, so that the cluster holds all of them."""
    return math.ceil(sum(cores / job.reach for job in demands) - 1e-9)


def _finite(allowed: Sequence[Demand], fair: int, cores: int) -> list[Demand]:
    """Return the finite jobs that the node holds, and new ones up to its fair count."""
    chosen = [job for job in allowed if job.is_finite and job.is_held]
    taken = sum(job.needs_core and job.is_held for job in allowed)
    pinned = sum(not job.needs_core for job in chosen)
    for job in sorted(allowed, key=lambda job: job.reach):  # few other nodes can run the first
        if not job.is_finite or job.is_held or len(chosen) >= max(fair, 1):
            continue
        more_taken, more_pinned = taken + job.needs_core, pinned + (not job.needs_core)
        if more_pinned <= MOST_JOBS * (cores - more_taken):
            chosen.append(job)
            taken, pinned = more_taken, more_pinned
    return chosen


def _sharing(jobs: Sequence[Demand], seats: int, cores: int, turn_s: float) -> list[Demand]:
    """Return up to `seats` jobs that share `cores` cores."""

    def rank(job: Demand) -> tuple[int, float, int]:
        if job.elsewhere:
            return 2, -job.deficit - STICKINESS * job.is_held, job.reach
        has_turn = job.held_s is not None and job.held_s < turn_s
        return 0 if has_turn else 1, job.virtual_s, job.reach

    chosen: list[Demand] = []
    usable = 0
    for job in sorted(jobs, key=rank):
        is_wanted = job.is_held or not job.elsewhere or job.deficit > STICKINESS or usable < cores
        if is_wanted and len(chosen) < seats:
            chosen.append(job)
            usable += cores if job.is_parallel else 1
    return chosen


def _shares(jobs: Sequence[Demand], cores: int) -> dict[str, float]:
    """Divide the cores in proportion to the deficits. A job with one worker gets at most one."""
    wishes = {job.name: max(job.deficit, FLOOR * min(job.target, cores)) for job in jobs}
    shares: dict[str, float] = {}
    left = float(cores)
    for job in sorted(jobs, key=lambda job: (job.is_parallel and not job.is_finite, -job.deficit)):
        share = left * wishes[job.name] / sum(wishes.values())
        shares[job.name] = share if job.is_parallel and not job.is_finite else min(share, 1.0)
        left -= shares[job.name]
        del wishes[job.name]
    return shares
