"""Generates the callbacks and subclasses that suit a parameter or a class."""

from __future__ import annotations

import collections.abc
import functools
import inspect
import random
import re
import types
import typing
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model import extension_points
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge
from fuzzfarm.harness.engines.programs.model.sites import EMPTY, ValueSite
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.programs.callbacks import (
    CONSTANT,
    EXTENDED_INIT,
    SOURCES,
    WITH_CALLS,
)
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALLBACK, Value, subclass_of
from fuzzfarm.targets.support import signatures

SMALL_VALUES: Final[tuple[Value, ...]] = (
    0, 1, 1, 2, 3, -1, 1.0, True, False, None, "", "a", "b", ["list"], ["list", 1, 2],
)  # fmt: skip
"""Results and arguments for callbacks. They are few, so that two calls often have equal ones."""
_FAILING: Final = ("failing", "failing_lookup")
_OF_ONE_VALUE: Final = ("identity", "negated", "is_truthy", "is_odd", "as_text")
_GENERAL: Final = tuple(name for name in SOURCES if name != EXTENDED_INIT)
_PURE_NAME: Final = re.compile(
    r"(\w+_)?(key|pred|predicate|cond|condition|test|filter|cmp)(_?f\w*)?"
)
"""The parameters whose functions a package may call as often as it likes."""
_SCALARS: Final = (bool, int, float, str)


class StandInValues:
    """A generator. `value_for` returns a value for a site, and may add steps to a draft."""

    def __init__(
        self, knowledge: Knowledge, rng: random.Random, value_for: Callable[[ValueSite], Value]
    ) -> None:
        self._knowledge = knowledge
        self._rng = rng
        self._value_for = value_for

    def callback(self, site: ValueSite) -> Value:
        """Return a function for a parameter, with the arguments and the result of its hint."""
        rng = self._rng
        name = site.root.name
        hint = next(filter(extension_points.is_callback_hint, site.members), EMPTY)
        parameters, result = _declared(hint)
        result_site = ValueSite("result", result)
        if result is types.NoneType:
            return [CALLBACK, rng.choice(("listener", "listener", "listener", *_FAILING))]
        if typing.get_origin(result) in (collections.abc.Awaitable, collections.abc.Coroutine):
            return [CALLBACK, "async_echo"]
        if result_site.has_type_hint:
            if rng.random() < 0.4:
                return [CALLBACK, CONSTANT, self._value_for(result_site)]
            names = [*_returning(result_site.members, parameters), rng.choice(_FAILING)]
        elif rng.random() < 0.2:
            return [CALLBACK, CONSTANT, rng.choice(SMALL_VALUES)]
        elif _PURE_NAME.fullmatch(name):
            names = [*_OF_ONE_VALUE, "first_argument"]
        else:
            names = [*_GENERAL, *WITH_CALLS, "documented", "echo"]
        if _PURE_NAME.fullmatch(name):
            names = [entry for entry in names if entry not in (*WITH_CALLS, *_FAILING)]
        if not names:
            return [CALLBACK, CONSTANT, self._value_for(result_site)]
        return [CALLBACK, rng.choice(names)]

    def subclass(self, kind: type, name: str) -> Value:
        """Return a subclass that has the required members, and perhaps one more."""
        rng = self._rng
        inherited = extension_points.members_of_class(kind)
        required = [*required_members(kind)]
        way = rng.random()
        if not self._knowledge.extends_classes:
            way = 1.0
        if required and way < 0.1:  # the base may not have required it
            required.remove(rng.choice(required))
        members = {key: self._member(f"{name}.{key}", inherited[key]) for key in required}
        optional = [key for key in inherited if self._is_optional(key, inherited[key])]
        if 0.1 <= way < 0.2 and "__init__" in _defined_names(kind):
            members["__init__"] = [CALLBACK, EXTENDED_INIT]
        elif 0.2 <= way < 0.7 and optional and self._knowledge.overrides_methods:
            key = rng.choice(optional)
            members[key] = self._member(f"{name}.{key}", inherited[key])
        return subclass_of(name, members)

    def _is_optional(self, key: str, member: Any) -> bool:
        """Return whether a member is a public method or setting, which a user may override."""
        if key.startswith("_"):
            return False
        function = extension_points.function_of(member)
        if function is None:
            return type(member) in _SCALARS
        return self._knowledge.api.is_own(function) and not getattr(function, "__final__", False)

    def _member(self, name: str, inherited: Any) -> Value:
        """Return a value of the same type as an attribute, or a method with such results."""
        rng = self._rng
        function = extension_points.function_of(inherited)
        if function is None:
            return self._value_for(ValueSite("setting", type(inherited)))
        if inspect.iscoroutinefunction(function):
            return [CALLBACK, "async_echo"]
        site = ValueSite("result", self._result_of(name, function))
        if isinstance(inherited, property):
            return self._value_for(site) if site.members else rng.choice(SMALL_VALUES)
        if site.hint is types.NoneType:
            return [CALLBACK, "listener"]
        if site.has_type_hint:
            return [CALLBACK, CONSTANT, self._value_for(site)]
        if rng.random() < 0.3 and function.__code__.co_argcount > 1:
            return [CALLBACK, rng.choice(("last_argument", "as_text", "listener"))]
        return [CALLBACK, CONSTANT, rng.choice(SMALL_VALUES)]

    def _result_of(self, name: str, function: types.FunctionType) -> Any:
        """Return the hint for the result of a method, or else its most common type so far."""
        if (hint := _result_hint(function)) is not Any:
            return hint
        member = self._knowledge.api.member(name)
        if member is not None and name.rpartition(".")[2] not in required_members(member.owner):
            returns = self._knowledge.of_member(member).returns
            return max(returns, key=returns.__getitem__, default=EMPTY)
        return EMPTY


@functools.cache
def required_members(kind: Any) -> list[str]:
    """Return the names that a subclass must define, or none if users cannot have a subclass."""
    if not extension_points.is_extensible(kind):
        return []
    return extension_points.required_members(kind)


def _defined_names(kind: type) -> set[str]:
    return {name for base in kind.__mro__[:-1] for name in vars(base)}


@functools.cache
def _result_hint(function: types.FunctionType) -> Any:
    annotation = signatures.annotations_of(function).get("return", EMPTY)
    return hints.evaluated(annotation, function.__globals__)


def _declared(hint: Any) -> tuple[list[Any], Any]:
    """Return the hints of a callback's parameters, if they are known, and that of its result."""
    if typing.get_origin(hint) is not collections.abc.Callable or not typing.get_args(hint):
        return [], EMPTY
    parameters, result = typing.get_args(hint)
    if not isinstance(parameters, list):
        parameters = []
    return parameters, types.NoneType if result is None else result


def _returning(results: list[Any], parameters: list[Any]) -> list[str]:
    """Return the entries of the catalogue that give one of some types for these parameters."""
    names = []
    if bool in results:
        names.append("is_truthy")
        if len(parameters) == 1:
            names.append("is_odd")
    if str in results:
        names.append("as_text")
    if int in results or float in results:
        names.append("counting")
    if parameters and parameters[0] in results:
        names.append("first_argument")
        if parameters in ([int], [float]):
            names.append("negated")
        if parameters[1:] == parameters[:1]:
            names.append("plus")
    return names


def arguments_for(callback: str, rng: random.Random) -> tuple[list[Value], dict[str, Value]]:
    """Return arguments and keywords with which an entry of the catalogue can be called."""
    count, keywords = rng.choice(_CALLS.get(callback, _ANY_CALLS))
    values = SMALL_VALUES
    if callback in ("negated", "plus", "is_odd") or rng.random() < 0.5:
        values = (0, 1, 2)
    return rng.choices(values, k=count), {key: rng.choice(values) for key in keywords.split()}


_ANY_CALLS: Final = ((0, ""), (1, ""), (1, ""), (2, ""), (0, "a"), (1, "b"), (0, "a b"), (0, "b a"))
_CALLS: Final[dict[str, tuple[tuple[int, str], ...]]] = {
    **dict.fromkeys(("identity", "negated", "is_odd"), ((1, ""), (0, "value"))),
    "is_truthy": ((1, ""),),
    "plus": ((2, ""),),
    "documented": _ANY_CALLS[1:],
    "with_options": ((1, ""), (3, ""), (1, "flag"), (2, "flag b"), (1, "a")),
}
"""For the entries that do not take anything, the numbers of arguments with the keywords."""
