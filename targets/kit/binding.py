"""Matches the parameters of the user's functions with the values that a target has for them."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.support import signatures

VARIADIC: Final = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)


class Role(NamedTuple):
    """A value that a target can pass, such as the current time."""

    name: str
    pattern: str = ""
    """A regular expression for the usual names of its parameter. The default is `name`."""
    repeats: bool = False
    """Whether every parameter with such a name gets the value, and not only the first."""
    keeps_default: bool = False
    """Whether a parameter with a default gets no value."""

    def fits(self, parameter: inspect.Parameter) -> bool:
        """Return whether a parameter asks for this value by its name."""
        if self.keeps_default and parameter.default is not parameter.empty:
            return False
        return re.fullmatch(self.pattern or self.name, parameter.name.lstrip("_")) is not None


@dataclasses.dataclass(frozen=True, slots=True)
class Binding:
    """The role of each parameter of a function that gets a value."""

    leading: tuple[inspect.Parameter, ...] = ()
    """The first parameters, whose arguments the caller passes by position."""
    assigned: tuple[tuple[str, inspect.Parameter], ...] = ()
    unknown: tuple[str, ...] = ()
    """The names of the required parameters that have no role."""
    takes_leading: bool = True
    """Whether the function takes as many leading arguments as the caller has."""

    def parameter(self, role: str) -> inspect.Parameter | None:
        """Return the first parameter with this role, if there is one."""
        return next((parameter for name, parameter in self.assigned if name == role), None)

    def takes(self, role: str) -> bool:
        """Return whether a parameter has this role."""
        return self.parameter(role) is not None

    def hint(self, role: str) -> str:
        """Return the type hint of a role's parameter as text, which is empty if there is none."""
        parameter = self.parameter(role)
        if parameter is None or parameter.annotation is parameter.empty:
            return ""
        return str(parameter.annotation)

    def bind(
        self, function: Callable[..., Any], values: Mapping[str, object], *leading: object
    ) -> functools.partial[Any]:
        """Return the call of a function. A role without a value gets no argument."""
        arguments, keywords = self.arguments(values, *leading)
        return functools.partial(function, *arguments, **keywords)

    def arguments(
        self, values: Mapping[str, object], *leading: object
    ) -> tuple[list[object], dict[str, object]]:
        """Return the positional arguments and the keywords of that call."""
        arguments = list(leading)
        keywords = {}
        for role, parameter in self.assigned:
            if role not in values:
                continue
            if parameter.kind is parameter.POSITIONAL_ONLY:
                arguments.append(values[role])
            else:
                keywords[parameter.name] = values[role]
        return arguments, keywords

    def __str__(self) -> str:
        """Return the roles in the order of their parameters, for the name of a shape."""
        return ", ".join(role for role, _ in self.assigned)


def match(
    function: Callable[..., Any], roles: Sequence[Role], order: Sequence[str] = (), leading: int = 0
) -> Binding:
    """Assign the roles by name, and the unused ones in `order` to the other required parameters.

    >>> print(match(lambda text, now, strict=False: None, [Role("now")], ["now", "data"]))
    data, now
    """
    try:
        signature = signatures.signature(function)
    except (TypeError, ValueError):  # a compiled function may have no signature
        return Binding()
    parameters = [each for each in signature.parameters.values() if each.kind not in VARIADIC]
    first = [each for each in parameters[:leading] if each.kind is not each.KEYWORD_ONLY]
    others = parameters[len(first) :]
    role_of: dict[str, str] = {}
    for role in roles:
        names = [each.name for each in others if each.name not in role_of and role.fits(each)]
        role_of |= dict.fromkeys(names if role.repeats else names[:1], role.name)
    unused = [name for name in order if name not in role_of.values()]
    required = [each.name for each in others if each.default is each.empty]
    unnamed = [name for name in required if name not in role_of]
    role_of.update(zip(unnamed, unused, strict=False))
    takes_any = any(each.kind is each.VAR_POSITIONAL for each in signature.parameters.values())
    return Binding(
        leading=tuple(first),
        assigned=tuple((role_of[each.name], each) for each in others if each.name in role_of),
        unknown=tuple(unnamed[len(unused) :]),
        takes_leading=takes_any or len(first) == leading,
    )


def is_only_forwarded(value: object, name: str) -> bool:
    """Return whether a proxy has a special method only in case its real object has one too."""
    real = value.__class__
    return real is not type(value) and name.startswith("__") and not hasattr(real, name)
