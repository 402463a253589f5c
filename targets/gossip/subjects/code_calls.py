"""Calls the functions of the user's node with the arguments that their signatures ask for."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

_NAMES: Final = {
    "name": "name node_name local_name node_id id me self_id",
    "address": "address addr",
    "seeds": "seeds peers join others contacts bootstrap neighbors neighbours",
    "generation": "generation incarnation epoch",
    "rng": "rng random rand",
    "now": "now now_s",
    "elapsed": "elapsed elapsed_s dt delta",
    "data": "data message msg payload packet datagram",
    "sender": "sender source src peer origin from_ address addr",
    "ttl": "ttl ttl_s",
}
"""The parameter names of each role. Any other role has only its own name."""
_VARIADIC: Final = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)


class ShapeError(Exception):
    """A difference between the user's node and the interface."""


class _Argument(NamedTuple):
    role: str
    parameter: inspect.Parameter


class BoundFunction:
    """A function whose parameters are matched with `roles` by their names.

    Required parameters with other names get the roles in `order` that are still unused.
    """

    def __init__(
        self, function: Callable[..., Any], roles: Collection[str], order: Sequence[str] = ()
    ) -> None:
        """Match the parameters. Raise ShapeError if a required one has no role."""
        self._function = function
        plain = function.__func__ if inspect.ismethod(function) else function
        self._arguments = _match(plain, plain is not function, tuple(roles), tuple(order))

    def takes(self, role: str) -> bool:
        """Return whether a parameter has this role."""
        return any(argument.role == role for argument in self._arguments)

    def hint(self, role: str) -> str:
        """Return the type hint of the parameter with this role in lower case, or ""."""
        hints = (it.parameter.annotation for it in self._arguments if it.role == role)
        return str(next((it for it in hints if it is not inspect.Parameter.empty), "")).lower()

    def __call__(self, values: Mapping[str, object]) -> Any:
        """Call the function with the values of its roles."""
        positional, named = [], {}
        for role, parameter in self._arguments:
            if parameter.kind is parameter.POSITIONAL_ONLY:
                positional.append(values[role])
            else:
                named[parameter.name] = values[role]
        return self._function(*positional, **named)


@functools.lru_cache(64)
def _match(
    function: Callable[..., Any], has_self: bool, roles: tuple[str, ...], order: tuple[str, ...]
) -> list[_Argument]:
    parameters = list(inspect.signature(function).parameters.values())[has_self:]
    parameters = [parameter for parameter in parameters if parameter.kind not in _VARIADIC]
    role_of = {name: role for role in roles for name in _NAMES.get(role, role).split()}
    named = {role_of.get(parameter.name.lstrip("_")) for parameter in parameters}
    unused = [role for role in order if role not in named]
    found = []
    for parameter in parameters:
        role = role_of.get(parameter.name.lstrip("_"))
        if role is None and parameter.default is parameter.empty:
            if not unused:
                name = getattr(function, "__qualname__", "the node")
                raise ShapeError(f"{name} needs the unknown argument {parameter.name!r}")
            role = unused.pop(0)
        if role is not None:
            found.append(_Argument(role, parameter))
    return found


def method(
    node: object, names: Sequence[str], roles: Collection[str], order: Sequence[str] = ()
) -> BoundFunction:
    """Return the first of these methods that the node has. Raise ShapeError if it has none."""
    for name in names:
        found = getattr(node, name, None)
        if inspect.iscoroutinefunction(found):
            raise ShapeError(f"{type(node).__name__}.{name} must not be async")
        if callable(found):
            return BoundFunction(found, roles, order)
    raise ShapeError(f"{type(node).__name__} has no method {names[0]}")
