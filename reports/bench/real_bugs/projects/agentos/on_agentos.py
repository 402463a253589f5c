"""Finds the next time with the package's matcher, because it has no search of its own."""

import datetime

from agentos.scheduler.parser import parse_cron

YEARS = 9  # two leap days can be eight years apart


def next_time(expression, after):
    cron = parse_cron(expression)
    times = [(h, m) for h in sorted(cron.hour.values) for m in sorted(cron.minute.values)]
    for offset in range(366 * YEARS):
        day = after.replace(second=0, microsecond=0) + datetime.timedelta(days=offset)
        for hour, minute in times:
            candidate = day.replace(hour=hour, minute=minute)
            if candidate > after:
                if cron.matches(candidate):
                    return candidate
                break  # the time of day is right, so the day is wrong
    return None
