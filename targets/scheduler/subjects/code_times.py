"""Converts times and zones to the representations that the user's code takes."""

from __future__ import annotations

import datetime
import enum
import re
import zoneinfo
from collections.abc import Mapping
from typing import Any

from fuzzfarm.targets.frontends.pyfunction.as_subject.binding import Binding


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


def converted(values: Mapping[str, Any], roles: Binding, form: Form) -> dict[str, object]:
    """Return the values of a call with its time and its zone as the parameters take them."""
    found = dict(values)
    if roles.takes("now"):
        found["now"] = in_form(values["now"], form)
        hint = roles.hint("now")
        if form is Form.TIMESTAMP and "int" in hint and "float" not in hint:
            found["now"] = int(found["now"])
    if re.search("tzinfo|ZoneInfo", roles.hint("zone")):
        found["zone"] = zoneinfo.ZoneInfo(values["zone"])
    return found


def in_form(moment: datetime.datetime, form: Form) -> Any:
    """Return an aware time in another representation."""
    if form is Form.TIMESTAMP:
        return moment.timestamp()
    if form is Form.MILLISECONDS:
        return round(1000 * moment.timestamp())
    return moment if form is Form.AWARE else moment.astimezone(datetime.UTC).replace(tzinfo=None)
