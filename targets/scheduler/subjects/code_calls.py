"""Calls the user's functions with the arguments that their signatures ask for."""

from __future__ import annotations

import dataclasses
import datetime
import enum
import functools
import inspect
import re
import zoneinfo
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

_PARAMETERS: Final = {
    "now": r"now|after|at|when|since|start|base|moment|dt|ts|time|timestamp|(now|after)_\w+"
    r"|(current|start|base|from)_(time|date|dt)",
    "zone": r"zone|tz|tzinfo|time_?zone",
    "clock": r"clock|(time|now)_?(fn|func)",
    "expression": r"(cron_?)?(expr|expression|spec|pattern|schedule|string)|cron|crontab",
    "name": r"(job_?|task_?)?(name|id|key)",
    "callback": r"callback|func|function|fn|action|handler|target",
}
"""The usual names of a parameter for each role."""
_VARIADIC: Final = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)


class Form(enum.Enum):
    """The representations of a time, in the order in which they are tried."""

    NAIVE = enum.auto()
    AWARE = enum.auto()
    TIMESTAMP = enum.auto()
    MILLISECONDS = enum.auto()

    @property
    def is_number(self) -> bool:
        """Whether a time is a number, which has no zone."""
        return self in (Form.TIMESTAMP, Form.MILLISECONDS)


@dataclasses.dataclass(frozen=True, slots=True)
class ParameterRoles:
    """The role of each parameter that gets an argument."""

    roles: Mapping[str, inspect.Parameter]

    @classmethod
    def of(
        cls, function: Any, positional: Sequence[str], named: Sequence[str], *, skip: int = 0
    ) -> ParameterRoles:
        """Assign roles by name, and the `positional` ones in order to other required parameters.

        `skip` is 1 for a method that is taken from its class.
        """
        parameters = list(inspect.signature(function).parameters.values())[skip:]
        parameters = [it for it in parameters if it.kind not in _VARIADIC]
        roles: dict[str, inspect.Parameter] = {}
        for role in (*positional, *named):
            for parameter in parameters:
                if re.fullmatch(_PARAMETERS[role], parameter.name):
                    roles[role] = parameter
                    parameters.remove(parameter)
                    break
        required = (it for it in parameters if it.default is it.empty)
        roles.update(zip([it for it in positional if it not in roles], required, strict=False))
        order = list(inspect.signature(function).parameters)
        return cls(dict(sorted(roles.items(), key=lambda item: order.index(item[1].name))))

    def hint(self, role: str) -> str:
        """Return the type hint of a role's parameter as text, which is empty if there is none."""
        parameter = self.roles.get(role)
        if parameter is None or parameter.annotation is parameter.empty:
            return ""
        return str(parameter.annotation)

    def bind(self, function: Any, form: Form, values: Mapping[str, Any]) -> Callable[[], Any]:
        """Return the call of a function with the values for its roles."""
        arguments, keywords = [], {}
        for role, parameter in self.roles.items():
            value = values[role]
            if role == "now":
                value = in_form(value, form)
                hint = self.hint(role)
                if form is Form.TIMESTAMP and "int" in hint and "float" not in hint:
                    value = int(value)
            elif role == "zone" and re.search("tzinfo|ZoneInfo", self.hint(role)):
                value = zoneinfo.ZoneInfo(value)
            if parameter.kind is parameter.POSITIONAL_ONLY:
                arguments.append(value)
            else:
                keywords[parameter.name] = value
        return functools.partial(function, *arguments, **keywords)


def in_form(moment: datetime.datetime, form: Form) -> Any:
    """Return an aware time in another representation."""
    if form is Form.TIMESTAMP:
        return moment.timestamp()
    if form is Form.MILLISECONDS:
        return round(1000 * moment.timestamp())
    return moment if form is Form.AWARE else moment.astimezone(datetime.UTC).replace(tzinfo=None)
