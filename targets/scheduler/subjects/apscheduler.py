"""The adapter for APScheduler's cron trigger, built from a crontab expression."""

from __future__ import annotations

import datetime
from typing import Any, Final

from fuzzfarm.targets.scheduler.checks.cron.dialects import APSCHEDULER
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, Refused
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.scheduler.subjects.apscheduler_jobs import machine
from fuzzfarm.targets.scheduler.subjects.releases import release_of

_MICROSECOND: Final = datetime.timedelta(microseconds=1)
_FIELDS: Final = ("minute", "hour", "day", "month", "day_of_week")


def subject() -> Cron:
    """Return the subject for the installed release of APScheduler."""
    import apscheduler
    from apscheduler.triggers.cron import CronTrigger

    adapter = _Adapter(CronTrigger)
    return Cron(
        name="apscheduler",
        dialect=APSCHEDULER,
        parse=adapter.parse,
        following=adapter.following,
        modules=("apscheduler",),
        release=adapter.release,
        package=apscheduler,
        jobs=machine,
    )


def library_of(options: Options, release: tuple[int, ...]) -> str:
    """Return the time zone library to use. Releases before 3.11 support only pytz."""
    if release >= (3, 11) and options.zones != "pytz":
        return "zoneinfo"
    return "pytz" if zones.has("pytz") else "zoneinfo"


def first_instant(question: Question) -> datetime.datetime:
    """Return the first instant after the start, because a trigger includes the time it gets."""
    start = question.start
    if not zones.key_of(start):
        start = start.replace(tzinfo=datetime.UTC)
    return start.astimezone(datetime.UTC) + _MICROSECOND


class _Adapter:
    """A wrapper that uses the time zone library that the installed release supports."""

    def __init__(self, trigger: Any) -> None:
        self.release = release_of("apscheduler")
        self.trigger = trigger

    def build(self, text: str, zone: Any) -> Any:
        """Build a trigger. Raise Refused for a ValueError, the only documented error."""
        try:
            if hasattr(self.trigger, "from_crontab"):
                return self.trigger.from_crontab(text, timezone=zone)
            parts = text.split()
            if len(parts) != len(_FIELDS):
                raise ValueError("Wrong number of fields")
            return self.trigger(**dict(zip(_FIELDS, parts, strict=True)), timezone=zone)
        except ValueError as refused:
            raise Refused(str(refused)) from refused

    def parse(self, text: str, _options: Options) -> object:
        """Parse an expression by building a trigger in UTC."""
        return self.build(text, zones.zone_in("pytz" if zones.has("pytz") else "zoneinfo", "UTC"))

    def following(self, question: Question) -> tuple[datetime.datetime, ...]:
        """Return the matches after the start, asking at each fire time as a scheduler would."""
        key = zones.key_of(question.start)
        zone = zones.zone_in(library_of(question.options, self.release), key or "UTC")
        trigger = self.build(question.text, zone)
        last, now = None, first_instant(question).astimezone(zone)
        found: list[datetime.datetime] = []
        while len(found) < question.count:
            last = trigger.get_next_fire_time(last, now)
            if last is None:
                break
            now = last
            found.append(last if key else last.replace(tzinfo=None))
        return tuple(found)
