"""Parses durations on the command line: `5`, `90s`, `5m`, `1h30m`, `1.5 h` or `1,5`."""

from __future__ import annotations

import re
from typing import Any, Final

import click

from fuzzfarm.targets.support.spelling import ambiguity

_SECONDS: Final = {"s": 1.0, "sec": 1.0, "m": 60.0, "min": 60.0, "h": 3600.0, "d": 86400.0}
_PART: Final = re.compile(r"([0-9]+(?:[.,][0-9]+)?)\s*([a-z]+)\s*")


class Typed(float):
    """A number that keeps the text it was parsed from, for use in error messages."""

    text = ""


class Duration(click.ParamType):  # type: ignore[type-arg,unused-ignore] # generic since 8.4
    """A click type for durations. A bare number is in the option's unit; a suffix overrides it."""

    def __init__(self, unit: str) -> None:
        self.name = unit
        self._unit_s = {"seconds": 1.0, "minutes": 60.0, "days": 86400.0}[unit]

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        """Return the duration in the option's unit, or fail with the list of accepted formats."""
        if not isinstance(value, str):
            return float(value)
        number = Typed(self._number(value, param, ctx))
        number.text = value
        return number

    def _number(
        self, value: str, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        text = value.strip().lower()
        if problem := ambiguity(value):
            self.fail(problem, param, ctx)
        parts = _PART.findall(text)
        if parts and _PART.sub("", text) == "" and all(unit in _SECONDS for _, unit in parts):
            total_s = sum(_number(number) * _SECONDS[unit] for number, unit in parts)
            return total_s / self._unit_s
        try:
            return _number(text)
        except ValueError:
            self.fail(
                f"{value!r} is not a duration: give a number of {self.name}, or e.g. 90s, 5m or "
                "1h30m",
                param,
                ctx,
            )


def _number(text: str) -> float:
    return float(text.replace(",", ".") if re.fullmatch(r"[0-9]+,[0-9]+", text) else text)


SECONDS: Final = Duration("seconds")
MINUTES: Final = Duration("minutes")
DAYS: Final = Duration("days")
