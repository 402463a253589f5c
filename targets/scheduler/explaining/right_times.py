"""Finds the results that the checks `next` and `prev` accept in place of a wrong one."""

from __future__ import annotations

import datetime
import itertools
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.instants import Moment
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import read
from fuzzfarm.targets.scheduler.checks.next_and_prev import follow
from fuzzfarm.targets.scheduler.interface import Cron, Question
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.oracles import Violation

_MOST_WALLS: Final = 200
"""The matches that are tried from one time, enough for each minute of a long clock change."""
_CLOCK_CHANGE: Final = datetime.timedelta(hours=3)
_FIRST: Final = datetime.datetime(2, 1, 1)
_LAST: Final = datetime.datetime(9998, 12, 31)


def earlier_results(question: Question, subject: Cron, upwards: bool) -> tuple[Moment, ...] | None:
    """Return the results before the last one, or None if the search itself breaks a rule."""
    walk = subject.following if upwards else subject.preceding
    assert walk is not None, "the check has used it"
    try:
        return walk(question)[: question.count - 1]
    except Violation:
        return None


def last_results(question: Question, subject: Cron, upwards: bool) -> list[Moment]:
    """Return each right last result, given the earlier ones. A clock change may allow several."""
    reading = read(question.text, subject.dialect, question.options, question.start)
    earlier = earlier_results(question, subject, upwards)
    if reading.schedule is None or earlier is None:
        return []
    previous = (question.start, *earlier)[-1].replace(tzinfo=None, fold=0)
    if not _FIRST < previous < _LAST:
        return []
    zone = question.start.tzinfo
    way = ("next" if upwards else "prev", upwards)
    right = []
    for instant in sorted({*_candidates(reading.schedule, previous, zone, upwards)}):
        result = instant.astimezone(zone) if zone else instant.replace(tzinfo=None)
        results = (*earlier, result)
        if not same_failure.error_of(follow, question, reading, results, subject.dialect, way):
            right.append(result)
    return right


def _candidates(
    schedule: DueTimes, previous: Moment, zone: datetime.tzinfo | None, upwards: bool
) -> Iterator[Moment]:
    """Yield the instants of the matches that follow a wall-clock time, or that may repeat."""
    if upwards:
        ranges = [(previous, _LAST), (previous - _CLOCK_CHANGE, previous)]
    else:
        ranges = [(_FIRST, previous), (previous, previous + _CLOCK_CHANGE)]
    for low, high in ranges:
        walls = instants.walls_between(schedule, low, high, upwards)
        for wall in itertools.islice(walls, _MOST_WALLS):
            found = instants.instants_of(wall, zone)
            if not found and zone is not None:
                found = instants.behind_gap(wall, zone)
            yield from found
