"""Finds the plain tests that may call a `@given` function or a state machine, without running them.

The search follows the names in a test's code through the project's functions, classes and fixtures.
It errs on the side of a match, which only costs one run of the test.
"""

from __future__ import annotations

import functools
import inspect
import itertools
import sys
import types
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.support.libraries import pytest_internals
from fuzzfarm.targets.support.libraries.hypothesis_internals.inspection import MACHINE_RUNNERS

_ENTRIES: Final = MACHINE_RUNNERS | {"given"}
_MAX_ITEMS: Final = 50
"""The number of items of a list or dictionary that are searched. Tables of helpers are short."""
_PLAIN_DATA: Final = frozenset({str, bytes, int, float, bool, type(None)})


def is_decorated(item: Any) -> bool:
    """Return whether a pytest item is itself a `@given` test or the test case of a machine."""
    return bool(getattr(getattr(item, "obj", None), "is_hypothesis_test", False))


def imports_hypothesis(module: object) -> bool:
    """Return whether a module has a global name that comes from Hypothesis."""
    for value in list(getattr(module, "__dict__", {}).values()):
        if issubclass(type(value), types.ModuleType):
            module_name = vars(value).get("__name__")
        else:
            module_name = (value if type(value) is types.FunctionType else type(value)).__module__
        if str(module_name).partition(".")[0] == "hypothesis":
            return True
    return False


class Detector:
    """Searches the tests of one project. `is_own(module_name)` is true for project code."""

    def __init__(self, is_own: Callable[[str], bool]) -> None:
        from hypothesis import given

        self._given = given
        self._is_own = functools.cache(is_own)
        self._cleared: dict[tuple[int, int], object] = {}
        """Objects that lead to no match. They are kept so that their IDs are not reused."""

    def may_call_hypothesis(self, item: Any) -> bool:
        """Return whether a pytest item can reach a `@given` function or run a state machine."""
        function = getattr(item, "function", None)
        if function is None:  # a doctest, or another plugin's item
            return False
        owner = getattr(item, "cls", None)
        fixtures = []
        for name in pytest_internals.parameters_of(item):
            fixtures += pytest_internals.fixtures_named(item, name)
        parameters = getattr(getattr(item, "callspec", None), "params", {}).values()
        waiting, seen = [function, *fixtures, *parameters], {}
        while waiting:
            value = waiting.pop()
            # The meaning of `self.name` in a method depends on the class of the test.
            key = (id(value), id(owner) if _is_method(value) else 0)
            if type(value) in _PLAIN_DATA or key in seen or key in self._cleared:
                continue
            seen[key] = value
            if self._matches(value):
                return True
            waiting += self._referents(value, owner)
        self._cleared.update(seen)
        return False

    def _matches(self, value: Any) -> bool:
        if type(value) is not types.FunctionType:
            return False
        if vars(value).get("is_hypothesis_test"):
            return True
        # The decorator that `given` returns may be kept in a variable.
        outermost = value.__qualname__.partition(".")[0]
        return _is_of_hypothesis(value) and outermost in _ENTRIES

    def _referents(self, value: Any, owner: type | None) -> Iterator[Any]:
        """Yield the objects that a value may call.

        The value is classified only by its type, because it may be a lazy proxy or a mock.
        """
        kind = type(value)
        if kind is types.FunctionType:
            yield from self._used_by(value, owner)
        elif kind in (types.MethodType, staticmethod, classmethod):
            yield value.__func__
        elif kind is functools.partial:
            yield from (value.func, *value.args, *value.keywords.values())
        elif kind in (list, tuple, dict):
            yield from itertools.islice(value.values() if kind is dict else value, _MAX_ITEMS)
        elif not issubclass(kind, type):
            yield kind
        elif owner is None or value not in owner.__mro__:  # or each test would match its siblings
            for base in value.__mro__:
                if self._is_own(str(vars(base).get("__module__"))):
                    yield from vars(base).values()

    def _used_by(self, function: Any, owner: type | None) -> Iterator[Any]:
        if _is_of_hypothesis(function):
            return
        yield vars(function).get("__wrapped__")
        yield function.__defaults__
        for cell in function.__closure__ or ():
            try:
                yield cell.cell_contents
            except ValueError:  # the variable is not assigned yet
                continue
        scope, names = function.__globals__, set(_names(function.__code__))
        if not self._is_own(str(scope.get("__name__"))) and not names & _ENTRIES:
            return
        if names & MACHINE_RUNNERS:
            yield self._given
        if owner is not None and _is_method(function):
            yield from (inspect.getattr_static(owner, name, None) for name in names)
        imported = [*names, *(f"{scope.get('__package__')}.{name}" for name in names)]
        values = [*map(scope.get, names), *map(sys.modules.get, imported)]
        modules: set[int] = set()
        for value in values:  # grows by the attributes of the modules in it
            if not issubclass(type(value), types.ModuleType):
                yield value
            elif id(value) not in modules:
                modules.add(id(value))
                values += map(object.__getattribute__(value, "__dict__").get, names)


def _names(code: types.CodeType) -> Iterator[str]:
    """Yield the global, attribute and imported names in a function and in those it defines."""
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _names(constant)


def _is_method(value: Any) -> bool:
    return type(value) is types.FunctionType and "." in value.__qualname__


def _is_of_hypothesis(function: Any) -> bool:
    return str(function.__globals__.get("__name__")).partition(".")[0] == "hypothesis"
