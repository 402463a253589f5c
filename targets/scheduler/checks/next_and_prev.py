"""The checks `next` and `prev`: every result must be a match, and no match may be skipped.

Results are compared with a brute-force search over days and minutes that uses the strict grammar.
Most libraries document little about clock changes, so around one the checks require only what every
user would expect:

- Results advance in absolute time and exist in the zone.
- A repeated time runs at least once for a fixed time of day, and both times if the hour is `*`.
- A skipped time may run right after the gap.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import itertools
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.scheduler.checks.cron import clock_changes, instants
from fuzzfarm.targets.scheduler.checks.cron.dialects import Dialect
from fuzzfarm.targets.scheduler.checks.cron.instants import UTC, Moment
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import (
    ACCEPT,
    REFUSE,
    ExpressionVerdict,
    read,
)
from fuzzfarm.targets.scheduler.checks.parse import refusal
from fuzzfarm.targets.scheduler.checks.wording import violation
from fuzzfarm.targets.scheduler.interface import (
    LIBRARIES,
    Cron,
    Question,
    Refused,
    supported_query,
)
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.oracles import Violation, extended
from fuzzfarm.targets.toolkit.owed import Rejects

_SECOND: Final = datetime.timedelta(seconds=1)
_MINUTE: Final = datetime.timedelta(minutes=1)
_THREE_HOURS: Final = datetime.timedelta(hours=3)
_EDGE_YEARS: Final = 60
"""The number of years at each end of the calendar in which `datetime` errors are tolerated."""
_MOST_WALLS: Final = 10_000
"""The most wall-clock times examined between two results, enough for each second of two hours.

Without a limit, a clock change that skips a day would take many seconds to check.
"""
_NEEDED: Final[Mapping[str, tuple[str, object]]] = {
    "by another way": ("route", ""),
    "as seconds": ("floats", False),
    "with steps from the start": ("from_start", False),
    "with a limit of years": ("max_years", None),
    "with a name to hash": ("hash_id", None),
}
"""The options that a bug may depend on: the text in its crash key, then the name and default."""


_NEEDED_WORDING: Final = {
    "by another way": "through an alternative API call",
    "as seconds": "with results as timestamps",
    "with a name to hash": "with a hash_id",
}
"""The message text for the keys of `_NEEDED` that are not clear by themselves."""


class OtherData(Exception):
    """Two time zone libraries have different data for a zone, so no verdict is possible."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Step:
    """The move from one UTC instant to the next result that the subject returned."""

    verb: str
    schedule: DueTimes
    zone: datetime.tzinfo | None
    before: Moment
    upwards: bool
    question: Question
    strict: bool
    """Whether Debian's rule applies at clock changes."""


def check_next(question: Question, subject: Cron) -> None:
    """Check the matches that the subject finds after the start."""
    _check(question, subject, upwards=True)


def check_prev(question: Question, subject: Cron) -> None:
    """Check the matches that the subject finds before the start."""
    _check(question, subject, upwards=False)


def _check(question: Question, subject: Cron, upwards: bool) -> None:
    """Check the subject's answer, and report a violation for the simplest query that shows it."""
    question = supported_query(question, subject)
    attempts.record(question)
    try:
        _is_answered(question, subject, upwards)
    except Violation as broken:
        raise _blamed(broken, question, subject, upwards) from broken


def _blamed(broken: Violation, question: Question, subject: Cron, upwards: bool) -> Violation:
    """Return the violation after removing each zone and option that the failure does not need.

    The options that remain are added to the crash key. One bug thus gets one crash ID, and a bug
    that depends on an option gets its own.
    """
    broken, question = _by_first_library(broken, question, subject, upwards)
    needs: list[str] = []
    for needed in ("a zone", *_NEEDED):
        plainer = _without(needed, question)
        if plainer == question:
            continue
        try:
            _is_answered(plainer, subject, upwards)
        except Violation as other:
            broken, question = other, plainer
        except Exception:  # this is a different bug, which other inputs will report
            continue
        else:
            needs += [needed] if needed in _NEEDED else []
    wording = "".join(f", {_NEEDED_WORDING.get(needed, needed)}" for needed in needs)
    return extended(broken, wording, key="".join(f", {needed}" for needed in needs))


def _by_first_library(
    broken: Violation, question: Question, subject: Cron, upwards: bool
) -> tuple[Violation, Question]:
    """Return the violation and query for the first time zone library that also shows a failure."""
    libraries = LIBRARIES[: LIBRARIES.index(question.options.zones)]
    for library in libraries if question.start.tzinfo is not None else ():
        options = dataclasses.replace(question.options, zones=library)
        plainer = dataclasses.replace(question, options=options)
        try:
            _is_answered(plainer, subject, upwards)
        except Violation as other:
            return other, plainer
        except Exception:  # this is a different bug, which other inputs will report
            continue
    return broken, question


def _without(needed: str, question: Question) -> Question:
    """Return the query with one option reset to its default, or without its time zone."""
    if needed not in _NEEDED:
        naive = question.start.replace(tzinfo=None, fold=0)
        return dataclasses.replace(question, start=naive)
    name, default = _NEEDED[needed]
    plain: Any = {name: default}
    return dataclasses.replace(question, options=dataclasses.replace(question.options, **plain))


def _is_answered(question: Question, subject: Cron, upwards: bool) -> None:
    """Check that the subject answers correctly or raises a documented error."""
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
        raise violation(f"parse: accepts {reading.reasons[0]}", _show(question), owed=Rejects())
    with contextlib.suppress(OtherData):
        follow(question, reading, results, subject.dialect, (verb, upwards))


def follow(
    question: Question,
    reading: ExpressionVerdict,
    results: tuple[datetime.datetime, ...],
    dialect: Dialect,
    way: tuple[str, bool],
) -> None:
    """Check each result against the previous one, and that the results do not end too early."""
    verb, upwards = way
    zone = question.start.tzinfo
    start = before = _utc(question.start)
    for result in results:  # checked first, because a scheduler that does not advance loops forever
        if (result.tzinfo is None) != (zone is None):
            raise Violation(
                f"{verb}: one of the start and the result is naive, and the other is aware",
                _show(question, result),
                key=f"{verb}: the zone of the start is lost",
            )
        found = _utc(result)
        if found == before or (found > before) != upwards:
            change = _at_change((before, before), zone, result, reading.schedule)
            raise violation(f"{verb}: does not move on{change}", _show(question, result))
        if upwards and result.year > dialect.last_year:
            raise Violation(
                f"{verb}: the result is after the last supported year",
                _show(question, result),
                key=f"{verb}: goes on behind the last year",
            )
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
    """Return whether Debian's rule applies to the clock changes between two instants."""
    if dialect.gap != "after upwards":
        return dialect.gap == "after"
    low, high = sorted(ends)
    return upwards and instants.spread(low, high, zone) < _THREE_HOURS


def _utc(moment: datetime.datetime) -> Moment:
    """Convert a time to UTC. A naive time is taken to be in UTC already."""
    return moment.replace(tzinfo=UTC) if moment.tzinfo is None else moment.astimezone(UTC)


def _is_of_zone(moment: datetime.datetime, zone: datetime.tzinfo | None, verb: str) -> None:
    """Raise a violation unless the result is a time that exists in the zone of the start."""
    if zone is None:
        return
    found = moment.astimezone(UTC)
    wall = moment.replace(tzinfo=None, fold=0)
    if found.astimezone(moment.tzinfo).replace(tzinfo=None, fold=0) != wall:
        shown = _at_change((found, found), zone, moment)
        raise violation(f"{verb}: a time that its zone does not have{shown}", repr(moment))
    if instants.wall_of(found, zone) != wall:
        if str(zone) in f"{moment.tzinfo} {moment.tzinfo!r}":
            raise OtherData(str(zone))
        raise Violation(
            f"{verb}: the result is in a different time zone than the start",
            repr(moment),
            key=f"{verb}: a time of another zone",
        )


def _is_match(step: _Step, found: Moment, result: datetime.datetime) -> None:
    wall = instants.wall_of(found, step.zone)
    field = step.schedule.misses(wall)
    if step.strict and not field and found not in instants.due(step.schedule, wall, step.zone):
        change = _at_change((found, found), step.zone, result, step.schedule)
        raise violation(
            f"{step.verb}: a time that comes twice runs twice{change}", _show(step.question, result)
        )
    if not field or _is_behind_gap(step, found):
        return
    change = _at_change((found, found), step.zone, result, step.schedule)
    about = _days_by(step.schedule) if field == "day" else _range_by(step.schedule)
    raise violation(
        f"{step.verb}: the {field} is not asked for{about}{change}", _show(step.question, result)
    )


def _is_behind_gap(step: _Step, found: Moment) -> bool:
    """Return whether `found` is a match that was postponed because a clock change skipped it."""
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
        raise violation(
            f"{step.verb}: a match{where} is passed over{_days_by(step.schedule)}{change}",
            _show(step.question),
            expected=missed.isoformat(),
            actual=result.isoformat(),
        )


def _unit_apart(one: datetime.datetime, other: datetime.datetime) -> str:
    """Return the largest unit in which two times differ, which is the wrongly searched field."""
    units = ("year", "month", "day", "hour", "minute")
    return next((unit for unit in units if getattr(one, unit) != getattr(other, unit)), "second")


def _first_between(
    step: _Step, low: Moment, high: Moment, spread: datetime.timedelta
) -> Moment | None:
    """Return the first wall-clock time strictly between `low` and `high` at which the schedule must
    fire.

    Return None if there is none. A time that a clock change makes optional does not count, and
    `spread` widens the search to allow for clock changes.
    """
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
    question: Question,
    reading: ExpressionVerdict,
    stop: Moment,
    dialect: Dialect,
    way: tuple[str, bool],
) -> None:
    """Raise a violation if there is a match strictly between the start and `stop`."""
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
    whole = dialect.ends_with_calendar  # except for one day at each end, where time zones differ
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
        raise violation(
            f"{step.verb}: gives up though there is a match{_days_by(step.schedule)}",
            _show(step.question),
            expected=missed.isoformat(),
            actual=None,
        )


def _bounded(wall: Moment, by: datetime.timedelta) -> Moment:
    try:
        return wall + by
    except OverflowError:
        return wall


def _days_by(schedule: DueTimes) -> str:
    """Return the part of a crash key that separates bugs in day rules from bugs in plain
    numbers."""
    rules = sorted({rule[0] for rule in schedule.day_rules | schedule.weekday_rules})
    both = ", of either day field" if schedule.either else ""
    of_rules = f", of a rule {' and '.join(rules)}" if rules else ""
    return both + of_rules + _range_by(schedule)


def _range_by(schedule: DueTimes) -> str:
    """Return the part of a crash key that marks a wrapping range, which has its own bugs."""
    return ", of a range that goes round" if schedule.goes_round else ""


def _at_change(
    ends: tuple[Moment, Moment],
    zone: datetime.tzinfo | None,
    result: datetime.datetime,
    schedule: DueTimes | None = None,
) -> str:
    """Return the part of a crash key that names the kind of clock change and the zone library."""
    if zone is None:
        return ""
    library = type(result.tzinfo).__module__.partition(".")[0]
    change = clock_changes.named_change(*ends, zone)
    if not change:
        return f", in a zone of {library}"
    hourly = ", in every hour" if schedule is not None and schedule.any_hour else ""
    return f"{hourly}, at a change of the clock{change}, in a zone of {library}"


def _show(question: Question, result: datetime.datetime | None = None) -> str:
    shown = f"{question.text!r} from {question.start!r}, {question.options!r}"
    return shown if result is None else f"{shown} gives {result!r}"
