"""The history of a check on one subject: its effort, its discoveries and its runs.

CPU time here is the time in a worker slot without the waits for a CPU, so it includes waits for a
server. In a distributed run, it includes all waits. The gate neither reads nor writes a history.
"""

from __future__ import annotations

import dataclasses
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.corpora.baseline import Baseline
from fuzzfarm.harness.corpora.lineage import Lineage
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.features import FeatureResult

MOST_DISCOVERIES: Final = 256
"""The number of latest discoveries that are kept. Earlier ones no longer change the estimate."""
MOST_RUNS: Final = 90


class Discovery(NamedTuple):
    """An input of the search that raised the number of branches to `edges`, and the effort then."""

    executions: int
    active_s: float
    edges: int


class RunEntry(NamedTuple):
    """The totals of one check in one run, over all its lanes."""

    run: str
    time_s: float
    """The Unix time at which the run ended."""
    active_s: float
    cpu_s: float
    """The time for which the workers had a CPU: `active_s` without the time that they waited."""
    executions: int
    edges: int
    new_edges: int
    crashes: int
    new_crashes: int
    loaded_edges: int | None = None
    """The branches when the stored corpus had been replayed, or None if the run ended before."""
    catch_up_s: float | None = None
    """The time for the start, that replay and the plain runs of tests, if they were completed."""
    counts_once: bool = False
    """See `History.counts_once`."""

    @property
    def speed(self) -> float:
        """The executions per CPU second."""
        return self.executions / self.cpu_s if self.cpu_s else 0.0


@dataclasses.dataclass(frozen=True, slots=True)
class Learned:
    """The facts that the runs up to the Unix time `time_s` have learned about a user's subject."""

    time_s: float = 0.0
    code: str = ""
    """The version and the digest of the code on which the features were tried."""
    contract: dict[str, Any] = dataclasses.field(default_factory=dict)
    """The record of its shape and its traits."""
    features: list[FeatureResult] = dataclasses.field(default_factory=list)

    def merged(self, other: Learned) -> Learned:
        """Return the later facts with the traits of both, so that no machine can forget one."""
        older, newer = sorted((self, other), key=lambda learned: learned.time_s)
        both = Contract.from_record(newer.contract).before(Contract.from_record(older.contract))
        return dataclasses.replace(newer, contract=both.to_record())


@dataclasses.dataclass(slots=True)
class History:
    """The effort and the discoveries of all workers of one check on one subject."""

    executions: int = 0
    active_s: float = 0.0
    edges: int = 0
    discoveries: list[Discovery] = dataclasses.field(default_factory=list)
    loaded: int = 0
    """The part of `executions` that ran seeds and corpus inputs before a search began."""
    runs: list[RunEntry] = dataclasses.field(default_factory=list)
    """The latest runs, oldest first."""
    last_find: Discovery | None = None
    """The effort at the latest new crash, branch or state, whichever input has reached it."""
    baseline: Baseline = dataclasses.field(default_factory=Baseline)
    lineage: Lineage = dataclasses.field(default_factory=Lineage)
    job: str = ""
    code: str = ""
    """The version and the digest of the code that the latest run tested."""
    files: dict[str, str] = dataclasses.field(default_factory=dict)
    """The digests of the job's files and packages then, by their paths in the project."""
    learned: Learned = dataclasses.field(default_factory=Learned)
    states: int = 0
    """The most states and orders of steps in one run. It is 0 without a state machine."""
    counts_once: bool = False
    """Whether the job is a suite in which each branch counts once.

    Up to version 0.2, a suite's branches were the sum of its tests' branches.
    """

    @property
    def comparable_runs(self) -> list[RunEntry]:
        """The runs that have counted branches in the present way."""
        return [entry for entry in self.runs if entry.counts_once == self.counts_once]

    @property
    def quiet_s(self) -> float:
        """The fuzzing time since the last find."""
        return self.active_s - (self.last_find.active_s if self.last_find else 0.0)

    @property
    def quiet_executions(self) -> int:
        """The executions since the last find."""
        return self.executions - (self.last_find.executions if self.last_find else 0)

    @property
    def quiet_runs(self) -> int:
        """The number of latest runs without a new branch or crash."""
        for number, entry in enumerate(reversed(self.runs)):
            if entry.new_edges or entry.new_crashes:
                return number
        return len(self.runs)

    @property
    def time_s(self) -> float:
        """The Unix time of the latest run, or 0 if it is unknown."""
        return self.runs[-1].time_s if self.runs else 0.0

    def add(self, discovery: Discovery) -> None:
        """Record a discovery, and forget the oldest one if there are too many."""
        self.discoveries.append(discovery)
        del self.discoveries[:-MOST_DISCOVERIES]

    def count_once(self) -> None:
        """Mark the history of a suite, and forget the branches that were summed over its tests."""
        if not self.counts_once:
            self.counts_once = True
            self.edges = 0
            self.discoveries = []

    def note_find(self) -> None:
        """Record a new crash or branch at the present effort."""
        self.last_find = Discovery(self.executions, round(self.active_s, 3), self.edges)

    def after(self, earlier: History) -> History:
        """Return the history of the earlier runs, continued by the search of this one.

        While a large corpus is still being loaded, the search finds branches that the earlier runs
        had reached already. These are no discoveries.
        """

        def shifted(point: Discovery) -> Discovery:
            active_s = round(earlier.active_s + point.active_s, 3)
            return Discovery(earlier.executions + point.executions, active_s, point.edges)

        later = [shifted(point) for point in self.discoveries if point.edges > earlier.edges]
        return dataclasses.replace(
            earlier,
            executions=earlier.executions + self.executions,
            active_s=earlier.active_s + self.active_s,
            edges=max(earlier.edges, self.edges),
            discoveries=[*earlier.discoveries, *later][-MOST_DISCOVERIES:],
            states=max(earlier.states, self.states),
            loaded=earlier.loaded + self.loaded,
            last_find=shifted(self.last_find) if self.last_find else earlier.last_find,
        )


def merged(first: History, second: History) -> History:
    """Return one history of two that different machines have continued, with the runs of both.

    The search is that of the one with the latest run, plus the effort and the finds of the runs
    that it lacks.
    """
    older, newer = sorted((first, second), key=lambda history: (history.time_s, history.executions))
    known = {entry.run for entry in newer.runs}
    # A full list has forgotten its earliest runs, but their effort is in its totals.
    since_s = newer.runs[0].time_s if len(newer.runs) >= MOST_RUNS else 0.0
    missing = [entry for entry in older.runs if entry.run not in known and entry.time_s >= since_s]
    runs = sorted((*newer.runs, *missing), key=lambda entry: entry.time_s)
    both = dataclasses.replace(
        newer,
        executions=newer.executions + sum(entry.executions for entry in missing),
        active_s=newer.active_s + sum(entry.active_s for entry in missing),
        runs=runs[-MOST_RUNS:],
        learned=older.learned.merged(newer.learned),
    )
    if missing:
        both.lineage = newer.lineage.merged(older.lineage)
        _add_finds(both, older, missing)
    return both


def _add_finds(both: History, other: History, missing: list[RunEntry]) -> None:
    """Add the finds of another machine's runs to a history that has their effort.

    They count as the latest finds, because the other runs were quiet without knowing their inputs.
    """

    def shifted(point: Discovery) -> Discovery:
        executions = point.executions + both.executions - other.executions
        active_s = round(point.active_s + both.active_s - other.active_s, 3)
        return Discovery(max(executions, 0), max(active_s, 0.0), point.edges)

    has_same_branches = other.code == both.code and other.counts_once == both.counts_once
    if has_same_branches:
        further = [shifted(point) for point in other.discoveries if point.edges > both.edges]
        both.discoveries = sorted((*both.discoveries, *further))[-MOST_DISCOVERIES:]
        both.edges = max(both.edges, other.edges)
    both.states = max(both.states, other.states)
    if other.last_find and other.quiet_executions < sum(entry.executions for entry in missing):
        both.last_find = max(filter(None, (both.last_find, shifted(other.last_find))))
    elif any(entry.new_edges or entry.new_crashes for entry in missing):
        both.note_find()
