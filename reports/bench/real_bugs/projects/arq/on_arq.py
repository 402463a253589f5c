"""Connects the package to the target `scheduler`."""

import re

from arq.cron import next_cron

ITEM = re.compile(r"(?:\*|([0-9]{1,2})(?:-([0-9]{1,2}))?)(?:/([1-9][0-9]?))?")
LIMITS = [(0, 59), (0, 23), (1, 31), (1, 12), (0, 7)]


def numbers(field, lowest, highest):
    """Return the numbers of one field, because the package takes sets instead of text."""
    found = set()
    for item in field.split(","):
        if not (match := ITEM.fullmatch(item)):
            raise ValueError(f"The item {item!r} is not supported.")
        first, last, step = match.groups()
        start = int(first or lowest)
        stop = int(last or (highest if step or not first else first))
        if not lowest <= start <= stop <= highest:
            raise ValueError(f"The item {item!r} is out of range.")
        found.update(range(start, stop + 1, int(step or 1)))
    return found


def next_time(expression, after):
    """Return the next time that matches an expression of five numeric fields."""
    fields = expression.split()
    if len(fields) != len(LIMITS):
        raise ValueError("An expression has five fields.")
    if "*" not in (fields[2], fields[4]):
        raise ValueError("The package cannot run a job on either of two kinds of days.")
    minute, hour, day, month, weekday = (
        numbers(field, *limits) for field, limits in zip(fields, LIMITS, strict=True)
    )
    return next_cron(
        after.replace(microsecond=0),
        month=month,
        day=day,
        weekday={(number - 1) % 7 for number in weekday},
        hour=hour,
        minute=minute,
        microsecond=0,
    )
