"""Connects the package to the target `scheduler`."""

from cron_converter import Cron


def next_time(expression, after):
    """Return the next time. The package's schedule includes the time at which it starts."""
    schedule = Cron(expression).schedule(after)
    first = schedule.next()
    return schedule.next() if first == after else first
