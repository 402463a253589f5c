"""Folds the workers of one job on all nodes into the figures and the health of one job.

Executions and times add up. Branches and features are the largest counts of any worker, which are
lower bounds of their union. A job passes the health check if it passes on one node.
"""

from __future__ import annotations

import dataclasses
import time
from collections import Counter
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.corpora.history import Discovery, History, RunEntry
from fuzzfarm.harness.events.events import (
    JobFinished,
    JobNotTested,
    JobRefused,
    Progress,
    SuiteTestFinished,
)
from fuzzfarm.harness.events.records import rule_counts
from fuzzfarm.harness.output import rejections
from fuzzfarm.harness.runs.estimate import EXHAUSTED, LOADING, estimated
from fuzzfarm.harness.runs.job_history import JobHistory
from fuzzfarm.harness.runs.plateau import Lull

MOST_OF_THE_BUDGET: Final = 0.8
"""The share of the budget after which a job counts as tested although its nodes were lost."""
REPLAYED: Final = 10
"""The executions for each stored input after which a worker has run them all."""
_NOTHING: Final = JobFinished(0, 0, 0, 0, 0, 0.0, 0.0, 0.0, None, 0, 0)


@dataclasses.dataclass(slots=True)
class Lane:
    """One worker of a job, under one supervisor of one node."""

    node: str
    figures: JobFinished = _NOTHING
    executions_per_s: float = 0.0
    deaths: int = 0
    is_final: bool = False
    """Whether `figures` are the worker's last ones, rather than those of its latest progress."""
    is_checked: bool = False
    """Whether the node has run the health check, so that it would have reported a problem."""
    problem: JobNotTested | None = None
    refusal: JobRefused | None = None
    tests: dict[str, SuiteTestFinished] = dataclasses.field(default_factory=dict)

    def note(self, progress: Progress) -> None:
        """Take the figures of a progress event."""
        self.executions_per_s = progress.executions_per_s
        self.figures = _NOTHING._replace(
            executions=progress.executions,
            edges=progress.edges,
            features=progress.features,
            active_s=progress.active_s,
            slowest_s=progress.slowest_s,
        )

    @property
    def is_good(self) -> bool:
        """Whether the worker is known to have tested its subject."""
        is_sound = self.problem is None and self.refusal is None
        return self.is_checked and is_sound and self.figures.executions > 0


@dataclasses.dataclass(slots=True)
class JobTotals:
    """One job of a distributed run."""

    is_finite: bool
    started: bool = False
    start_s: float | None = None
    refused: tuple[str, int] | None = None
    lanes: list[Lane] = dataclasses.field(default_factory=list)
    restarts: int = 0
    deaths: int = 0
    """The most crashes of one worker's process, which is how many the event log shows."""
    discoveries: int = 0
    features: int = 0
    scenario: str = ""
    progressed_s: float = 0.0
    """The seconds from the start of the run to the job's latest progress."""
    history: History = dataclasses.field(default_factory=History)
    """The search on all nodes together, in the order in which their reports arrived."""
    stored: JobHistory | None = None
    lull: Lull = dataclasses.field(default_factory=Lull)
    plateau_s: float | None = None
    """The duration of `--until-plateau`, if that has stopped the job."""

    def follow(self, lane: Lane, event: Progress | JobFinished) -> None:
        """Add a worker's work since its previous event to the history, before `lane` takes it."""
        history = self.history
        before = lane.figures
        executions = max(event.executions - before.executions, 0)
        active_s = max(event.active_s - before.active_s, 0.0)
        # A branch that is new to one node may be known to another, so only the gain counts.
        gain = event.edges - history.edges
        for at in event.discovered_at[-gain:] if gain > 0 else ():
            done = min(max(at - before.executions, 0), executions)
            done_s = active_s * done / max(executions, 1)
            history.add(
                Discovery(history.executions + done, history.active_s + done_s, event.edges)
            )
        history.executions += executions
        history.active_s += active_s
        history.edges = max(history.edges, event.edges)
        if gain > 0 and self.stored is not None and event.edges > self.stored.earlier.edges:
            history.note_find()

    def progress(self, corpus: int, crashes: int) -> Progress:
        """Return the job's progress over all nodes."""
        figures = [lane.figures for lane in self.lanes]
        return Progress(
            executions=sum(it.executions for it in figures),
            executions_per_s=round(sum(lane.executions_per_s for lane in self.lanes), 1),
            # Nodes number their branches differently, so the union is unknown. Each worker runs
            # the inputs of the others, which makes the largest count a close lower bound.
            edges=max((it.edges for it in figures), default=0),
            features=max((it.features for it in figures), default=0),
            corpus=corpus,
            crashes=crashes,
            slowest_s=max((it.slowest_s for it in figures), default=0.0),
            active_s=round(sum(it.active_s for it in figures), 3),
            scenario=self.scenario,
        )

    def finished(self, now: Progress, all_active_s: float) -> JobFinished:
        """Return the job's final figures, given its last progress and the time of all jobs."""
        final = [lane.figures for lane in self.lanes if lane.is_final] or [_NOTHING]
        judged: Counter[str] = Counter()
        for end in final:
            judged.update({count["name"]: count["cases"] for count in end.rules})
        # The note and the sample are those of the worker that has seen the most.
        best = max(final, key=lambda it: (it.sampled_executions, it.executions))
        silent = set(best.silent_exemptions)
        end = best._replace(
            executions=now.executions,
            edges=now.edges,
            features=now.features,
            corpus=now.corpus,
            crashes=now.crashes,
            active_s=now.active_s,
            share=round(now.active_s / all_active_s, 4) if all_active_s else 0.0,
            slowest_s=now.slowest_s,
            silent_exemptions=tuple(
                sorted(
                    silent.intersection(*(it.silent_exemptions for it in final if it.executions))
                )
            ),
            blocked_executions=sum(it.blocked_executions for it in final),
            rejections=rejections.merged(record for it in final for record in it.rejections),
            rules=rule_counts(judged),
            discovered_at=(),
            trend=None,
            plateau_s=self.plateau_s,
        )
        doubt = best.no_estimate if best.no_estimate in (EXHAUSTED, LOADING) else ""
        return estimated(end, self.history, doubt)

    def recorded(self, end: JobFinished, run: str, new_crashes: int) -> JobFinished:
        """Add the run to the job's history, and return its last event with the trend."""
        if self.stored is None or not end.executions:
            return end
        if new_crashes:
            self.history.note_find()
        entry = RunEntry(
            run=run,
            time_s=round(time.time(), 3),
            active_s=end.active_s,
            cpu_s=end.active_s,
            executions=end.executions,
            edges=end.edges,
            new_edges=0,
            crashes=end.crashes,
            new_crashes=new_crashes,
        )
        # Nodes do not report the end of their replay, which takes half of their time until then.
        if any(lane.figures.executions > REPLAYED * end.corpus for lane in self.lanes):
            entry = entry._replace(loaded_edges=0)
        return end._replace(trend=self.stored.add(self.history, entry)[1])

    def tests(self) -> Iterable[SuiteTestFinished]:
        """Return the results of the job's tests on all nodes."""
        return [test for lane in self.lanes for test in lane.tests.values()]

    def is_tested(self, budget_s: float) -> bool:
        """Return whether any node has really tested the job's subject."""
        if any(lane.is_good for lane in self.lanes):
            return True
        lost = [it for it in self.lanes if not it.is_checked and it.refusal is None]
        has_problem = any(lane.problem and lane.problem.reason != "idle" for lane in self.lanes)
        is_late = not self.is_finite and self.progressed_s >= MOST_OF_THE_BUDGET * budget_s
        return is_late and not has_problem and any(lane.figures.edges for lane in lost)

    def problem(self) -> JobNotTested:
        """Return why no node has tested the job's subject."""
        judged = [lane for lane in self.lanes if lane.problem is not None]
        executions = sum(lane.figures.executions for lane in self.lanes)
        worst = max(judged, key=lambda lane: lane.figures.executions, default=None)
        if worst is not None and worst.problem and (worst.figures.executions or not executions):
            return worst.problem
        fix = (
            "check the scheduler and the nodes with `fuzz distributed check`, "
            "and start the run again"
        )
        if executions:
            cause = (
                f"the run lost contact with every node that ran it, after {executions:,} executions"
            )
            return JobNotTested("ended", cause, fix)
        return JobNotTested("idle", "no node ran any input", fix)
