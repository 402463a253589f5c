"""Converts times, intervals and zones to the representations that the user's code takes."""

from __future__ import annotations

import datetime
import enum
import functools
import re
import zoneinfo
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from fuzzfarm.targets.kit.binding import Binding


class Form(enum.Enum):
    """The representations of a time, in the order in which they are tried."""

    NAIVE = "naive datetimes"
    AWARE = "aware datetimes"
    TIMESTAMP = "timestamps"
    MILLISECONDS = "milliseconds"

    @property
    def is_number(self) -> bool:
        """Whether a time is a number, which has no zone."""
        return self in (Form.TIMESTAMP, Form.MILLISECONDS)


class Span(enum.Enum):
    """The representations of an interval, or of the delay until a due time."""

    SECONDS = "seconds"
    TIMEDELTA = "a timedelta"
    MILLISECONDS = "milliseconds"
    MINUTES = "minutes"


def forms_for(calls: Iterable[Binding], role: str = "now") -> list[Form]:
    """Return the representations of a time to try. A type hint decides which comes first."""
    hints = " ".join(call.hint(role) for call in calls)
    if hints.strip() and "datetime" not in hints:
        return sorted(Form, key=lambda form: not form.is_number)
    return list(Form)


def spans_for(call: Binding, role: str) -> list[Span]:
    """Return the representations of a length of time to try. Only a name can give another unit."""
    parameter = call.parameter(role)
    name = "" if parameter is None else parameter.name
    if re.search(r"(^|_)(ms|millis|milliseconds)$", name):
        return [Span.MILLISECONDS]
    if re.search(r"(^|_)(mins|minutes)$", name):
        return [Span.MINUTES]
    if "timedelta" in call.hint(role):
        return [Span.TIMEDELTA, Span.SECONDS]
    return [Span.SECONDS, Span.TIMEDELTA]


def bound(
    function: Callable[..., Any],
    roles: Binding,
    values: Mapping[str, Any],
    form: Form,
    unit: Form | Span | None = None,
) -> functools.partial[Any]:
    """Return the call of a function, with the values in the form that its parameters take.

    `unit` is the representation of the interval or the due time, if the call has one.
    """
    found = dict(values)
    if roles.takes("now"):
        found["now"] = _time_for(roles.hint("now"), values["now"], form)
    if roles.takes("interval") and isinstance(unit, Span):
        found["interval"] = in_span(values["interval"], unit)
    if roles.takes("due") and isinstance(unit, Span):
        delay_s = (values["due"] - values["now"]).total_seconds()
        found["due"] = in_span(max(delay_s, 0), unit)
    elif roles.takes("due") and isinstance(unit, Form):
        found["due"] = _time_for(roles.hint("due"), values["due"], unit)
    if re.search("tzinfo|ZoneInfo", roles.hint("zone")):
        found["zone"] = zoneinfo.ZoneInfo(values["zone"])
    return roles.bind(function, found)


def _time_for(hint: str, moment: datetime.datetime, form: Form) -> Any:
    value = in_form(moment, form)
    if form is Form.TIMESTAMP and "int" in hint and "float" not in hint:
        return int(value)
    return value


def in_form(moment: datetime.datetime, form: Form) -> Any:
    """Return an aware time in another representation."""
    if form is Form.TIMESTAMP:
        return moment.timestamp()
    if form is Form.MILLISECONDS:
        return round(1000 * moment.timestamp())
    if form is Form.AWARE:
        return moment
    return moment.astimezone(datetime.UTC).replace(tzinfo=None)


def in_span(seconds: float, span: Span) -> float | datetime.timedelta:
    """Return seconds in another representation. A whole number is an `int`.

    >>> in_span(120, Span.MINUTES), in_span(1.5, Span.MILLISECONDS)
    (2, 1500)
    """
    if span is Span.TIMEDELTA:
        return datetime.timedelta(seconds=seconds)
    number = {Span.MILLISECONDS: seconds * 1000, Span.MINUTES: seconds / 60}.get(span, seconds)
    return int(number) if number == int(number) else number
