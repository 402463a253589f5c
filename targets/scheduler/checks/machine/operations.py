"""Data classes for the operations on a scheduler, their outcomes and the reported job states.

A slot is a time at which a job is scheduled. A ticker is one scheduler instance; several tickers
may share the same jobs.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Final, Protocol

from fuzzfarm.targets.scheduler.checks.machine.timetable import Timetable


@dataclasses.dataclass(frozen=True, slots=True)
class JobOptions:
    """The handling of a job's missed and overlapping runs.

    A subject with fixed rules ignores it.
    """

    coalesce: bool = True
    """Whether only the last of several missed slots runs."""
    grace_s: int | None = None
    """The seconds by which a run may be late before it counts as missed, or None for no limit."""
    instances: int = 1
    """The number of runs of the job that may be active at once."""
    slow: bool = False
    """Whether a run stays active until a `Finish` operation."""


# Stored test cases import the class by its former name, and their digests contain that name.
Options = JobOptions
JobOptions.__qualname__ = "Options"


DEFAULTS: Final = JobOptions()


@dataclasses.dataclass(frozen=True, slots=True)
class Add:
    """The operation that adds a job."""

    name: str
    timetable: Timetable
    options: JobOptions = DEFAULTS


@dataclasses.dataclass(frozen=True, slots=True)
class AddText:
    """An attempt to add a job with an invalid expression or time zone."""

    name: str
    text: str
    zone: str = "UTC"


@dataclasses.dataclass(frozen=True, slots=True)
class UpdateText:
    """An attempt to update a job with an invalid expression or time zone."""

    name: str
    text: str
    zone: str = "UTC"


@dataclasses.dataclass(frozen=True, slots=True)
class Pause:
    """The operation that pauses a job."""

    name: str


@dataclasses.dataclass(frozen=True, slots=True)
class Resume:
    """The operation that resumes a paused job."""

    name: str


@dataclasses.dataclass(frozen=True, slots=True)
class Remove:
    """The operation that removes a job."""

    name: str


@dataclasses.dataclass(frozen=True, slots=True)
class Update:
    """The operation that changes the schedule of a job."""

    name: str
    timetable: Timetable


@dataclasses.dataclass(frozen=True, slots=True)
class Modify:
    """The operation that changes the options of a job."""

    name: str
    options: JobOptions


@dataclasses.dataclass(frozen=True, slots=True)
class Finish:
    """The operation that ends the active runs of slow jobs."""


@dataclasses.dataclass(frozen=True, slots=True)
class Carry:
    """The operation that exports all jobs to a file, removes them and imports them again."""


@dataclasses.dataclass(frozen=True, slots=True)
class Tick:
    """The operation that fires all jobs that are due."""


Operation = (
    Add | AddText | Pause | Resume | Remove | Update | UpdateText | Modify | Finish | Carry | Tick
)
_TEXTS: Final = {AddText: "add", UpdateText: "update"}


def word(operation: Operation) -> str:
    """Return the name of an operation as it appears in crash keys."""
    return _TEXTS.get(type(operation), type(operation).__name__.lower())


def as_call(operation: Operation) -> str:
    """Return an operation as a story shows it, such as `add('a', '0 * * * *')`."""
    arguments = []
    for field in dataclasses.fields(operation):
        value = getattr(operation, field.name)
        if isinstance(value, Timetable):
            arguments += [value.text] if value.zone == "UTC" else [value.text, value.zone]
        elif value != field.default:
            arguments.append(value)
    return f"{word(operation)}({', '.join(map(repr, arguments))})"


def beside(operation: Operation, other: Operation) -> Operation:
    """Return `operation` redirected to the job of `other`, if both operations apply to a job."""
    if isinstance(operation, Finish | Carry | Tick) or isinstance(other, Finish | Carry | Tick):
        return operation
    return dataclasses.replace(operation, name=other.name)


@dataclasses.dataclass(frozen=True, slots=True, order=True)
class Fired:
    """The result of one slot of a job: `ran`, `missed`, or `skipped` if too many runs were
    active."""

    slot_s: int
    name: str
    what: str = "ran"


@dataclasses.dataclass(frozen=True, slots=True)
class OperationOutcome:
    """The result of an operation: a documented error, or the jobs that fired.

    The errors are `conflict`, `unknown`, `refused`, `busy`, `full` and `corrupt`.
    """

    error: str = ""
    fired: tuple[Fired, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class View:
    """The state of a job as a scheduler reports it. Fields that it does not report are None."""

    enabled: bool
    next_s: int | None
    last_s: int | None = None
    runs: int | None = None
    text: str | None = None
    """The cron expression and the time zone."""


class System(Protocol):
    """A scheduler on a virtual clock. Undocumented exceptions propagate from its methods."""

    def move(self, seconds: int) -> None:
        """Move the clock forward, or back if `seconds` is negative."""

    def now_s(self) -> int:
        """Return the time of the clock in seconds since 1970."""

    def do(self, operation: Operation, ticker: int = 0) -> OperationOutcome:
        """Run one operation on the given scheduler instance and return its outcome."""

    def jobs(self, ticker: int = 0) -> Mapping[str, View]:
        """Return the state of all jobs by name."""

    def restart(self) -> None:
        """Stop the scheduler and start it again from its saved state."""

    def close(self) -> None:
        """Release the scheduler's resources."""
