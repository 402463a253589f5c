"""Chooses the callback or subclass that stands in for a function or a class of the tests."""

from __future__ import annotations

import contextlib
import dis
import functools
import inspect
import itertools
import operator
import sys
import types
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs import callbacks
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALLBACK,
    Value,
    is_overridable,
    subclass_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.encoding import (
    UnrecordableError,
    without_secrets,
)
from fuzzfarm.targets.frontends.pyfunction.programs.values import STANDARD

MOST_MEMBERS: Final = 12
_COMPUTED: Final = object()
"""The mark for a result that is no constant."""


def is_standard(kind: type) -> bool:
    """Return whether the standard library defines a class."""
    return str(kind.__module__).partition(".")[0] in sys.stdlib_module_names


def _is_function(thing: Any) -> bool:
    """Return whether an object is only there to be called, and a program cannot name it."""
    if isinstance(thing, functools.partial | operator.itemgetter | operator.attrgetter):
        return True
    return callable(thing) and inspect.isroutine(thing) and _standard_name(thing) is None


def callback_for(thing: Any) -> Value | None:
    """Return the value for a function of the tests, or None for another object."""
    if not _is_function(thing):
        return None
    return _nearest(thing)


def _nearest(function: Any, *, is_method: bool = False) -> Value:
    """Return the entry of the catalogue that is most like a function, without calling that."""
    if inspect.iscoroutinefunction(function):
        return [CALLBACK, "async_echo"]
    if inspect.isgeneratorfunction(function):
        return [CALLBACK, "yielding"]
    if isinstance(getattr(function, "__self__", None), list | set):  # such as `seen.append`
        return [CALLBACK, "listener"]
    code = getattr(function, "__code__", None)
    if code is None:
        return [CALLBACK, "first_argument"]
    results = _results(code)
    if not results:
        return [CALLBACK, "failing"]
    if all(result is None for result in results):
        return [CALLBACK, "listener"]
    if type(results[-1]) in (bool, int, float, str):
        constant = without_secrets({code.co_name: results[-1]})[code.co_name]
        return [CALLBACK, callbacks.CONSTANT, constant]
    return [CALLBACK, "last_argument" if is_method or _ignores_first(code) else "first_argument"]


def _ignores_first(code: types.CodeType) -> bool:
    """Return whether a function has several parameters, and never mentions the first."""
    if code.co_argcount < 2:
        return False
    return all(step.argval != code.co_varnames[0] for step in dis.get_instructions(code))


def _results(code: types.CodeType) -> list[object]:
    """Return the constant of each `return` statement, or `_COMPUTED`."""
    results = []
    for previous, instruction in itertools.pairwise(dis.get_instructions(code)):
        if instruction.opname == "RETURN_CONST":
            results.append(instruction.argval)
        elif instruction.opname == "RETURN_VALUE":
            is_constant = previous.opname in ("LOAD_CONST", "LOAD_SMALL_INT")
            results.append(previous.argval if is_constant else _COMPUTED)
    return results


def base_name(kind: type, api: Api) -> str | None:
    """Return the name of a class of the package, or that of the one which a test has extended."""
    if api.is_own(kind):
        return api.name_of(kind)
    return next(filter(None, map(api.name_of, kind.__mro__)), None)


def subclass_for(
    kind: type, api: Api, encode: Callable[[Any], Value], bodies: Mapping[type, Mapping[str, Any]]
) -> Value | None:
    """Return the value for a class of the tests, with the members that can be recorded.

    `bodies` has the members of some classes as they were before a metaclass has changed them.
    """
    if api.is_own(kind) or is_standard(kind):
        return None
    base = base_name(kind, api) or _standard_name(kind.__bases__[0])
    if base is None:
        return None
    members: dict[str, Value] = {}
    for owner in kind.__mro__:
        if api.is_own(owner) or _standard_name(owner):
            break
        for name, member in without_secrets(bodies.get(owner, vars(owner))).items():
            # The recorder sees the arguments that a constructor passes on, instead of its own.
            is_wanted = is_overridable(name) and name != "__init__" and name not in members
            if is_wanted and len(members) < MOST_MEMBERS:
                with contextlib.suppress(UnrecordableError):
                    members[name] = _member(name, member, encode)
    return subclass_of(base, members)


def _member(name: str, member: Any, encode: Callable[[Any], Value]) -> Value:
    if isinstance(member, property):
        getter = _nearest(member.fget)
        return getter[2] if getter[1] == callbacks.CONSTANT else None
    if isinstance(member, staticmethod | classmethod):
        member = member.__func__
    if inspect.isfunction(member):
        return _nearest(member, is_method=True)
    if name == "__annotations__":  # they declare the fields of a data class
        return encode({key: _plain_hint(hint) for key, hint in member.items()})
    if name.startswith("_"):  # metaclasses keep their own data under such names
        raise UnrecordableError(name)
    return encode(member)


def _plain_hint(hint: Any) -> type:
    return hint if isinstance(hint, type) and _standard_name(hint) else object


def _standard_name(thing: Any) -> str | None:
    name = f"{getattr(thing, '__module__', 'builtins')}:{getattr(thing, '__qualname__', '')}"
    return name if name in STANDARD else None
