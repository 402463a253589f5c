"""Connects the package to the target `scheduler`."""

import re
from datetime import UTC

from pyawscron import AWSCron

WEEKDAY = re.compile(r"(?<![/#\d])[0-7](?!\d)")


def next_time(expression, after):
    """Translate five fields to the form of AWS, which has only UTC and counts Sunday as 1."""
    fields = expression.split()
    if len(fields) != 5:
        raise ValueError("An expression has five fields.")
    minute, hour, day, month, weekday = fields
    if weekday in ("*", "?"):
        weekday = "?"
    elif day in ("*", "?"):
        day = "?"
        weekday = WEEKDAY.sub(lambda match: str(int(match[0]) % 7 + 1), weekday)
    else:
        raise ValueError("AWS takes only one of the two fields for days.")
    cron = AWSCron(f"{minute} {hour} {day} {month} {weekday} *")
    start = after.astimezone(UTC) if after.tzinfo else after.replace(tzinfo=UTC)
    found = cron.occurrence(start).next()
    return found if after.tzinfo or found is None else found.replace(tzinfo=None)
