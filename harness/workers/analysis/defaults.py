"""Finds the defaults of a running function, and compares its arguments with them."""

from __future__ import annotations

import gc
import inspect
from collections.abc import Mapping
from types import CodeType, FunctionType
from typing import Any, Final

_SCALARS: Final = (int, float, complex, str, bytes)
_EMPTY: Final = (dict, set, frozenset)


def of_code(code: CodeType, namespace: Mapping[str, Any]) -> dict[str, object]:
    """Return the default of each optional parameter, or nothing if the function is not found.

    `namespace` is that of the function's module. The default of `**options` is an empty dictionary.
    """
    has_options = code.co_flags & inspect.CO_VARKEYWORDS
    count = code.co_argcount + code.co_kwonlyargcount
    if "<" in code.co_qualname or not (count or has_options):
        return {}
    function = _function_of(code, namespace)
    if function is None:
        return {}
    names = reversed(code.co_varnames[: code.co_argcount])
    defaults = dict(zip(names, reversed(function.__defaults__ or ()), strict=False))
    defaults.update(function.__kwdefaults__ or {})
    if has_options:
        if code.co_flags & inspect.CO_VARARGS:
            count += 1
        defaults[code.co_varnames[count]] = {}
    return defaults


def _function_of(code: CodeType, namespace: Mapping[str, Any]) -> FunctionType | None:
    """Return the function that has this code, without running any code of its library."""
    first, *others = code.co_qualname.split(".")
    found = namespace.get(first)
    for name in others:
        found = inspect.getattr_static(found, name, None)
    # A property or a class method refers to its function.
    nearby = [found, inspect.getattr_static(found, "__wrapped__", None), *gc.get_referents(found)]
    function = _with_code(code, nearby)
    if function is None and (code.co_name.endswith("__") or not code.co_name.startswith("_")):
        return _with_code(code, gc.get_referrers(code))  # this searches the whole heap
    return function


def _with_code(code: CodeType, values: list[Any]) -> FunctionType | None:
    functions = (value for value in values if type(value) is FunctionType)
    return next((function for function in functions if function.__code__ is code), None)


def is_default(value: Any, default: Any) -> bool:
    """Return whether a value is certainly the default. No `__eq__` of the library is called.

    >>> is_default([1.5, "a"], [1.5, "a"]), is_default(0, False), is_default({"a": 1}, {})
    (True, False, False)
    """
    if value is default:
        return True
    kind = type(value)
    if kind is not type(default):
        return False
    if kind in (tuple, list):
        return len(value) == len(default) and all(map(is_default, value, default))
    if kind in _EMPTY:
        return not value and not default
    return kind in _SCALARS and bool(value == default)
