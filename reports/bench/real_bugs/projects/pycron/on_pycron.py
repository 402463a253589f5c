"""Finds the next time with the package's matcher, because it has no search of its own."""

import datetime

import pycron

YEARS = 9  # two leap days can be eight years apart


def next_time(expression, after):
    _, hours, dates = expression.split(" ", 2)
    midnight = after.replace(hour=0, minute=0, second=0, microsecond=0)
    for offset in range(366 * YEARS):
        day = midnight + datetime.timedelta(days=offset)
        if not pycron.is_now(f"* * {dates}", day):
            continue
        for hour in range(0 if offset else after.hour, 24):
            if not pycron.is_now(f"* {hours} {dates}", day.replace(hour=hour)):
                continue
            for minute in range(60):
                candidate = day.replace(hour=hour, minute=minute)
                if candidate > after and pycron.is_now(expression, candidate):
                    return candidate
    return None
