"""The interface of a subject of this target.

Your code is a `NextTime` function, a matcher, or a class with the methods in
`checks/operation_table.py`, and may declare `Features`.
"""

from __future__ import annotations

import dataclasses
import datetime
import enum
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from fuzzfarm.targets.kit import life_cycle
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks import operation_table
from fuzzfarm.targets.toolkit.features import feature

if TYPE_CHECKING:
    from fuzzfarm.targets.scheduler.checks.actions import Action

NextTime = Callable[[str, datetime.datetime], datetime.datetime | None]
"""A function that returns the first match of an expression after a time, in that time's zone."""

IsDue = Callable[[Timeline, str, datetime.datetime], bool]
"""A function that returns whether an expression matches a time, in that time's zone."""


ADDING: Final = tuple(row.name for row in operation_table.TABLE.values() if row.timing)
"""The operations that add a job with a cron expression, an interval or one due time."""
OPERATIONS: Final = (*operation_table.TABLE, *life_cycle.OPERATIONS)
"""The keys of the setting `methods`."""
OPERATION_TRAITS: Final = tuple(row.trait for row in operation_table.TABLE.values() if row.is_trait)
"""The traits of having an optional operation, in addition to those in `Trait`."""


class Trait(enum.StrEnum):
    """The abilities of a scheduler that samples show, and that it must keep."""

    VALIDATION = "validation"
    """The scheduler rejects invalid expressions on purpose, so it gets all kinds of them."""
    FAILING_JOBS = "failing-jobs"
    """The scheduler runs callbacks, and one that raises costs no other job its run."""
    SELF_REMOVAL = "self-removal"
    """The scheduler runs callbacks outside its locks, so a callback may remove its own job."""


class JobScheduler(Protocol):
    """A scheduler of named jobs in virtual time, as the checks use it."""

    has_called: bool
    """Whether it has reported a run through a callback."""

    def make(self, step: Action) -> list[str]:
        """Make a step. Return the job of each run that a tick reports in its result."""

    def wait(self, seconds: float) -> None:
        """Let time pass."""

    def take_runs(self) -> list[Run]:
        """Return the calls of callbacks that have not been taken yet."""


class JobError(RuntimeError):
    """The exception with which the callback of a job fails on purpose. It is no crash."""


def is_job_error(error: BaseException | None) -> bool:
    """Return whether an exception is that of a failing job, or passes it on."""
    if error is None:
        return False
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_job_error, error.exceptions))
    return isinstance(error, JobError) or is_job_error(error.__cause__)


class Behavior(enum.StrEnum):
    """The things that a job's callback may do when it is called."""

    FAILS = "fails"
    REMOVES_ITSELF = "removes itself"


class Run(NamedTuple):
    """One call of a job's callback."""

    name: str
    at_s: float
    behavior: Behavior | None = None


_SYNTAX: Final = {
    "names": "Names such as `jan` and `MON`.",
    "sunday-7": "7 for Sunday.",
    "open-steps": "A step after a single value, as in `5/15`.",
    "wrapping-ranges": "A range that wraps around, as in `22-2`.",
}
SYNTAX: Final = tuple(_SYNTAX)
_MISSED: Final = {"once": "One run.", "all": "One run for each due time.", "skip": "No run."}
_DAYS: Final = {"either": "A 13th or a Friday.", "both": "Only a Friday the 13th."}
_WEEKDAYS: Final = {"sunday": "As in crontab.", "monday": "As in Python's `datetime`."}


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The points on which correct schedulers differ. The defaults allow every common choice."""

    missed: str = feature("", choices=_MISSED)
    """The runs that a late call of `run_due` makes for a job that has missed several due times."""
    grace: float = feature(59.0, is_bound=True)
    """The seconds after a due time for which a timer or a call of `run_due` is not late."""
    days: str = feature("", choices=_DAYS)
    """The days that `0 0 13 * 5` matches, where both day fields are restricted."""
    syntax: tuple[str, ...] = feature((), choices=_SYNTAX)
    """The further syntax that it reads."""
    weekday_zero: str = feature("sunday", choices=_WEEKDAYS, is_bound=True)
    """The weekday that has the number 0."""
    zones: bool = feature(False)
    """The scheduler handles time zones and their clock changes. A function gets aware times, and
    `add` gets a parameter `zone`, `tz` or `timezone`.
    """
    validates: bool = feature(False)
    """The scheduler copes with invalid expressions, even if it rejects none on purpose."""
    isolates: bool = feature(False, needs_python=True)
    """Whether the other jobs still run if one job fails at every tick."""
    persistent: bool = feature(False)
    """A new instance on the same path has the same jobs, even if the old one was not closed. A job
    cannot have its own callback then.
    """
    concurrent: bool = feature(False)
    """Whether several threads, or the tasks of asynchronous code, may call it at once."""


@dataclasses.dataclass(frozen=True, slots=True)
class Parts:
    """A subject of the check `due`. It has one of `scheduler`, `next_time` and `matches`."""

    features: Features
    scheduler: Callable[[Timeline], JobScheduler] | None = None
    """The function that creates a scheduler without jobs."""
    next_time: Callable[[Timeline], NextTime] | None = None
    """The function that returns the subject's function."""
    matches: IsDue | None = None
    ignores_seconds: bool = True
    """Whether `matches` takes a time to be due for its whole minute."""
    names: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The subject's own name for each method that it has, or for `next_time` or `matches`."""
    is_asynchronous: bool = False
    has_threads: bool = False
    has_timers: bool = False
    """Whether jobs run by themselves as time passes, rather than at a tick."""
    waits_one_interval: bool = False
    """Whether a new job with an interval is known to wait that long for its first run."""
    behaviors: tuple[Behavior, ...] = ()
    """The things that the callbacks of its jobs may do."""
    rejections: tuple[type[Exception], ...] | None = None
    """The further errors that reject an invalid expression, or None if it gets only valid ones."""
    known_matches: dict[tuple[str, datetime.datetime], bool] | None = None
    """Whether new instances have taken a minute for a match, if that is costly to ask again."""

    def timeline(
        self, begin_s: float, kind: type[Timeline] = Timeline, *, has_failures: bool = False
    ) -> Timeline:
        """Return a timeline with the event loop and the timers that the subject needs.

        With `has_failures`, it may sleep or start a timer to retry a job. No sample has shown that.
        """
        has_threads = self.has_threads or (has_failures and Behavior.FAILS in self.behaviors)
        return kind(begin_s=begin_s, is_asynchronous=self.is_asynchronous, has_threads=has_threads)
