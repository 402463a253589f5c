"""The documented errors of the reference scheduler. Any other exception from it is a bug."""

from __future__ import annotations


class SchedulerError(Exception):
    """A request was rejected, and nothing has changed."""


class CronError(SchedulerError):
    """The expression is invalid, or the time zone is unknown."""


class NeverDue(CronError):
    """The expression is well formed but matches no day of any year, such as 30 February."""


class NoMatch(SchedulerError):
    """The search found no match before the year 5000."""


class Conflict(SchedulerError):
    """A job with this name already exists."""


class Unknown(SchedulerError):
    """No job has this name."""
