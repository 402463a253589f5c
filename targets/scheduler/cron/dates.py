"""The check `dates`: APScheduler's jobs that run once run at the instant that is written.

Its user guide: a date is an object, or text in ISO 8601 with a difference to UTC or without one;
then it is a time of the trigger's zone. What the clock shows twice may be either of both.
"""

from __future__ import annotations

import dataclasses
import datetime
from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import DrawFn, SearchStrategy

from fuzzfarm.targets.scheduler.cron import instants, moments
from fuzzfarm.targets.scheduler.cron.instants import UTC, Moment
from fuzzfarm.targets.scheduler.implementation import Cron
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.toolkit.oracles import Violation

_DIFFERENCES: Final = ("", "", "Z", "+02:00", "-05:00", "+00:00", "+05:45", "-03:30", "+14:00")
_JUNK: Final = ("x", " 1", "+", "+2:00", "Zulu", "\n\n")


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """A time of a zone, and how it is given."""

    moment: Moment
    form: str
    """`text`, `object` or `day`."""
    between: str
    """Between date and time."""
    difference: str
    """To UTC, as it is written behind the time."""
    behind: str
    """What does not belong to a date."""
    library: str


@st.composite
def _cases(draw: DrawFn) -> Case:
    return Case(
        moment=draw(moments.AWARE),
        form=draw(st.sampled_from(("text", "text", "text", "object", "day"))),
        between=draw(st.sampled_from((" ", "T"))),
        difference=draw(st.sampled_from(_DIFFERENCES)),
        behind=draw(st.sampled_from(("", "", "", *_JUNK))),
        library=draw(st.sampled_from(("zoneinfo", "pytz"))),
    )


def strategy() -> SearchStrategy[Case]:
    """All cases."""
    return _cases()


def check(case: Case, subject: Cron) -> None:
    """The only fire time of a trigger by date; ValueError for what is no date."""
    from apscheduler.triggers.date import DateTrigger

    library = case.library if subject.release >= (3, 11) else "pytz"
    key = zones.key_of(case.moment)
    if not zones.has(library) or not key:
        return
    zone, wall = case.moment.tzinfo, case.moment.replace(tzinfo=None, fold=0)
    place = zones.zone_in(library, key)
    given, meant = _given(case, wall)
    # Where the data of two libraries differ, there is no verdict.
    expected = [at for at in meant if instants.wall_of(at, place) == instants.wall_of(at, zone)]
    junk = case.form == "text" and case.behind
    try:
        trigger = DateTrigger(given, timezone=place)
    except ValueError as error:
        if junk:
            return
        raise Violation("dates: refuses a date", f"{given!r} in {key}: {error}") from error
    found = trigger.get_next_fire_time(None, zones.moved(case.moment, library))
    shown = f"{given!r} in {key}: {found!r}"
    if junk:
        raise Violation("dates: accepts what is no date", shown)
    if expected and found.astimezone(UTC) not in expected:
        raise Violation(f"dates: another instant than the {case.form} says", shown)


def _given(case: Case, wall: Moment) -> tuple[str | datetime.date, tuple[Moment, ...]]:
    """What is handed over, and the instants that it may mean; none: the clock skips it."""
    zone = case.moment.tzinfo
    if case.form == "object":
        return wall, instants.instants_of(wall, zone)
    if case.form == "day":
        return wall.date(), instants.instants_of(
            datetime.datetime.combine(wall, datetime.time()), zone
        )
    text = wall.isoformat(case.between)
    if case.difference:
        return text + case.difference + case.behind, (
            datetime.datetime.fromisoformat(text + case.difference).astimezone(UTC),
        )
    return text + case.behind, instants.instants_of(wall, zone)
