"""Connects the cron trigger of APScheduler 3 to the target `scheduler`."""

from __future__ import annotations

import datetime

from apscheduler.triggers.cron import CronTrigger


def next_time(expression: str, after: datetime.datetime) -> datetime.datetime | None:
    """Return the first match after a time, in that time's zone, or None if there is none."""
    trigger = CronTrigger.from_crontab(expression, after.tzinfo)
    # The trigger may return the given time itself. Adding to a local time would lose its fold.
    later = after.astimezone(datetime.UTC) + datetime.timedelta(microseconds=1)
    found: datetime.datetime | None = trigger.get_next_fire_time(
        None, later.astimezone(after.tzinfo)
    )
    return found
