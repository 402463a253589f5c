"""Records where each job of a distributed run can run, where it runs, and the time that it had."""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.distributed.coordinator.allocation import MOST_JOBS, Demand, allocate
from fuzzfarm.harness.distributed.messages import SLICE_S
from fuzzfarm.harness.workers.scheduler import TimeAccount, charge, pulls

LONGEST_TURN_S: Final = 60.0
"""The time after which a job makes room for one that has waited, if the cluster is crowded."""


class Work(NamedTuple):
    """The facts about a job that its allocation depends on. See `Demand` for the flags."""

    name: str
    weight: float = 1.0
    is_finite: bool = False
    needs_core: bool = False
    is_parallel: bool = True


@dataclasses.dataclass(slots=True)
class _Job:
    work: Work
    account: TimeAccount
    pull: float
    discoveries: int = 0
    reach: int = 0
    shares: dict[str, float] = dataclasses.field(default_factory=dict)
    """The job's cores on each node that holds it."""
    load: float = 0.0
    """The sum of `shares`."""
    hosts: Counter[str] = dataclasses.field(default_factory=Counter)


@dataclasses.dataclass(slots=True)
class _Node:
    host: str
    cores: int
    runnable: set[str]
    since_s: dict[str, float] = dataclasses.field(default_factory=dict)
    """The time at which the node took each job that it holds."""
    is_working: bool = False


class JobBoard:
    """The unfinished jobs and the nodes. Its cost per slice is independent of the node count."""

    def __init__(self, jobs: Sequence[Work], budget_s: float) -> None:
        self._jobs = {it.name: _Job(it, TimeAccount(weight=it.weight), it.weight) for it in jobs}
        self._nodes: dict[str, _Node] = {}
        self._budget_s = budget_s
        self._cores = 0
        """The number of cores of the nodes that have asked for work."""

    @property
    def unfinished(self) -> Collection[str]:
        """The names of the jobs that still have work."""
        return self._jobs.keys()

    @property
    def has_nodes(self) -> bool:
        """Whether any node is ready or is being prepared."""
        return bool(self._nodes)

    def runnable(self, node: str) -> set[str]:
        """Return the unfinished jobs that a node can run."""
        return self._nodes[node].runnable & self._jobs.keys()

    def add(self, node: str, host: str, cores: int) -> None:
        """Add a node if it is new. It can run every job until `exclude` is called."""
        if node in self._nodes:
            return
        self._nodes[node] = _Node(host, cores, set(self._jobs))
        for job in self._jobs.values():
            job.reach += cores

    def exclude(self, node: str, jobs: Collection[str]) -> None:
        """Record that a node cannot run these jobs."""
        state = self._nodes[node]
        for name in state.runnable.intersection(jobs):
            state.runnable.remove(name)
            if name in self._jobs:
                self._set_share(node, name, 0.0)
                self._jobs[name].reach -= state.cores
            state.since_s.pop(name, None)

    def remove(self, node: str) -> None:
        """Remove a node. Its jobs, also finite ones, become free for the others."""
        if node not in self._nodes:
            return
        self.exclude(node, tuple(self._nodes[node].runnable))
        state = self._nodes.pop(node)
        self._cores -= state.cores * state.is_working

    def end(self, node: str, jobs: Collection[str]) -> set[str]:
        """Record that these jobs have ended on a node, and return those for which that is news.

        A finite job is then finished. A node cannot end one that it does not hold.
        """
        held = self._nodes[node].since_s
        ended = {
            name
            for name in self.runnable(node).intersection(jobs)
            if name in held or not self._jobs[name].work.is_finite
        }
        self.exclude(node, ended)
        for name in ended:
            if self._jobs[name].work.is_finite:
                self.close(name)
        return ended

    def close(self, job: str) -> None:
        """Remove a job that no node holds, for the rest of the run."""
        del self._jobs[job]

    def stop(self, job: str) -> None:
        """Take a job from all nodes, for the rest of the run."""
        for node in self._nodes:
            self.exclude(node, (job,))
        self.close(job)

    def homeless(self) -> list[str]:
        """Return the unfinished jobs that none of the nodes can run."""
        return [name for name, job in self._jobs.items() if not job.reach]

    def account(self, passed_s: float, discoveries: Callable[[str], int]) -> None:
        """Charge the jobs for the last `passed_s` seconds, and update their pulls."""
        for name, job in self._jobs.items():
            if job.shares:
                before, job.discoveries = job.discoveries, discoveries(name)
                found = job.discoveries - before
                job.account = charge(job.account, job.load * passed_s, found, job.pull)
        jobs = list(self._jobs.values())
        for job, pull in zip(jobs, pulls([job.account for job in jobs]), strict=True):
            job.pull = pull

    def assign(self, node: str, now_s: float) -> Mapping[str, float]:
        """Return the jobs of a node's next slice with their weights, and record them."""
        state = self._nodes[node]
        self._cores += state.cores * (not state.is_working)
        state.is_working = True
        total = sum(job.pull for job in self._jobs.values() if job.reach)
        demands = [
            self._demand(job, node, self._cores * job.pull / total, now_s)
            for name, job in self._jobs.items()
            if name in state.runnable
        ]
        # Aim for two turns for each job within the budget.
        rounds = max(1.0, len(self._jobs) / (MOST_JOBS * self._cores))
        turn_s = min(max(self._budget_s / (2 * rounds), SLICE_S), LONGEST_TURN_S)
        shares = allocate(demands, state.cores, turn_s)
        for name in {*state.since_s, *shares}:
            self._set_share(node, name, shares.get(name, 0.0))
        state.since_s = {name: state.since_s.get(name, now_s) for name in shares}
        return shares

    def _demand(self, job: _Job, node: str, target: float, now_s: float) -> Demand:
        state, work = self._nodes[node], job.work
        is_held = node in job.shares
        is_elsewhere = len(job.shares) > is_held  # a sum of floats does not return to 0 exactly
        return Demand(
            name=work.name,
            target=target,
            reach=job.reach,
            elsewhere=max(job.load - job.shares.get(node, 0.0), 1e-9) if is_elsewhere else 0.0,
            is_on_host=job.hosts[state.host] > is_held,
            held_s=now_s - state.since_s[work.name] if is_held else None,
            virtual_s=job.account.virtual_s,
            is_finite=work.is_finite,
            needs_core=work.needs_core,
            is_parallel=work.is_parallel,
        )

    def _set_share(self, node: str, name: str, share: float) -> None:
        job = self._jobs[name]
        before = job.shares.pop(node, 0.0)
        job.load += share - before
        job.hosts[self._nodes[node].host] += bool(share) - bool(before)
        if share:
            job.shares[node] = share
