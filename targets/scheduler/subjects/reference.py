"""The adapter for the cron expressions of the reference scheduler, in any time zone."""

from __future__ import annotations

import datetime
from typing import Final

from fuzzfarm.targets.scheduler.checks.cron.dialects import REFERENCE
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, Refused
from fuzzfarm.targets.scheduler.reference import cron
from fuzzfarm.targets.scheduler.reference.errors import CronError, NoMatch
from fuzzfarm.targets.scheduler.reference.faults import planted
from fuzzfarm.targets.scheduler.subjects.reference_due import PARTS
from fuzzfarm.targets.scheduler.subjects.reference_machine import machine

_UTC: Final = datetime.UTC


def subject() -> Cron:
    """Return the reference subject, with the bug that is injected into this process, if any."""
    adapter = _Adapter(planted())
    return Cron(
        name="reference",
        dialect=REFERENCE,
        parse=adapter.parse,
        following=adapter.following,
        preceding=adapter.preceding,
        matches=adapter.matches,
        to_the_second=True,
        modules=("fuzzfarm.targets.scheduler.reference",),
        jobs=machine,
        parts=PARTS,
    )


class _Adapter:
    """A wrapper that builds a new schedule for each query."""

    def __init__(self, faulty: frozenset[str]) -> None:
        self.faulty = faulty

    def build(self, text: str, zone: datetime.tzinfo = _UTC) -> cron.Schedule:
        """Build a schedule. Raise Refused for a CronError."""
        try:
            return cron.Schedule(text, zone, self.faulty)
        except CronError as refused:
            raise Refused(str(refused)) from refused

    def parse(self, text: str, _options: Options) -> object:
        """Parse an expression by building its schedule."""
        return self.build(text)

    def walk(self, question: Question, upwards: bool) -> tuple[datetime.datetime, ...]:
        """Return consecutive matches from the start, forward or backward."""
        zone = question.start.tzinfo
        schedule = self.build(question.text, zone or _UTC)
        at = question.start if zone else question.start.replace(tzinfo=_UTC)
        found: list[datetime.datetime] = []
        try:
            while len(found) < question.count:
                at = schedule.next(at) if upwards else schedule.prev(at)
                found.append(at if zone else at.replace(tzinfo=None))
        except NoMatch:
            pass
        return tuple(found)

    def following(self, question: Question) -> tuple[datetime.datetime, ...]:
        """Return the matches after the start."""
        return self.walk(question, upwards=True)

    def preceding(self, question: Question) -> tuple[datetime.datetime, ...]:
        """Return the matches before the start."""
        return self.walk(question, upwards=False)

    def matches(self, question: Question) -> bool:
        """Return whether the start is due, to the second."""
        zone = question.start.tzinfo
        schedule = self.build(question.text, zone or _UTC)
        return schedule.matches(question.start if zone else question.start.replace(tzinfo=_UTC))
