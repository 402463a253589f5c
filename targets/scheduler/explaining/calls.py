"""Writes the calls to the user's scheduler or function, with the times in their own form."""

from __future__ import annotations

import dataclasses
import datetime
import functools
import zoneinfo
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.binding import Binding
from fuzzfarm.targets.kit.call_writer import Awaiting, CallWriter
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.explaining.clocks import VariableClock, time_literal
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.subjects.code import LONGEST_DELAY_S, OwnParts
from fuzzfarm.targets.scheduler.subjects.code_matchers import Matcher
from fuzzfarm.targets.scheduler.subjects.code_times import Form, Span, bound
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.owed import Source

IMPORTS: Final = (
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


class StepWriter(CallWriter):
    """The writer of the calls that the adapter binds for steps. It makes none, as they may hang."""

    def __init__(self, parts: OwnParts, clock: VariableClock) -> None:
        super().__init__(parts.code, awaiting=Awaiting.AWAIT)
        self._parts = parts
        self._clock = clock
        self._zone = "UTC"

    def creation(self, step: Action) -> str:
        """Return the call of the class."""
        parts = self._parts
        more = self._clock.fake.arguments
        if parts.shape is not None:
            more = [*parts.shape.life.spelled_arguments(), *more]
        kind = parts.code.owner or parts.code.function
        return self.expression(self._call_of(kind, parts.calls["create"], step, more))

    def call(self, step: Action) -> str:
        """Return the call of the function, or of a method of the variable `scheduler`."""
        parts = self._parts
        code = parts.code
        if parts.matcher is not None:
            return self._question(parts.matcher, step)
        roles = parts.calls[step.name]
        if parts.shape is not None:
            method = parts.shape.methods[step.name]
            function = getattr(code.function, method.name)
            call = self._call_of(function, roles, step, unit=method.unit)
            return self.expression(dataclasses.replace(call, operation=method.name), "scheduler")
        if not code.is_method:
            more = self._clock.fake.arguments
            return self.expression(self._call_of(code.function, roles, step, more))
        _, _, name = code.name.qualname.rpartition(".")
        call = dataclasses.replace(self._call_of(code.function, roles, step), operation=name)
        return self.expression(call, self.creation(step))

    def _question(self, matcher: Matcher, step: Action) -> str:
        """Return the one or two calls that ask a matcher."""
        code = matcher.code
        self._zone = step.zone
        moment = moment_of(step.at_s, step.zone)
        call = matcher.call_of(code.owner or code.function, matcher.first, step.expression, moment)
        more = [*map(Source, self._clock.fake.arguments)]
        source = self.expression(Call.of(call, more, None))
        if not matcher.method:
            return source
        if source.startswith("await "):
            source = f"({source})"
        call = matcher.call_of(code.function, matcher.second, step.expression, moment)
        asking = Call(matcher.method, call.args, call.keywords, is_awaited=matcher.awaits_method)
        return self.expression(asking, source).replace(").__call__(", ")(")

    def _call_of(
        self,
        function: Any,
        roles: Binding,
        step: Action,
        more: Sequence[str] = (),
        unit: Form | Span | None = None,
    ) -> Call:
        """Return the call for a step. `more` has further arguments as source."""
        parts = self._parts
        self._zone = step.zone
        announced = name_in(parts.shape.announced) if parts.shape else ""
        values = step.values | {
            "callback": Source(f"job_{step.job}"),
            "clock": Source(f"lambda: {_NOW_AS[parts.form].format(self._clock.now)}"),
            "listener": Source(f"lambda run, *_: jobs[{announced or 'run'}]()"),
        }
        call = _by_position(bound(function, roles, values, parts.form, unit), roles)
        return Call.of(call, [*map(Source, more)], None)

    def value(self, value: object) -> str:
        """Return the expression for an argument. A timestamp shows its date."""
        match value:
            case datetime.datetime():
                return time_literal(value)
            case datetime.timedelta():
                return f"timedelta(seconds={value.total_seconds():.15g})"
            case zoneinfo.ZoneInfo():
                return f'ZoneInfo("{value}")'
            case int() | float() if value >= 100 * LONGEST_DELAY_S:
                return f"round(1000 * {self.value(value / 1000)})"
            case int() if value >= LONGEST_DELAY_S:
                return f"int({self.value(float(value))})"
            case float() if value >= LONGEST_DELAY_S:
                return f"{time_literal(moment_of(value, self._zone))}.timestamp()"
        return super().value(value)


def _by_position(call: functools.partial[Any], roles: Binding) -> functools.partial[Any]:
    """Return a call that passes a leading name or expression by position, as a person would."""
    if not call.keywords:
        return call
    keywords = dict(call.keywords)
    arguments = [*call.args]
    plain = (roles.parameter("name"), roles.parameter("expression"))
    parameters = [*signatures.signature(call.func).parameters.values()]
    for parameter in parameters[len(roles.leading) + len(arguments) :]:
        if parameter not in plain or parameter.kind is parameter.KEYWORD_ONLY:
            break
        arguments.append(keywords.pop(parameter.name))
    return functools.partial(call.func, *arguments, **keywords)
