"""The check `dates`: a one-off APScheduler job must run at the specified instant.

According to the user guide, a date is an object or an ISO 8601 string. Without a UTC offset, it is
a local time in the trigger's zone. A local time that occurs twice may mean either instant.
"""

from __future__ import annotations

import dataclasses
import datetime
from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import DrawFn, SearchStrategy

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.instants import UTC, Moment
from fuzzfarm.targets.scheduler.inputs import start_times
from fuzzfarm.targets.scheduler.interface import Cron
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.toolkit.oracles import Violation

_DIFFERENCES: Final = ("", "", "Z", "+02:00", "-05:00", "+00:00", "+05:45", "-03:30", "+14:00")
_JUNK: Final = ("x", " 1", "+", "+2:00", "Zulu", "\n\n")


@dataclasses.dataclass(frozen=True, slots=True)
class DateCase:
    """A time in a time zone, and the form in which it is passed to the trigger."""

    moment: Moment
    form: str
    """The form of the argument: `text`, `object` or `day`."""
    between: str
    """The separator between the date and the time."""
    difference: str
    """The UTC offset, as written after the time."""
    behind: str
    """Trailing characters that make the text an invalid date."""
    library: str


# Stored test cases import the class by its former name, and their digests contain that name.
Case = DateCase
DateCase.__qualname__ = "Case"


@st.composite
def _cases(draw: DrawFn) -> DateCase:
    return DateCase(
        moment=draw(start_times.AWARE),
        form=draw(st.sampled_from(("text", "text", "text", "object", "day"))),
        between=draw(st.sampled_from((" ", "T"))),
        difference=draw(st.sampled_from(_DIFFERENCES)),
        behind=draw(st.sampled_from(("", "", "", *_JUNK))),
        library=draw(st.sampled_from(("zoneinfo", "pytz"))),
    )


def strategy() -> SearchStrategy[DateCase]:
    """Return the strategy for the test cases of this check."""
    return _cases()


def check(case: DateCase, subject: Cron) -> None:
    """Check that a `DateTrigger` fires at the given time and rejects invalid dates."""
    from apscheduler.triggers.date import DateTrigger

    library = case.library if subject.release >= (3, 11) else "pytz"
    key = zones.key_of(case.moment)
    if not zones.has(library) or not key:
        return
    zone, wall = case.moment.tzinfo, case.moment.replace(tzinfo=None, fold=0)
    tzinfo = zones.zone_in(library, key)
    given, meant = _given(case, wall)
    # There is no verdict where the data of the two time zone libraries differ.
    expected = [at for at in meant if instants.wall_of(at, tzinfo) == instants.wall_of(at, zone)]
    junk = case.form == "text" and case.behind
    try:
        trigger = DateTrigger(given, timezone=tzinfo)
    except ValueError as error:
        if junk:
            return
        raise Violation(
            "dates: rejects a valid date",
            f"{given!r} in {key}: {error}",
            key="dates: refuses a date",
        ) from error
    found = trigger.get_next_fire_time(None, zones.moved(case.moment, library))
    shown = f"{given!r} in {key}: {found!r}"
    if junk:
        raise Violation(
            "dates: accepts an invalid date", shown, key="dates: accepts what is no date"
        )
    if expected and found.astimezone(UTC) not in expected:
        raise Violation(
            f"dates: a date given as {case.form} fires at the wrong instant",
            shown,
            key=f"dates: another instant than the {case.form} says",
            expected=" or ".join(map(str, expected)),
            actual=str(found.astimezone(UTC)),
        )


def _given(case: DateCase, wall: Moment) -> tuple[str | datetime.date, tuple[Moment, ...]]:
    """Return the argument for the trigger and the instants that it may mean.

    There are no such instants if a clock change skips the local time.
    """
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
