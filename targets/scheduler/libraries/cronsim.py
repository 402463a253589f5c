"""Connects cronsim, which follows Debian's cron, to the target `scheduler`."""

from __future__ import annotations

import datetime

import cronsim


def next_time(expression: str, after: datetime.datetime) -> datetime.datetime | None:
    """Return the first match after a time, in that time's zone, or None if there is none."""
    return next(cronsim.CronSim(expression, after), None)
