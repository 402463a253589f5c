"""The changes of one night, as plain values."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Collection, Mapping

from fuzzfarm.harness.events.records import Trend
from fuzzfarm.reports.changes.nights import Night


class ChangeKind(enum.StrEnum):
    """The ways in which a bug or a job can change, in the order in which they are shown."""

    NEW = "new"
    PRIVATE = "private"
    RETURNED = "regressed"
    COLLAPSED = "collapsed"
    NOT_TESTED = "not tested"
    JOINED = "new crash"
    POSSIBLE = "possible"
    FLAKY = "flaky"
    FIXED = "fixed"


@dataclasses.dataclass(frozen=True, slots=True)
class BugChange:
    """A change of one group of crashes."""

    kind: ChangeKind
    crashes: tuple[str, ...]
    """The IDs of the members that changed, with the simplest first."""
    title: str
    job: str
    known: str = ""
    """The ID of a member that was open before, if there is one."""


@dataclasses.dataclass(frozen=True, slots=True)
class JobTrend:
    """The branches of a job over all its lanes, and their comparison with earlier runs."""

    job: str
    edges: int
    trend: Trend

    @property
    def new_edges(self) -> int | None:
        """The branches beyond those of earlier runs, or None if there is nothing to compare.

        The branches of a first run do not count, because they would dwarf all later discoveries.
        """
        return self.trend["new_edges"] if self.edges and self.trend["earlier_runs"] else None


@dataclasses.dataclass(frozen=True, slots=True)
class Tonight:
    """The night to report on, as far as the caller knows it. The default is the latest."""

    runs: Collection[str] = ()
    missing: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The reason for each expected job that left no event log, by its name."""


@dataclasses.dataclass(slots=True)
class NightChanges:
    """The differences between a night and the one before it."""

    night: Night
    bugs: list[BugChange] = dataclasses.field(default_factory=list)
    open_bugs: int = 0
    """The number of open groups after the night, without accepted and merely possible bugs."""
    open_crashes: int = 0
    """The number of open crashes in those groups."""
    fixed_since: int = 0
    """The groups that failed in the latest night, but that `open_bugs` lacks after a later fix."""
    private_crashes: int = 0
    """The number of crashes in this night whose details a public repository has withheld."""
    trends: list[JobTrend] = dataclasses.field(default_factory=list)
    not_tested: dict[str, str] = dataclasses.field(default_factory=dict)
    """The reason for each job or other item that was not tested, by its shown name."""
    lacks_only_jobs: bool = True
    """Whether all of `not_tested` are jobs."""

    @property
    def open_in_night(self) -> int:
        """The open bugs for the history of nights, which a later fix does not rewrite."""
        return self.open_bugs + self.fixed_since

    @property
    def collapsed(self) -> list[JobTrend]:
        """The jobs that lost most of their coverage or speed."""
        return [job for job in self.trends if job.trend["lost_coverage"] or job.trend["lost_speed"]]

    @property
    def new_edges(self) -> int | None:
        """The new branches of all jobs, or None if no job can be compared with an earlier run."""
        counts = [job.new_edges for job in self.trends if job.new_edges is not None]
        return sum(counts) if counts else None

    def of_kind(self, kind: ChangeKind) -> list[BugChange]:
        """Return the bugs that changed in one way."""
        return [bug for bug in self.bugs if bug.kind == kind]
