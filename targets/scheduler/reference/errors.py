"""The documented errors of the reference scheduler. Any other exception from it is a bug."""

from __future__ import annotations


class SchedulerError(Exception):
    """A request was rejected or failed. Nothing has changed, unless the error is `Unconfirmed`."""


class CronError(SchedulerError):
    """The expression is invalid, or the time zone is unknown."""


class NeverDue(CronError):
    """The expression is well formed but matches no day of any year, such as 30 February."""


class NoMatch(SchedulerError):
    """The search found no match before the year 5000, or none since the year 1."""


class Conflict(SchedulerError):
    """A job with this name already exists."""


class Unknown(SchedulerError):
    """No job has this name."""


class StoreError(SchedulerError):
    """The jobs could not be saved. The previously saved state is intact."""


class Unconfirmed(StoreError):
    """The change was made, but the disk failed to sync it, so a power loss may undo it."""


class Busy(StoreError):
    """Another process holds the store's lock and did not release it in time."""


class CorruptStore(StoreError):
    """No copy of the job file is readable. The files are left untouched for manual repair."""
