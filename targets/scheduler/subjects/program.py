"""The operations through which a program offers its cron function or its scheduler."""

from __future__ import annotations

import datetime
from typing import Final

from fuzzfarm.targets.toolkit.program.operations import NEW, OPEN, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote, RemoteObject, milliseconds

_NAME: Final = {"name": Kind.TEXT}
_ZONE: Final = "The zone is UTC, unless the feature zones is tried or declared."
NEXT_TIME: Final = Operation(
    "next_time",
    {"expression": Kind.TEXT, "after_ms": Kind.TIME, "zone": Kind.TEXT},
    "Return the first time after another that matches a five-field cron expression, in "
    f"milliseconds since 1970, or null if there is none. {_ZONE}",
    returns_time=True,
)
SCHEDULER: Final = (
    Operation("scheduler.new", {}, "Make a scheduler without jobs."),
    Operation(
        "scheduler.add",
        _NAME | {"expression": Kind.TEXT, "zone": Kind.TEXT},
        f"Add a job with a five-field cron expression. {_ZONE}",
        has_alternative=True,
    ),
    Operation("scheduler.remove", _NAME, "Remove an existing job."),
    Operation(
        "scheduler.run_due", {}, "Run the jobs that are due. Return a list with each run's name."
    ),
    Operation("scheduler.close", {}, "Release the scheduler."),
    Operation(
        "scheduler.add_interval",
        _NAME | {"interval_ms": Kind.NUMBER},
        "Add a job that repeats at an interval.",
        is_optional=True,
    ),
    Operation(
        "scheduler.add_once",
        _NAME | {"due_ms": Kind.TIME},
        "Add a job that runs once, at a time in milliseconds since 1970.",
        is_optional=True,
    ),
    Operation("scheduler.pause", _NAME, "Keep a job from running.", is_optional=True),
    Operation("scheduler.resume", _NAME, "Let a paused job run again.", is_optional=True),
    Operation(
        "scheduler.open",
        {"folder": Kind.TEXT},
        "Make a scheduler on the files in a folder.",
        is_optional=True,
    ),
)


def next_time(remote: Remote, expression: str, after: float, zone: str = "UTC") -> object:
    """Return the next time as a timestamp."""
    if type(after) is not float:  # the sample in milliseconds, which would look like a far date
        raise TypeError("next_time takes seconds")
    found = remote(expression, milliseconds(after), zone)
    return found / 1000 if type(found) in (int, float) else found


class Scheduler(RemoteObject):
    """A scheduler that reads the time of each request."""

    def __init__(self) -> None:
        self._create(NEW)

    def open(self, folder: str) -> None:
        """Take the place of the constructor."""
        self._create(OPEN, folder)

    def add(self, name: str, expression: str, zone: str = "UTC") -> object:
        """Add a cron job."""
        return self._call("add", name, expression, zone)

    def add_interval(self, name: str, seconds: float) -> object:
        """Add a job that repeats."""
        return self._call("add_interval", name, milliseconds(seconds))

    def add_once(self, name: str, due: datetime.datetime) -> object:
        """Add a job that runs once. A naive time is in UTC."""
        if not isinstance(due, datetime.datetime):
            raise TypeError("add_once takes a time")
        moment = due.replace(tzinfo=due.tzinfo or datetime.UTC)
        return self._call("add_once", name, milliseconds(moment.timestamp()))

    def remove(self, name: str) -> object:
        """Remove a job."""
        return self._call("remove", name)

    def run_due(self) -> object:
        """Return the names of the jobs that have run."""
        return self._call("run_due")

    def pause(self, name: str) -> object:
        """Pause a job."""
        return self._call("pause", name)

    def resume(self, name: str) -> object:
        """Resume a job."""
        return self._call("resume", name)

    def close(self) -> None:
        """Release the scheduler."""
        self._close()


INTERFACES: Final = (
    Interface(SCHEDULER, Scheduler, has_clock=True),
    Interface([NEXT_TIME], next_time, has_clock=True),
)
