"""Writes times as Python."""

from __future__ import annotations

import datetime


def time_literal(moment: datetime.datetime) -> str:
    """Return the source of a time.

    >>> time_literal(datetime.datetime(2024, 1, 1, 12, tzinfo=datetime.UTC))
    'datetime(2024, 1, 1, 12, 0, tzinfo=UTC)'
    """
    numbers = [*moment.timetuple()[:6], moment.microsecond]
    while len(numbers) > 5 and not numbers[-1]:  # the minute is always shown
        numbers.pop()
    words = [*map(str, numbers)]
    if moment.fold:
        words.append("fold=1")
    if moment.tzinfo is datetime.UTC:
        words.append("tzinfo=UTC")
    elif moment.tzinfo is not None:
        words.append(f'tzinfo=ZoneInfo("{moment.tzinfo}")')
    return f"datetime({', '.join(words)})"


def number_literal(moment: datetime.datetime, number: float) -> str:
    """Return the source of the seconds or milliseconds since 1970 in a form that shows the date."""
    seconds = f"{time_literal(moment)}.timestamp()"
    is_milliseconds = number > 2 * moment.timestamp()
    if is_milliseconds:
        return f"round(1000 * {seconds})"
    return f"int({seconds})" if isinstance(number, int) else seconds
