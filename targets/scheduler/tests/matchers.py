"""Cron matchers as a user might write them, in each form, and ones with a bug."""

import calendar
import datetime
import functools
import re

from fuzzfarm.targets.scheduler.tests import samples

MINUTE = datetime.timedelta(minutes=1)


def matches(expression, now):
    if now.tzinfo is None:
        now = now.replace(tzinfo=datetime.UTC)
    minute = now.replace(second=0, microsecond=0)
    before = (minute.astimezone(datetime.UTC) - MINUTE).astimezone(now.tzinfo)
    return samples.aware(expression, before).timestamp() == minute.timestamp()


def swapped(a, b):
    return matches(b, a)


def at_timestamp(spec: str, ts: float):
    return int(matches(spec, datetime.datetime.fromtimestamp(ts, datetime.UTC)))


def is_now(text):
    return matches(text, datetime.datetime.now())


def on_the_minute(expression, now):
    return matches(expression, now) and now.second == 0


def crontab(minute="*", hour="*", day_of_week="*", day="*", month="*", strict=False):
    return lambda timestamp: matches(f"{minute} {hour} {day} {month} {day_of_week}", timestamp)


def unnamed(a, b, c, d, e):
    return functools.partial(matches, f"{e} {d} {b} {a} {c}")


def with_year(a, b, c, d, e):
    return lambda now: matches(f"{a} {b} {c} {d} *", now) and e in ("*", str(now.year))


def of_fields(when, *, month, dow, dom, hours, mins):
    return matches(f"{mins} {hours} {dom} {month} {dow}", when)


class Cron:
    def __init__(self, text, start=None):
        assert start is None
        self.text = text

    @classmethod
    def parse(cls, line):
        return cls(line)

    def is_valid(self):
        return True

    def is_due(self, reference=None):
        return matches(self.text, reference or datetime.datetime.now())

    def wants(self, t):
        return matches(self.text, t)


class Times:
    def __init__(self, *fields):
        if len(fields) != 5:
            raise ValueError("give five fields")
        self.text = " ".join(fields)

    def __contains__(self, item):
        return matches(self.text, item)


class Predicate:
    def __init__(self, pattern="* * * * *"):
        self.text = pattern

    async def __call__(self, moment):
        return matches(self.text, moment)


class Engine:
    def evaluate(self, expression, now):
        return matches(expression, now)


def from_monday(expression, now):
    matches(expression, now)  # it rejects an invalid expression
    *others, weekdays = expression.split()
    shifted = matches(f"* * * * {weekdays}", now - datetime.timedelta(days=1))
    return shifted and matches(" ".join([*others, "*"]), now)


def stops_short(expression, now):
    """Leave out the end of a range of hours."""
    found = re.fullmatch(r"\d+-(\d+)", expression.split(" ")[1]) if " " in expression else None
    return matches(expression, now) and not (found and now.hour == int(found[1]))


def mixes_up(minute="*", hour="*", day_of_week="*", day="*", month="*"):
    return crontab(minute, hour, day_of_week, day if month == "*" else "*", month)


def rounds(expression, now):
    return matches(expression, now + datetime.timedelta(seconds=0.5))


def rejects_lists(expression, now):
    if "," in expression:
        raise ValueError("lists are not supported")
    return matches(expression, now)


def clamps(expression, now):
    """Take a day that February does not have for its last one."""
    if re.fullmatch(r"\S+ \S+ 3[01] 2 \*", expression):
        return (now.month, now.day) == (2, calendar.monthrange(now.year, 2)[1])
    return matches(expression, now)


def in_utc(expression, now):
    return matches(expression, now.astimezone(datetime.UTC))


def needs_both_days(expression, now):
    matches(expression, now)
    minute, hour, day, month, weekday = expression.split()
    return matches(f"{minute} {hour} {day} {month} *", now) and matches(f"* * * * {weekday}", now)


def never_on_last_days(expression, now):
    return matches(expression, now) and "L" not in expression.upper()


def is_valid(expression, now):
    return len(expression.split()) == 5


def is_blocked(expression, now):
    return not matches(expression, now)


class Celery:
    def __init__(self, expression):
        self.expression = expression

    def is_due(self, last_run_at):  # noqa: ARG002 - only its signature matters
        return False, 60.0


class Misspelled(Cron):
    def is_due(self, reference=None):
        return matchs(self.text, reference)  # noqa: F821 - that is the bug
