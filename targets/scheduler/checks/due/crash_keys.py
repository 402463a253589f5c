"""Chooses the keys of violations, so that one cause has one crash ID.

A misread field makes some runs go missing and adds others, so its key is the field, or the kind
of term.
"""

from __future__ import annotations

import calendar
import datetime
from typing import Final, NamedTuple

from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.cron.values import SUNDAYS
from fuzzfarm.targets.scheduler.inputs.portable_expressions import (
    RANGES,
    moment_of,
    schedule_of,
)
from fuzzfarm.targets.scheduler.interface import Parts
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers
from fuzzfarm.targets.toolkit.results import RejectionError

_MOST_KNOWN_MATCHES: Final = 50_000
_ORDINARY: Final = datetime.datetime(2021, 7, 14, 12, 30, tzinfo=datetime.UTC)
"""A time that is far from the end of any unit, where a search may have bugs of its own."""


class Culprit(NamedTuple):
    """The field or the kind of term that is wrong by itself, as the facts of a violation."""

    words: str


def rejected(summary: str, call: str, rejection: RejectionError) -> Violation:
    """Return the violation for a rejection. The key omits its message, which names the input."""
    kind = type(rejection.error).__name__
    detail = f"{call}: {rejection.error}"
    owed = Answers(rejection.error)
    violation = Violation(f"{summary} with {kind}", detail, check="due", owed=owed)
    return rules.ACCEPTS.broken(violation)


def blamed(parts: Parts, expression: str, violation: Violation) -> Violation:
    """Return the violation under the key of the part that is wrong by itself, if there is one."""
    try:
        with calls.recording():  # these calls are no part of the test case
            found = _culprit(parts, expression)
    except Exception:  # this is a different bug, which other inputs will report
        return violation
    if found is None:
        return violation
    culprit, evidence = found
    renamed = Violation(
        f"{culprit} selects the wrong times",
        evidence.text,
        check="due",
        owed=violation.owed,
        facts=Culprit(culprit),
    )
    _, _, values = str(violation).partition(violation.summary)
    renamed.args = (f"{renamed}\n{violation.symptom}{values}",)
    return renamed


class _Evidence(NamedTuple):
    """The value of a field that is misread, and a sentence about it."""

    value: int
    text: str


def _culprit(parts: Parts, expression: str) -> tuple[str, _Evidence] | None:
    """Name the field if it misreads a plain number, and otherwise the kind of term."""
    if not _is_due(parts, "* * * * *", _ORDINARY):
        return None
    for field, text in zip(RANGES, expression.split(), strict=True):
        if text == "*":
            continue
        evidence = _misread(parts, field, text)
        if evidence is None:
            continue
        for term in (str(evidence.value), *text.split(",")):
            if of_term := _misread(parts, field, term):
                return kind_of(term) or f"the {field} field", of_term
        return "a list", evidence
    return None


def kind_of(term: str) -> str:
    """Name the syntax of a term. Return an empty string for a plain number."""
    span, _, step = term.partition("/")
    if span == "*":
        kind = "a star"
    elif "-" in span:
        kind = "a range"
    else:
        kind = "a number"
    if step:
        return f"{kind} with a step"
    if term.isdigit():
        return ""
    return "a name" if term.isalpha() else kind


def _misread(parts: Parts, field: str, text: str) -> _Evidence | None:
    """Try each value of a field, with stars in the other fields."""
    alone = " ".join(text if other == field else "*" for other in RANGES)
    schedule = schedule_of(alone, parts.features)
    low, high = RANGES[field]
    for value in range(low, high + 1):
        if field == "weekday":
            days = value - SUNDAYS[parts.features.weekday_zero] - _ORDINARY.isoweekday()
            moment = _ORDINARY + datetime.timedelta(days=days % 7)
        else:
            moment = _ORDINARY.replace(**{field: value})  # type: ignore[arg-type]  # not `tzinfo`
        is_due = _is_due(parts, alone, moment)
        if is_due != schedule.due_at(moment.replace(tzinfo=None)):
            verb = "selects" if is_due else "omits"
            what = f"{field} {value}"  # a date would differ from those of the test case
            if field == "weekday":
                what = f"{calendar.day_name[moment.weekday()]}s"
            return _Evidence(value, f"{alone!r} {verb} {what}")
    return None


def _is_due(parts: Parts, expression: str, moment: datetime.datetime) -> bool:
    """Return whether a new instance of the subject takes this minute for a match."""
    known = parts.known_matches
    if known is None:
        return _ask_new_instance(parts, expression, moment)
    if len(known) >= _MOST_KNOWN_MATCHES:
        known.clear()
    if (expression, moment) not in known:
        known[expression, moment] = _ask_new_instance(parts, expression, moment)
    return known[expression, moment]


def _ask_new_instance(parts: Parts, expression: str, moment: datetime.datetime) -> bool:
    at_s = moment.timestamp()
    if parts.matches is not None:
        with parts.timeline(at_s) as timeline:
            return parts.matches(timeline, expression, moment)
    with parts.timeline(at_s - 30) as timeline:
        if parts.next_time is not None:
            return parts.next_time(timeline)(expression, moment_of(at_s - 30)) == moment
        assert parts.scheduler is not None
        scheduler = parts.scheduler(timeline)
        scheduler.make(Action("add", timeline.time(), "a", expression))
        if parts.has_timers:
            scheduler.wait(30)
            scheduler.wait(59)
            return any(run.at_s > at_s - 1 for run in scheduler.take_runs())
        runs = []
        for seconds in (0, 30, 1):  # the first tick takes any run for the minute before
            timeline.wait(seconds)
            runs.append(scheduler.make(Action("run_due", timeline.time())) or scheduler.take_runs())
        return any(runs[1:])
