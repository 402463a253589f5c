"""Connects croniter to the target `scheduler`."""

from __future__ import annotations

import datetime

import croniter


def next_time(expression: str, after: datetime.datetime) -> datetime.datetime:
    """Return the first match after a time, in that time's zone."""
    found: datetime.datetime = croniter.croniter(expression, after).get_next(datetime.datetime)
    return found
