"""The units in which a store takes and returns a time to live."""

from __future__ import annotations

import datetime
import enum
import inspect
import re


class Unit(enum.Enum):
    """A representation of a duration."""

    SECONDS = enum.auto()
    MILLISECONDS = enum.auto()
    TIMEDELTA = enum.auto()

    @classmethod
    def declared_by(cls, parameter: inspect.Parameter) -> Unit:
        """Return the unit in a parameter's name. In a sample, a wrong factor looks like a unit."""
        if re.search(r"(?:^|_)(?:ms|px|millis|milliseconds)$", parameter.name):
            return cls.MILLISECONDS
        return cls.SECONDS

    def of(self, seconds: float) -> object:
        """Return a duration in this unit."""
        if self is Unit.TIMEDELTA:
            return datetime.timedelta(seconds=seconds)
        return seconds * 1000 if self is Unit.MILLISECONDS else seconds

    def seconds_in(self, duration: object) -> float | None:
        """Return the seconds of a `timedelta` or of a number in this unit, and otherwise None."""
        if isinstance(duration, datetime.timedelta):
            return duration.total_seconds()
        if not isinstance(duration, int | float):
            return None
        return duration / 1000 if self is Unit.MILLISECONDS else duration
