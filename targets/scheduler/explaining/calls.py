"""Writes the calls to the user's scheduler or function, with the times in their own form."""

from __future__ import annotations

import datetime
import inspect
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.clock_use import ClockUse
from fuzzfarm.targets.frontends.pyfunction.as_subject.spelling import Spelling
from fuzzfarm.targets.frontends.pyfunction.as_subject.story_scripts import FakeClock
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.scheduler.subjects.code_times import Form, converted
from fuzzfarm.targets.toolkit.literals import literal

IMPORTS: Final = (
    "from datetime import UTC",
    "from datetime import datetime",
    "from datetime import timedelta",
    "from unittest import mock",
    "from zoneinfo import ZoneInfo",
)
_NOW_AS: Final = {
    Form.NAIVE: "now.replace(tzinfo=None)",
    Form.AWARE: "now",
    Form.TIMESTAMP: "now.timestamp()",
    Form.MILLISECONDS: "round(1000 * now.timestamp())",
}


def time_literal(moment: datetime.datetime) -> str:
    """Return the source of a time.

    >>> time_literal(datetime.datetime(2024, 1, 1, 12, tzinfo=datetime.UTC))
    'datetime(2024, 1, 1, 12, 0, tzinfo=UTC)'
    """
    numbers = [*moment.timetuple()[:6], moment.microsecond]
    while len(numbers) > 5 and not numbers[-1]:
        numbers.pop()
    words = [*map(str, numbers), *["fold=1"] * moment.fold]
    if moment.tzinfo is not None:
        zone = "UTC" if moment.tzinfo is datetime.UTC else f'ZoneInfo("{moment.tzinfo}")'
        words.append(f"tzinfo={zone}")
    return f"datetime({', '.join(words)})"


def number_literal(moment: datetime.datetime, number: float) -> str:
    """Return the source of the seconds or milliseconds since 1970 in a form that shows the date."""
    seconds = f"{time_literal(moment)}.timestamp()"
    if number > 2 * moment.timestamp():
        return f"round(1000 * {seconds})"
    return f"int({seconds})" if isinstance(number, int) else seconds


class CallWriter:
    """The writer of the calls of one story, which begins at `begin_s`."""

    def __init__(self, parts: OwnParts, use: ClockUse, begin_s: float) -> None:
        self._parts, self.spelling = parts, Spelling.of(parts.code)
        monotonic = "now.timestamp() - 1e9"  # code that mixes the two clocks must notice that
        self.clock = FakeClock(
            use=use, wall="now.timestamp()", monotonic=monotonic, date=text_of(begin_s)
        )
        takes_clock = parts.calls["create"].takes("clock")
        self._has_variable = bool(self.clock.places or use.parameters or takes_clock)
        self._now_s = begin_s
        self.variables = self._assignment()
        """The statements that precede the fake clocks."""

    def _assignment(self) -> list[str]:
        return [f"now = {time_literal(moment_of(self._now_s))}"] if self._has_variable else []

    def advance(self, now_s: float) -> list[str]:
        """Return the statements that move the clocks which the code reads."""
        if now_s == self._now_s:
            return []
        self._now_s = now_s
        moving = [f'frozen.move_to("{text_of(now_s)}")'] if self.clock.use.reads_dates else []
        return [*self._assignment(), *moving]

    def creation(self, values: Mapping[str, Any]) -> str:
        """Return the call of the class."""
        code = self._parts.code
        name = self.spelling.qualname.rpartition(".")[0] if code.owner else self.spelling.qualname
        arguments = self._arguments("create", code.owner or code.function, values, skip=0)
        return f"{name}({', '.join([*arguments, *self.clock.arguments])})"

    def next_time(self, values: Mapping[str, Any]) -> str:
        """Return the call of a function for the next time."""
        code, name = self._parts.code, self.spelling.qualname
        arguments = self._arguments("next_time", code.function, values, skip=int(code.is_method))
        if code.is_method:
            name = f"{self.creation(values)}.{name.rpartition('.')[2]}"
        else:
            arguments += self.clock.arguments
        return f"{'await ' * self.spelling.is_awaited}{name}({', '.join(arguments)})"

    def method(self, operation: str, values: Mapping[str, Any]) -> str:
        """Return the call of a method of the variable `scheduler`."""
        name = self._parts.names[operation]
        function = getattr(self._parts.code.function, name)
        call = (
            f"scheduler.{name}({', '.join(self._arguments(operation, function, values, skip=1))})"
        )
        return f"await {call}" if inspect.iscoroutinefunction(function) else call

    def _arguments(
        self, operation: str, function: Any, values: Mapping[str, Any], *, skip: int
    ) -> list[str]:
        """Return the arguments. The first ones go by position, unless they are times."""
        roles = self._parts.calls[operation]
        if not roles.assigned:
            return []
        given = converted(values, roles, self._parts.form)
        order = [*inspect.signature(function).parameters][skip:]
        words, is_positional = [], True
        for index, (role, parameter) in enumerate(roles.assigned):
            is_positional &= order[index] == parameter.name and role in ("name", "expression")
            is_positional &= parameter.kind is not parameter.KEYWORD_ONLY
            text = self._value(role, values, given)
            is_bare = is_positional or parameter.kind is parameter.POSITIONAL_ONLY
            words.append(text if is_bare else f"{parameter.name}={text}")
        return words

    def _value(self, role: str, values: Mapping[str, Any], given: Mapping[str, Any]) -> str:
        if role == "callback":
            return f"job_{values['name']}"
        if role == "clock":
            return f"lambda: {_NOW_AS[self._parts.form]}"
        value = given[role]
        if isinstance(value, datetime.datetime):
            return time_literal(value)
        if role == "now":
            return number_literal(values[role], value)
        return literal(value) if isinstance(value, str) else f'ZoneInfo("{value}")'
