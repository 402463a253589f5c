"""The counts of one job, added up over all its workers."""

from __future__ import annotations

import collections
import dataclasses
from typing import NamedTuple, cast

from fuzzfarm.harness.events.event_fields import converted
from fuzzfarm.harness.events.records import ActivityTime, ApiTotals, StrategyTotals
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.messages import (
    IMPORTED,
    INITIAL,
    SEARCH,
    Coverage,
    Evidence,
    Progress,
    SeedsRun,
)
from fuzzfarm.harness.workers.timing.activities import Activity


class Gain(NamedTuple):
    """An increase of a job's branches to `edges`, after this many of its executions."""

    executions: int
    edges: int
    is_found: bool
    """Whether the job's own search caused it, and not a seed or an input of the corpus."""


@dataclasses.dataclass(slots=True)
class Totals:
    """The counts of a job over all its workers. `edges` and `features` are maxima, not sums."""

    executions: int = 0
    repeated: int = 0
    """The executions before the job was last restarted with less instrumentation."""
    blocked: int = 0
    """Executions that ended at an attempt that the sandbox blocked."""
    blocked_failures: set[str] = dataclasses.field(default_factory=set)
    """The fingerprints of the failures that the sandbox turned out to cause."""
    edges: int = 0
    certain_edges: int = 0
    """The part of `edges` that does not rest on inputs which are waiting for their replay."""
    _measured_edges: int = 0
    states: int = 0
    features: int = 0
    gains: list[Gain] = dataclasses.field(default_factory=list)
    """The increases of `edges` that `Searches` has not taken yet."""
    loaded: int = 0
    """The executions in which the first worker ran its initial inputs."""
    loaded_edges: int | None = None
    """The branches when a worker had replayed the inputs that earlier runs needed, if one has."""
    has_caught_up: bool = False
    """Whether it has done so, and each of its tests has had what a plain run would give it."""
    has_run_examples: bool = False
    """Whether each test has begun, which it does with the examples of its open crashes."""
    seeds: SeedsRun | None = None
    """The furthest that any worker has come with the seeds, if the job has to run them all."""
    _inherited: int | None = None
    """The features that came from seeds, the corpus and other workers."""
    plateau_s: float | None = None
    """The duration of `--until-plateau`, if that has stopped the job."""
    slowest_s: float = 0.0
    sampled: int = 0
    singletons: int = 0
    note: str = ""
    """The latest worker's warning about this job, or ""."""
    silent: frozenset[str] | None = None
    """The known deviations that applied in no worker, or None before the first report."""
    scenario: str = ""
    api: ApiTotals | None = None
    uncalled: str | None = None
    """The latest `Progress.uncalled`, or "" if an earlier worker has tested a callable."""
    _has_called_before: bool = False
    operations: dict[str, str] = dataclasses.field(default_factory=dict)
    """For each operation of an API, the reason why it was not tested, or "" if it was."""
    statements: set[str] = dataclasses.field(default_factory=set)
    """The changed statements that have run."""
    entering_tests: set[str] = dataclasses.field(default_factory=set)
    """The tests that have entered a changed function. A job without tests is named ""."""
    is_blind: bool = False
    has_reached: bool | None = None
    """Whether any worker's harness has called the code that it tests, if that is known."""
    starved_s: dict[int, float] = dataclasses.field(default_factory=dict)
    """The time for which each process of the job has waited for a CPU, by process ID."""
    starved_starting_s: float = 0.0
    """The part of that time before the first worker was ready."""
    failures: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """Failing executions, by fingerprint."""
    untested: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """Executions that gave no verdict, by reason."""
    _untested_before: collections.Counter[str] = dataclasses.field(
        default_factory=collections.Counter
    )
    rejections: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """Inputs that the subject rejected on purpose, by rejection."""
    _rejections_before: collections.Counter[str] = dataclasses.field(
        default_factory=collections.Counter
    )
    rules: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """The cases that each rule has judged or excused."""
    required_rules: set[str] = dataclasses.field(default_factory=set)
    """The rules that have to judge a case. A worker reports them with a count of 0 until then."""
    _rules_before: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    _strategies: list[dict[str, dict[str, float]]] = dataclasses.field(default_factory=list)
    """The latest report about the strategies from each worker."""
    _activities: list[dict[str, float]] = dataclasses.field(default_factory=list)
    """The latest report about the activities from each worker."""
    elsewhere_s: dict[Activity, float] = dataclasses.field(
        default_factory=lambda: dict.fromkeys(Activity, 0.0)
    )
    """The seconds for which other processes than its workers have worked for the job."""

    def activities(self, start_s: float, active_s: float) -> tuple[ActivityTime, ...]:
        """Return the time of each activity, or nothing if the engine does not measure them."""
        measured_s = sum(sum(report.values()) for report in self._activities)
        if not measured_s:
            return ()
        # A worker that has waited for a CPU has not searched meanwhile.
        working_s = max(active_s - self.starved_working_s, 0.0)
        scale = min(working_s / measured_s, 1.0)
        seconds = self.elsewhere_s | {Activity.START: start_s}
        for report in self._activities:
            for name, spent_s in report.items():
                seconds[Activity(name)] += scale * spent_s
        return tuple(
            ActivityTime(name=activity.value, spent_s=round(spent_s, 3))
            for activity, spent_s in seconds.items()
        )

    @property
    def strategies(self) -> tuple[StrategyTotals, ...]:
        """The time and the finds of each strategy, those with the most time first."""
        sums: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
        for report in self._strategies:
            for name, totals in report.items():
                sums[name].update(totals)
        found = (
            StrategyTotals(
                name=name,
                effort_s=round(it["effort_s"], 3),
                executions=it["executions"],
                inputs=it["inputs"],
                crashes=it["crashes"],
            )
            for name, it in sums.items()
        )
        return tuple(sorted(found, key=lambda it: -it["effort_s"]))

    @property
    def stopped(self) -> int:
        """The executions that the sandbox ended. One may be both blocked and a failure."""
        return max(
            self.blocked, sum(self.failures[fingerprint] for fingerprint in self.blocked_failures)
        )

    @property
    def discovered(self) -> int:
        """The number of features that this run found in addition to those of the corpus."""
        return 0 if self._inherited is None else self.features - self._inherited

    @property
    def has_seeds_left(self) -> bool:
        """Whether the job has to run further seeds."""
        return self.seeds is not None and self.seeds.left > 0

    @property
    def starved_working_s(self) -> float:
        """The time for which the job has waited for a CPU since it was ready."""
        return sum(self.starved_s.values()) - self.starved_starting_s

    def cover(self, coverage: Coverage, executions: int) -> None:
        """Add a worker's report on its coverage after this many executions of the job."""
        if coverage.edges > self.edges:
            self.gains.append(Gain(executions, coverage.edges, coverage.origin == SEARCH))
        before = self.features
        self._measured_edges = max(self._measured_edges, coverage.edges - coverage.remembered)
        self.edges = max(self._measured_edges, coverage.edges)
        self.certain_edges = self._measured_edges if coverage.is_loading else self.edges
        self.states = max(self.states, coverage.states)
        self.features = max(before, coverage.features)
        if coverage.origin == INITIAL and self._inherited is None:
            self._inherited = self.features
            self.loaded = executions
        elif coverage.origin == IMPORTED and self._inherited is not None:
            self._inherited += self.features - before
        if self._inherited is not None and not coverage.owes_plain_runs:
            self.has_run_examples = True
        if self._inherited is not None and not coverage.is_loading:
            self.has_caught_up = self.has_caught_up or not coverage.owes_plain_runs
            if self.loaded_edges is None:
                self.loaded_edges = self.edges

    def count_seeds(self, report: SeedsRun) -> None:
        """Add a worker's report on its seeds. Each worker begins with the first one."""
        if self.seeds is None or report.left < self.seeds.left:
            self.seeds = report

    def begin_worker(self) -> None:
        """Record that a new process of the job starts counting from zero."""
        self._untested_before = self.untested
        self._rejections_before = self.rejections
        self._rules_before = self.rules
        self._strategies.append({})
        self._activities.append({})
        self._has_called_before = self.uncalled == ""

    def add_evidence(self, evidence: Evidence) -> None:
        """Record a report on statements or operations. One that was tested stays so."""
        if evidence.what == Owed.STATEMENT:
            self.statements.update(evidence.names)
        for name in evidence.names if evidence.what == Owed.OPERATION else ():
            if self.operations.get(name) != "":
                self.operations[name] = "" if evidence.is_tested else evidence.detail

    def begin_again(self) -> None:
        """Reset the failure counts, because the job restarts with different exclusions."""
        self.repeated = self.executions
        self.blocked = 0
        self.failures = collections.Counter()
        self.untested = collections.Counter()

    def add(self, progress: Progress, before: int) -> None:
        """Add the progress of a worker that started after `before` executions of the job."""
        self.executions = before + progress.executions
        self.slowest_s = max(self.slowest_s, progress.slowest_s)
        if progress.sampled >= self.sampled:
            self.sampled = progress.sampled
            self.singletons = progress.singletons
        self.note = progress.note
        self.scenario = progress.scenario
        self.is_blind = progress.is_blind
        self.has_reached = self.has_reached or progress.has_reached
        if progress.api and progress.api["reached"] >= (self.api["reached"] if self.api else 0):
            self.api = cast("ApiTotals", converted(ApiTotals, progress.api))
        self.uncalled = "" if self._has_called_before else progress.uncalled
        self.failures.update(progress.counts)
        self.untested = self._untested_before + collections.Counter(progress.untested)
        self.rejections = self._rejections_before + collections.Counter(progress.rejections)
        self.rules = self._rules_before + collections.Counter(progress.rules)
        self.required_rules.update(name for name, n in (progress.rules or {}).items() if not n)
        self._strategies[-1:] = [progress.strategies or {}]
        self._activities[-1:] = [progress.activities or {}]
        silent = frozenset(progress.silent)
        self.silent = silent if self.silent is None else self.silent & silent
