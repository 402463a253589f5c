"""Judges a next time by a search over days and minutes.

Most libraries document little about clock changes, so around one this requires only what every
user would expect:

- A repeated time runs at least once for a fixed time of day, and both times if the hour is `*`.
- A skipped time may run right after the gap.
"""

from __future__ import annotations

import datetime
import itertools
from typing import Final

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.instants import UTC, Moment
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes

_MINUTE: Final = datetime.timedelta(minutes=1)
_MOST_WALLS: Final = 10_000
"""The most wall-clock times examined between two instants, enough for each second of two hours.

Without a limit, a clock change that skips a day would take many seconds to check.
"""


def is_match(schedule: DueTimes, moment: Moment) -> bool:
    """Return whether an aware time is due, or stands for one that a clock change has skipped."""
    zone = moment.tzinfo
    assert zone is not None, "every answer gets the zone of its question"
    found = moment.astimezone(UTC)
    if schedule.due_at(instants.wall_of(found, zone)):
        return True
    postponed = instants.put_off(schedule, found, zone)
    return any(found < first + _MINUTE or found == later for first, later in postponed)


def skips_match(schedule: DueTimes, after: Moment, answer: Moment) -> bool:
    """Return whether a job must run strictly between two times of one zone."""
    zone = after.tzinfo
    low, high = sorted((after.astimezone(UTC), answer.astimezone(UTC)))
    margin = instants.spread(low, high, zone)
    earliest, latest = instants.wall_of(low, zone) - margin, instants.wall_of(high, zone) + margin
    for wall in itertools.islice(instants.walls_between(schedule, earliest, latest), _MOST_WALLS):
        times = instants.instants_of(wall, zone)
        inside = [moment for moment in times if low < moment < high]
        if inside and (schedule.any_hour or len(inside) == len(times)):
            return True
    return False
