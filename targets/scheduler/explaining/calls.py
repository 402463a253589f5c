"""Writes the calls to the user's scheduler or function, with the times in their own form."""

from __future__ import annotations

import datetime
import inspect
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.scheduler.explaining.clocks import VariableClock
from fuzzfarm.targets.scheduler.explaining.times import number_literal, time_literal
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.scheduler.subjects.code_times import Form, Span, converted
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.toolkit.literals import literal

IMPORTS: Final = (
    *(f"import {name}" for name in ("collections", "queue", "select", "threading")),
    "from datetime import UTC",
    "from datetime import datetime",
    "from datetime import timedelta",
    "from unittest import mock",
    "from zoneinfo import ZoneInfo",
)
_NOW_AS: Final = {
    Form.NAIVE: "{}.replace(tzinfo=None)",
    Form.AWARE: "{}",
    Form.TIMESTAMP: "{}.timestamp()",
    Form.MILLISECONDS: "round(1000 * {}.timestamp())",
}


def name_in(run: object) -> str:
    """Return the expression for the name in a variable `run`, or "" if that is the name."""
    if isinstance(run, str):
        return ""
    if isinstance(run, tuple):
        return next(f"run[{index}]" for index, field in enumerate(run) if isinstance(field, str))
    has_name = isinstance(getattr(run, "name", None), str)
    return "run.name" if has_name else "run.id"


class CallWriter:
    """The writer of the calls of one story."""

    def __init__(self, parts: OwnParts, clock: VariableClock) -> None:
        self._parts = parts
        self._clock = clock
        self.spelling = Spelling.of(parts.code)

    def creation(self, values: Mapping[str, Any]) -> str:
        """Return the call of the class."""
        code = self._parts.code
        name = self.spelling.qualname
        if code.owner:
            name, _, _ = name.rpartition(".")
        arguments = self._arguments("create", code.owner or code.function, values, skip=0)
        if self._parts.shape is not None:
            arguments += self._parts.shape.life.spelled_arguments()
        return f"{name}({', '.join([*arguments, *self._clock.fake.arguments])})"

    def next_time(self, values: Mapping[str, Any]) -> str:
        """Return the call of a function for the next time."""
        code = self._parts.code
        name = self.spelling.qualname
        arguments = self._arguments("next_time", code.function, values, skip=int(code.is_method))
        if code.is_method:
            _, _, method = name.rpartition(".")
            name = f"{self.creation(values)}.{method}"
        else:
            arguments += self._clock.fake.arguments
        call = f"{name}({', '.join(arguments)})"
        return f"await {call}" if self.spelling.is_awaited else call

    def method(self, operation: str, values: Mapping[str, Any]) -> str:
        """Return the call of a method of the variable `scheduler`."""
        name = self._parts.names[operation]
        function = getattr(self._parts.code.function, name)
        arguments = self._arguments(operation, function, values, skip=1)
        call = f"scheduler.{name}({', '.join(arguments)})"
        if inspect.iscoroutinefunction(function):
            return f"await {call}"
        return call

    def _arguments(
        self, operation: str, function: Any, values: Mapping[str, Any], *, skip: int
    ) -> list[str]:
        """Return the arguments. The first ones go by position, unless they are times."""
        roles = self._parts.calls[operation]
        if not roles.assigned:
            return []
        shape = self._parts.shape
        unit = None
        if shape is not None and operation in shape.methods:
            unit = shape.methods[operation].unit
        given = converted(values, roles, self._parts.form, unit)
        order = [*signatures.signature(function).parameters][skip:]
        words = []
        is_positional = True
        for index, (role, parameter) in enumerate(roles.assigned):
            is_positional &= order[index] == parameter.name and role in ("name", "expression")
            is_positional &= parameter.kind is not parameter.KEYWORD_ONLY
            text = self._value(role, values, given, is_span=isinstance(unit, Span))
            is_bare = is_positional or parameter.kind is parameter.POSITIONAL_ONLY
            words.append(text if is_bare else f"{parameter.name}={text}")
        return words

    def _value(
        self, role: str, values: Mapping[str, Any], given: Mapping[str, Any], *, is_span: bool
    ) -> str:
        if role == "callback":
            return f"job_{values['name']}"
        if role == "clock":
            return f"lambda: {_NOW_AS[self._parts.form].format(self._clock.now)}"
        if role == "listener" and self._parts.shape is not None:
            return f"lambda run, *_: jobs[{name_in(self._parts.shape.announced) or 'run'}]()"
        value = given[role]
        if isinstance(value, datetime.datetime):
            return time_literal(value)
        if isinstance(value, datetime.timedelta):
            return f"timedelta(seconds={value.total_seconds():.15g})"
        if role in ("interval", "due") and is_span:
            return repr(value)
        if role in ("now", "due"):
            return number_literal(values[role], value)
        if isinstance(value, str):
            return literal(value)
        return f'ZoneInfo("{value}")'
