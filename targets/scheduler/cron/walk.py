"""The checks `next` and `prev`: every instant is a match, and none is passed over.

Instants are held against the strict grammar's meaning by brute force over days and minutes. Only
what every user would expect is asked for where the clock of a zone is changed: results move on in
absolute time and exist in the zone; a time that comes twice runs at least once, at a fixed time of
day, and each time where the hour is open; one that the clock skips may run right behind the gap.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import itertools
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.scheduler.cron import clocks, instants
from fuzzfarm.targets.scheduler.cron.dialects import Dialect
from fuzzfarm.targets.scheduler.cron.instants import UTC, Moment
from fuzzfarm.targets.scheduler.cron.parse import refusal
from fuzzfarm.targets.scheduler.cron.reading import ACCEPT, REFUSE, Reading, read
from fuzzfarm.targets.scheduler.cron.schedule import Schedule
from fuzzfarm.targets.scheduler.implementation import LIBRARIES, Cron, Question, Refused, asked
from fuzzfarm.targets.toolkit.oracles import Violation

_SECOND: Final = datetime.timedelta(seconds=1)
_MINUTE: Final = datetime.timedelta(minutes=1)
_THREE_HOURS: Final = datetime.timedelta(hours=3)
_EDGE_YEARS: Final = 60
"""So near to the ends of the calendar, what the calendar itself raises is no verdict."""
_MOST_WALLS: Final = 10_000
"""So many wall times are looked at between two results: each second of two hours and more. Where a
clock skips a day, those of every second would take many seconds of time."""
_NEEDED: Final[Mapping[str, tuple[str, object]]] = {
    "by another way": ("route", ""),
    "as seconds": ("floats", False),
    "with steps from the start": ("from_start", False),
    "with a limit of years": ("max_years", None),
    "with a name to hash": ("hash_id", None),
}
"""Options that a bug may need, as its name tells them, and their defaults."""


class OtherData(Exception):
    """Two libraries of time zones have other data of a zone: no verdict is fair."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Step:
    """From one instant to the next one that the subject gave, in UTC."""

    verb: str
    schedule: Schedule
    zone: datetime.tzinfo | None
    before: Moment
    upwards: bool
    question: Question
    strict: bool
    """Debian's rule holds at changes of the clock."""


def check_next(question: Question, subject: Cron) -> None:
    """What follows the start, upwards."""
    _check(question, subject, upwards=True)


def check_prev(question: Question, subject: Cron) -> None:
    """What precedes the start, downwards."""
    _check(question, subject, upwards=False)


def _check(question: Question, subject: Cron, upwards: bool) -> None:
    """As `_is_answered`; what is wrong is told of the plainest question that shows it."""
    question = asked(question, subject)
    try:
        _is_answered(question, subject, upwards)
    except Violation as broken:
        raise _blamed(broken, question, subject, upwards) from broken


def _blamed(broken: Violation, question: Question, subject: Cron, upwards: bool) -> Violation:
    """What is broken without a zone, an option or a way that is not needed for it.

    One bug then has one name, and another one that needs them has a name of its own.
    """
    broken, question = _by_first_library(broken, question, subject, upwards)
    needs = ""
    for needed in ("a zone", *_NEEDED):
        plainer = _without(needed, question)
        if plainer == question:
            continue
        try:
            _is_answered(plainer, subject, upwards)
        except Violation as other:
            broken, question = other, plainer
        except Exception:  # another bug, which has its own examples
            continue
        else:
            needs += f", {needed}" if needed in _NEEDED else ""
    return Violation(broken.oracle + needs, broken.detail)


def _by_first_library(
    broken: Violation, question: Question, subject: Cron, upwards: bool
) -> tuple[Violation, Question]:
    """What is broken with zones of several libraries has the name of the first of them."""
    libraries = LIBRARIES[: LIBRARIES.index(question.options.zones)]
    for library in libraries if question.start.tzinfo is not None else ():
        options = dataclasses.replace(question.options, zones=library)
        plainer = dataclasses.replace(question, options=options)
        try:
            _is_answered(plainer, subject, upwards)
        except Violation as other:
            return other, plainer
        except Exception:  # another bug, which has its own examples
            continue
    return broken, question


def _without(needed: str, question: Question) -> Question:
    """The question without one thing; itself: it has not that."""
    if needed not in _NEEDED:
        naive = question.start.replace(tzinfo=None, fold=0)
        return dataclasses.replace(question, start=naive)
    name, default = _NEEDED[needed]
    plain: Any = {name: default}
    return dataclasses.replace(question, options=dataclasses.replace(question.options, **plain))


def _is_answered(question: Question, subject: Cron, upwards: bool) -> None:
    """The subject's answer is right, or a refusal that it documents."""
    walk = subject.following if upwards else subject.preceding
    if walk is None:
        return
    verb = "next" if upwards else "prev"
    reading = read(question.text, subject.dialect, question.options, question.start)
    near_end = not _EDGE_YEARS < question.start.year < 9999 - _EDGE_YEARS
    try:
        results = walk(question)
    except Refused as refused:
        if reading.verdict == ACCEPT:
            raise refusal(question, subject, refused) from refused
        return
    except (OverflowError, ValueError):
        silent = near_end and not subject.dialect.ends_with_calendar
        whole = question.start.tzinfo is None and not question.start.microsecond
        if subject.dialect.documents_end and whole:
            silent = False
        if silent or question.options.max_years:
            return
        raise
    if reading.verdict == REFUSE:
        raise Violation(f"parse: accepts {reading.reasons[0]}", _show(question))
    with contextlib.suppress(OtherData):
        follow(question, reading, results, subject.dialect, (verb, upwards))


def follow(
    question: Question,
    reading: Reading,
    results: tuple[datetime.datetime, ...],
    dialect: Dialect,
    way: tuple[str, bool],
) -> None:
    """Every result after the one before it, and what is said by there being no more of them."""
    verb, upwards = way
    zone = question.start.tzinfo
    start = before = _utc(question.start)
    for result in results:  # the worst first: a scheduler that stands still never ends
        if (result.tzinfo is None) != (zone is None):
            raise Violation(f"{verb}: the zone of the start is lost", _show(question, result))
        found = _utc(result)
        if found == before or (found > before) != upwards:
            change = _at_change((before, before), zone, result, reading.schedule)
            raise Violation(f"{verb}: does not move on{change}", _show(question, result))
        if upwards and result.year > dialect.last_year:
            raise Violation(f"{verb}: goes on behind the last year", _show(question, result))
        before = found
    before = start
    strict = _is_strict(dialect, upwards, (start, _utc(results[-1]) if results else start), zone)
    for result in results:
        _is_of_zone(result, zone, verb)
        found = _utc(result)
        if reading.schedule is not None:
            step = _Step(verb, reading.schedule, zone, before, upwards, question, strict)
            _is_match(step, found, result)
            _nothing_between(step, found, result)
        before = found
    if len(results) < question.count and reading.schedule is not None:
        step = _Step(verb, reading.schedule, zone, before, upwards, question, strict)
        _gives_up_rightly(step, dialect)


def _is_strict(
    dialect: Dialect, upwards: bool, ends: tuple[Moment, Moment], zone: datetime.tzinfo | None
) -> bool:
    """Whether the dialect's rule for changes of the clock holds for those between two instants."""
    if dialect.gap != "after upwards":
        return dialect.gap == "after"
    low, high = sorted(ends)
    return upwards and instants.spread(low, high, zone) < _THREE_HOURS


def _utc(moment: datetime.datetime) -> Moment:
    """The instant; a wall time without a zone counts as one of UTC."""
    return moment.replace(tzinfo=UTC) if moment.tzinfo is None else moment.astimezone(UTC)


def _is_of_zone(moment: datetime.datetime, zone: datetime.tzinfo | None, verb: str) -> None:
    """What is not a time of the zone of the start is no answer."""
    if zone is None:
        return
    found = moment.astimezone(UTC)
    wall = moment.replace(tzinfo=None, fold=0)
    if found.astimezone(moment.tzinfo).replace(tzinfo=None, fold=0) != wall:
        shown = _at_change((found, found), zone, moment)
        raise Violation(f"{verb}: a time that its zone does not have{shown}", repr(moment))
    if instants.wall_of(found, zone) != wall:
        if str(zone) in f"{moment.tzinfo} {moment.tzinfo!r}":
            raise OtherData(str(zone))
        raise Violation(f"{verb}: a time of another zone", repr(moment))


def _is_match(step: _Step, found: Moment, result: datetime.datetime) -> None:
    wall = instants.wall_of(found, step.zone)
    field = step.schedule.misses(wall)
    if step.strict and not field and found not in instants.due(step.schedule, wall, step.zone):
        change = _at_change((found, found), step.zone, result, step.schedule)
        raise Violation(
            f"{step.verb}: a time that comes twice runs twice{change}", _show(step.question, result)
        )
    if not field or _is_behind_gap(step, found):
        return
    change = _at_change((found, found), step.zone, result, step.schedule)
    about = _days_by(step.schedule) if field == "day" else _range_by(step.schedule)
    raise Violation(
        f"{step.verb}: the {field} is not asked for{about}{change}", _show(step.question, result)
    )


def _is_behind_gap(step: _Step, found: Moment) -> bool:
    """Whether a match that the clock skipped was put off to here."""
    if step.zone is None or (step.strict and step.schedule.by_clock):
        return False
    for first, later in instants.put_off(step.schedule, found, step.zone):
        if found == first or (not step.strict and (found < first + _MINUTE or found == later)):
            return True
    return False


def _nothing_between(step: _Step, found: Moment, result: datetime.datetime) -> None:
    low, high = sorted((step.before, found))
    spread = instants.spread(low, high, step.zone)
    missed = _first_between(step, low, high, spread)
    if missed is not None:
        change = _at_change((low, high), step.zone, result, step.schedule)
        where = "" if change else f" of another {_unit_apart(missed, result)}"
        raise Violation(
            f"{step.verb}: a match{where} is passed over{_days_by(step.schedule)}{change}",
            f"{_show(step.question, result)}, not {missed.isoformat()}",
        )


def _unit_apart(one: datetime.datetime, other: datetime.datetime) -> str:
    """The largest unit in which two wall times differ: the field that was searched wrongly."""
    units = ("year", "month", "day", "hour", "minute")
    return next((unit for unit in units if getattr(one, unit) != getattr(other, unit)), "second")


def _first_between(
    step: _Step, low: Moment, high: Moment, spread: datetime.timedelta
) -> Moment | None:
    """A match after `low` and before `high` that must not be left out."""
    walls = instants.walls_between(
        step.schedule,
        _bounded(instants.wall_of(low, step.zone), -spread),
        _bounded(instants.wall_of(high, step.zone), spread),
        step.upwards,
    )
    for wall in itertools.islice(walls, _MOST_WALLS):
        if step.strict:
            times = instants.due(step.schedule, wall, step.zone)
        else:
            times = instants.instants_of(wall, step.zone)
        inside = [moment for moment in times if low < moment < high]
        whole = step.strict or step.schedule.any_hour or len(inside) == len(times)
        if inside and whole:
            return wall
    return None


def ends_rightly(
    question: Question, reading: Reading, stop: Moment, dialect: Dialect, way: tuple[str, bool]
) -> None:
    """No match is left out from the start to `stop`, both of which do not count."""
    if reading.schedule is None:
        return
    verb, upwards = way
    start, end = _utc(question.start), _utc(stop)
    zone = question.start.tzinfo
    strict = _is_strict(dialect, upwards, (start, end), zone)
    step = _Step(verb, reading.schedule, zone, start, upwards, question, strict)
    _nothing_between(step, end, stop)


def _gives_up_rightly(step: _Step, dialect: Dialect) -> None:
    years = min(step.question.options.max_years or dialect.horizon_years, dialect.horizon_years) - 1
    low = high = step.before
    whole = dialect.ends_with_calendar  # but for a day at either end, where zones differ
    if step.upwards:
        end = (dialect.last_year, 12, 31) if whole else (min(low.year + years, 9998), 1, 1)
        high = Moment(*end, tzinfo=UTC)
    else:
        end = (1, 1, 2) if whole else (max(high.year - years, 2), 12, 31)
        low = Moment(*end, tzinfo=UTC)
    if low >= high:
        return
    missed = _first_between(step, low, high, instants.spread(low, high, step.zone))
    if missed is not None:
        raise Violation(
            f"{step.verb}: gives up though there is a match{_days_by(step.schedule)}",
            f"{_show(step.question)}, not {missed.isoformat()}",
        )


def _bounded(wall: Moment, by: datetime.timedelta) -> Moment:
    try:
        return wall + by
    except OverflowError:
        return wall


def _days_by(schedule: Schedule) -> str:
    """What the days go by: it tells bugs of rules apart from those of numbers."""
    rules = sorted({rule[0] for rule in schedule.day_rules | schedule.weekday_rules})
    both = ", of either day field" if schedule.either else ""
    of_rules = f", of a rule {' and '.join(rules)}" if rules else ""
    return both + of_rules + _range_by(schedule)


def _range_by(schedule: Schedule) -> str:
    """Ranges that go round have bugs of their own."""
    return ", of a range that goes round" if schedule.goes_round else ""


def _at_change(
    ends: tuple[Moment, Moment],
    zone: datetime.tzinfo | None,
    result: datetime.datetime,
    schedule: Schedule | None = None,
) -> str:
    """Where it happens: bugs at each kind of change, and of each library of zones, are apart."""
    if zone is None:
        return ""
    library = type(result.tzinfo).__module__.partition(".")[0]
    change = clocks.named_change(*ends, zone)
    if not change:
        return f", in a zone of {library}"
    hourly = ", in every hour" if schedule is not None and schedule.any_hour else ""
    return f"{hourly}, at a change of the clock{change}, in a zone of {library}"


def _show(question: Question, result: datetime.datetime | None = None) -> str:
    shown = f"{question.text!r} from {question.start!r}, {question.options!r}"
    return shown if result is None else f"{shown} gives {result!r}"
