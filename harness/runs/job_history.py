"""Gives a run the history of a job, compares the run with it, and adds the run to it.

A run that ends in the middle of its corpus reports no loss of branches.
"""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.corpora import code_changes, history_files, tested_commit
from fuzzfarm.harness.corpora.baseline import Baseline
from fuzzfarm.harness.corpora.code_changes import ChangeNearness
from fuzzfarm.harness.corpora.corpora import history_path, reader_of, stored_history
from fuzzfarm.harness.corpora.corpus import Corpus
from fuzzfarm.harness.corpora.history import MOST_RUNS, History, RunEntry
from fuzzfarm.harness.corpora.lineage import Lineage
from fuzzfarm.harness.corpora.priorities import is_saturated
from fuzzfarm.harness.corpora.removal_guard import REGAINED, may_remove, recent_edges
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.workers.corpus.corpus_backlog import REPLAY_SHARE
from fuzzfarm.harness.workers.protocol import feature_files
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, PROTECTING
from fuzzfarm.targets.support.user_code import project_root

if TYPE_CHECKING:
    from fuzzfarm.harness.events.records import Trend

COMPARED_RUNS: Final = 3
"""The number of earlier runs that a run is compared with. A collapse is reported as often."""
LOST_COVERAGE: Final = 0.6
LOST_SPEED: Final = 0.2
"""The shares of the usual branches and speed below which they have collapsed."""
FEW_EDGES: Final = 5
"""The smallest loss of branches that is worth a report."""
SHORTEST_S: Final = 0.5
"""The CPU time below which the speed of a run is mostly noise."""
SATURATED_RUNS: Final = 2
"""The number of quiet runs from which reports call a job saturated."""


class JobHistory:
    """The stored history of a job, as one run sees it."""

    def __init__(self, job: Job, corpus: Corpus) -> None:
        self._job = job
        self._corpus = corpus
        self._path = history_path(job, corpus)
        self.earlier = stored_history(job, corpus)
        if job.selected.check.is_state_machine:  # nodes and older versions report no states
            self.earlier.states = max(self.earlier.states, 1)
        self._redundant: set[str] = set()
        self._verdicts: dict[str, str] = {}
        """The latest admitted verdict of this run on each input."""
        self._commit = tested_commit.of_run(project_root(), corpus.inbox.run)

    @functools.cached_property
    def change(self) -> ChangeNearness:
        """The change of the job's code since its latest run."""
        if not self.earlier.code or self.earlier.code == code_changes.code_of(self._job):
            return ChangeNearness.NONE
        return max(ChangeNearness.PACKAGE, code_changes.change_in(self.earlier.files))

    @property
    def features(self) -> pathlib.Path:
        """The file with the features of the job's stored inputs."""
        return feature_files.path_of(self._path)

    @functools.cached_property
    def code(self) -> str:
        """The value of `Spec.code`."""
        if not code_changes.code_of(self._job).strip():  # unknown code may always have changed
            return os.urandom(8).hex()
        return code_changes.code_with_packages(self._job) + code_changes.conditions_of(self._job)

    def load_s(self, equal_s: float, budget_s: float) -> float:
        """Return how long the job may replay its corpus, by the time that it can expect."""
        usual_s = self.earlier.runs[-1].active_s if self.earlier.runs else 0.0
        return REPLAY_SHARE * min(max(equal_s, usual_s), budget_s)

    def replace_baseline(self, baseline: Baseline) -> None:
        """Set the baseline that `add` stores."""
        self.earlier.baseline = baseline

    def admit(self, verdicts: Mapping[str, str], edges: int) -> Mapping[str, str]:
        """Return the verdicts on stored inputs that count now that the job has so many branches.

        On a broken commit, nearly every input looks redundant. Such verdicts therefore wait until
        the job has regained its coverage.
        """
        if may_remove(self.earlier, edges) and not self._is_first_count():
            held = self._redundant
            self._redundant = set()
            admitted = {**dict.fromkeys(held, IDLE), **verdicts}
        else:
            self._redundant.difference_update(verdicts)
            self._redundant.update(name for name, verdict in verdicts.items() if verdict == IDLE)
            admitted = {name: verdict for name, verdict in verdicts.items() if verdict != IDLE}
        self._verdicts |= admitted
        return admitted

    def may_leave(self, name: str) -> bool:
        """Return whether this run may remove a redundant input that an earlier run has needed."""
        return self._lineage.is_last_chance(name) and self._tests_commit

    @functools.cached_property
    def _lineage(self) -> Lineage:
        """The lineage to which this run belongs."""
        earlier = self.earlier.lineage
        if earlier.commits and all(map(self._commit.descends_from, earlier.commits)):
            return earlier
        return Lineage(self._corpus.inbox.run)

    @functools.cached_property
    def _tests_commit(self) -> bool:
        return self._commit.is_exact(code_changes.files_of(self._job))

    def _next_lineage(self) -> Lineage:
        if not self._commit.name:
            return Lineage()
        reader = reader_of(self._job)
        index = self._corpus.claims.verdicts(reader)
        kept = [it.name for it in self._corpus.folder.glob("*") if index.get(it.name) in PROTECTING]
        if self._tests_commit:
            found = self._corpus.found[reader]
            return self._lineage.after(self._commit.name, self._verdicts, found, kept)
        # Uncommitted code may never return, and no later commit is known to descend from it.
        needed = {name: verdict for name, verdict in self._verdicts.items() if verdict != IDLE}
        return self._lineage.after(self._commit.name, needed, (), kept)

    def _is_first_count(self) -> bool:
        """Return whether the earlier runs have all counted branches in another way."""
        return bool(self.earlier.runs) and not self.earlier.comparable_runs

    def add(self, search: History, entry: RunEntry) -> tuple[History, Trend]:
        """Store the search and the totals of a run, and return the whole history and the trend."""
        earlier = self.earlier
        is_changed = self.change is not ChangeNearness.NONE
        known = max(earlier.edges, recent_edges(earlier))  # recovering from a collapse is no growth
        if self._is_first_count():
            known = entry.edges
        entry = entry._replace(
            new_edges=max(entry.edges - known, 0), counts_once=earlier.counts_once
        )
        whole = dataclasses.replace(
            search.after(earlier),
            runs=[*earlier.runs, entry][-MOST_RUNS:],
            lineage=self._next_lineage(),
            job=self._job.selected.name,
            code=code_changes.code_of(self._job),
            files=code_changes.files_of(self._job),
        )
        # Otherwise a job whose code or corpus has shrunk could never find a new branch again.
        has_shrunk = is_changed or entry.edges < REGAINED * earlier.edges
        if has_shrunk and entry.loaded_edges is not None:
            whole.edges = entry.edges
        history_files.update(self._path, whole)
        return whole, trend_of(whole, is_changed=is_changed)


def trend_of(history: History, *, is_changed: bool) -> Trend:
    """Compare the latest run of a history with the runs before it."""
    *earlier, latest = history.runs
    compared = earlier[-COMPARED_RUNS:]
    counted_alike = [entry for entry in compared if entry.counts_once == latest.counts_once]
    usual_edges = _usual_edges(counted_alike, latest, is_changed=is_changed)
    usual_speed = _usual_speed(compared, latest)
    lost_coverage = latest.edges <= min(LOST_COVERAGE * usual_edges, usual_edges - FEW_EDGES)
    is_quiet = history.quiet_runs >= SATURATED_RUNS and not lost_coverage
    return {
        "earlier_runs": len(earlier),
        "new_edges": latest.new_edges,
        "usual_edges": usual_edges,
        "speed": round(latest.speed, 2),
        "usual_speed": round(usual_speed, 2),
        "lost_coverage": lost_coverage,
        "lost_speed": latest.speed < LOST_SPEED * usual_speed,
        "saturated": is_quiet and is_saturated(history),
        "quiet_runs": history.quiet_runs,
        "quiet_s": round(max(history.quiet_s, 0.0), 3),
    }


def _had_the_effort(latest: RunEntry, other: RunEntry) -> bool:
    return 2 * latest.cpu_s >= other.cpu_s or 2 * latest.executions >= other.executions


def _usual_edges(compared: Sequence[RunEntry], latest: RunEntry, *, is_changed: bool) -> int:
    """Return the branches that the latest run should have reached in the time that it had."""
    if latest.loaded_edges is None:  # it ended in the middle of its corpus
        return 0
    usual = 0
    for other in compared:
        # A long search also reaches branches whose inputs are not stored, such as failing ones.
        is_alike = is_changed or _had_the_effort(latest, other)
        usual = max(usual, other.edges if is_alike else other.loaded_edges or 0)
    return usual


def _usual_speed(compared: Sequence[RunEntry], latest: RunEntry) -> float:
    """Return the speed of the runs that were not much longer, as the start of a run is slow."""
    speeds = sorted(other.speed for other in compared if _had_the_effort(latest, other))
    if not speeds or latest.cpu_s < SHORTEST_S:
        return 0.0
    return speeds[(len(speeds) - 1) // 2]
