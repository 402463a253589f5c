"""The operations through which a program offers its cron function or its scheduler."""

from __future__ import annotations

import datetime
from typing import Final

from fuzzfarm.targets.kit.operation_table import requests
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE, ZONE_NOTE
from fuzzfarm.targets.scheduler.interface import ADDING, Run
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.program.operations import NEW, OPEN, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.outcomes import ProgramError
from fuzzfarm.targets.toolkit.program.stand_ins import Remote, RemoteObject, milliseconds

NEXT_TIME: Final = Operation(
    "next_time",
    {"expression": Kind.TEXT, "after_ms": Kind.TIME, "zone": Kind.TEXT},
    "Return the first time after another that matches a five-field cron expression, in "
    f"milliseconds since 1970, or null if there is none. {ZONE_NOTE}",
    returns_time=True,
)
_METHODS: Final = (
    Operation("scheduler.new", {}, "Make a scheduler without jobs."),
    Operation(
        "scheduler.runs",
        {},
        "Return a list of the runs that timers have made since the last call, each a list of its "
        "job's name and its time in milliseconds since 1970.",
        is_optional=True,
        is_poll=True,
    ),
    *requests("scheduler", TABLE.values()),
    Operation("scheduler.close", {}, "Stop and release the scheduler."),
    Operation(
        "scheduler.open",
        {"folder": Kind.TEXT},
        "Make a scheduler on the files in a folder.",
        is_optional=True,
    ),
)
SCHEDULER: Final = sorted(_METHODS, key=lambda method: method.is_optional)


def next_time(remote: Remote, expression: str, after: float, zone: str = "UTC") -> object:
    """Return the next time as a timestamp."""
    if type(after) is not float:  # the sample in milliseconds, which would look like a far date
        raise TypeError("next_time takes seconds")
    found = remote(expression, milliseconds(after), zone)
    return found / 1000 if type(found) in (int, float) else found


class Scheduler(RemoteObject):
    """A scheduler that reads the time of each request."""

    @classmethod
    def _members(cls, remote: Remote) -> dict[str, object]:
        """Return the attributes, without the tick if the program's timers run the jobs.

        Raise ProgramError if the program has no way to add a job, or to report its runs.
        """
        for alternatives in (ADDING, ("run_due", "runs")):
            if not any(map(remote.lists, alternatives)):
                names = " or ".join(remote.operations[method].name for method in alternatives)
                subject = remote.program.settings.subject
                raise ProgramError(f"{subject} does not list {names}: add one of them")
        found = super()._members(remote)
        if remote.lists("runs"):
            found.pop("run_due", None)
        return found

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

    def runs(self) -> list[Run]:
        """Return the runs that timers have made since the last call."""
        reply = self._call("runs")
        found: list[Run] = []
        for item in reply if isinstance(reply, list) else [reply]:
            match item:
                case [str(name), int(time_ms) | float(time_ms)]:
                    found.append(Run(name, time_ms / 1000))
                case _:
                    raise self._remote.program.mistaken(
                        f"reports the run {shown(item)}: let scheduler.runs return a list with "
                        "the name and the time of each run"
                    )
        return sorted(found, key=lambda run: run.at_s)

    def close(self) -> None:
        """Release the scheduler."""
        self._close()


def reports_runs(kind: object) -> bool:
    """Return whether a class stands for a program whose own timers run its jobs."""
    return getattr(kind, "runs", None) is Scheduler.runs


INTERFACES: Final = (
    Interface(SCHEDULER, Scheduler, has_clock=True),
    Interface([NEXT_TIME], next_time, has_clock=True),
)
