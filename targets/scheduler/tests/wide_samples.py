"""Functions and schedulers that are right in some dialect, or wrong for unusual input only."""

import datetime
import re
import zoneinfo

from fuzzfarm.targets.scheduler.tests.samples import MINUTE, UTC, Once, aware, naive


def both_days(expression, after):
    """Demand both day fields, which is the rule of some dialects."""
    found = naive(expression, after)
    if expression.count(" ") != 4:
        return found
    *time, day, month, weekday = expression.split(" ")
    for _ in range(400):
        halves = (" ".join([*time, *days]) for days in ((day, month, "*"), ("*", month, weekday)))
        if all(naive(half, found - MINUTE) == found for half in halves):
            return found
        found = naive(expression, found.replace(hour=23, minute=59))
    return None


def ignores_suffixes(expression, after):
    """Accept `5#2`, which is invalid in this dialect."""
    return naive(re.sub(r"#\w", "", expression), after)


def only_utc(expression, after, zone="UTC"):
    del zone
    return aware(expression, after.replace(tzinfo=UTC))


def any_zone(expression, after, zone="UTC"):
    """Answer correctly, with the parameters of `only_utc`."""
    return aware(expression, after.astimezone(zoneinfo.ZoneInfo(zone)))


def trusts_callers(expression, after):
    if re.search("[a-zA-Z?]", expression):
        return {}[expression]
    return naive(expression, after)


def drops_zone(expression, after):
    return aware(expression, after).replace(tzinfo=None)


def searches_in_utc(expression, after):
    return aware(expression, after.astimezone(UTC)).astimezone(after.tzinfo)


def forgets_fold(expression, after: float, zone="UTC"):
    start = datetime.datetime.fromtimestamp(after, zoneinfo.ZoneInfo(zone))
    return aware(expression, start.replace(fold=0)).timestamp()


def keeps_fold(expression, after: float, zone="UTC"):
    """Answer correctly, with the parameters of `forgets_fold`."""
    start = datetime.datetime.fromtimestamp(after, zoneinfo.ZoneInfo(zone))
    return aware(expression, start).timestamp()


def has_no_leap_day(expression, after):
    found = naive(expression, after)
    if "L" in expression.split(" ")[2:3] and (found.month, found.day) == (2, 29):
        return found.replace(day=28)
    return found


def crashes_on_weeks(expression, after):
    found = naive(expression, after)
    return [found][expression.count("#5")]


def fails_before_gap(expression, after):
    found = aware(expression, after)
    if found.utcoffset() > after.utcoffset():
        raise ValueError("no such time")
    return found


class NeverLast(Once):
    """Accepts `L`, but never runs such a job."""

    def tick(self, now):
        yield from (name for name in super().tick(now) if "L" not in self.jobs[name][0])
