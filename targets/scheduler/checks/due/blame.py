"""Chooses the keys of violations, so that one cause has one crash ID.

A misread field makes some runs go missing and adds others, so its key is the field.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import Timeline
from fuzzfarm.targets.scheduler.inputs.portable import RANGES, moment_of, schedule_of
from fuzzfarm.targets.scheduler.interface import Parts
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.results import RejectionError

_ORDINARY: Final = datetime.datetime(2021, 7, 14, 12, 30, tzinfo=datetime.UTC)
"""A time that is far from the end of any unit, where a search may have bugs of its own."""


def rejected(summary: str, call: str, rejection: RejectionError) -> Violation:
    """Return the violation for a rejection. The key omits its message, which names the input."""
    kind = type(rejection.error).__name__
    return Violation(f"due: {summary} with {kind}", f"{call}: {rejection.error}")


def blamed(parts: Parts, expression: str, violation: Violation) -> Violation:
    """Return the violation under the key of the first field that is wrong by itself, if any."""
    try:
        found = _misread(parts, expression)
    except Exception:  # this is a different bug, which other inputs will report
        return violation
    if found is None:
        return violation
    field, evidence = found
    renamed = Violation(f"due: the {field} field selects the wrong times", evidence)
    renamed.args = (f"{renamed}\n{str(violation).removeprefix('due: ')}",)
    return renamed


def _misread(parts: Parts, expression: str) -> tuple[str, str] | None:
    if not _is_due(parts, "* * * * *", _ORDINARY):
        return None
    for field, text in zip(RANGES, expression.split(), strict=True):
        alone = " ".join(text if other == field else "*" for other in RANGES)
        schedule = schedule_of(alone, parts.features)
        for moment in _each_value(field) if text != "*" else ():
            is_due = _is_due(parts, alone, moment)
            if is_due != schedule.due_at(moment.replace(tzinfo=None)):
                verb = "selects" if is_due else "omits"
                return field, f"{alone!r} {verb} {moment:%A, %Y-%m-%d %H:%M}"
    return None


def _each_value(field: str) -> Iterator[datetime.datetime]:
    low, high = RANGES[field]
    for value in range(low, high + 1):
        if field == "weekday":
            yield _ORDINARY + datetime.timedelta(days=value)
        else:
            yield _ORDINARY.replace(**{field: value})  # type: ignore[arg-type]  # never `tzinfo`


def _is_due(parts: Parts, expression: str, moment: datetime.datetime) -> bool:
    """Return whether a new instance of the subject takes this minute for a match."""
    at_s = moment.timestamp()
    with Timeline(begin_s=at_s - 30, is_asynchronous=parts.is_asynchronous) as timeline:
        if parts.next_time is not None:
            return parts.next_time(timeline)(expression, moment_of(at_s - 30)) == moment
        assert parts.scheduler is not None
        scheduler = parts.scheduler(timeline)
        scheduler.add("a", expression, moment_of(timeline.time()), "UTC")
        runs = []
        for seconds in (0, 30, 1):  # the first tick takes any run for the minute before
            timeline.wait(seconds)
            runs.append(list(scheduler.run_due(moment_of(timeline.time()))))
        return any(runs[1:])
