"""Puts the name of a compiled function on the Python stack while that function runs.

Compiled code has no frame, so the stack of a dying process would show only its caller. The caller
therefore runs as a copy named `caller[module:function]`. Its qualified name stays the same, and so
do the fingerprints of exceptions.
"""

from __future__ import annotations

import functools
import types
from collections.abc import Callable
from typing import Any, Final, TypeVar, cast

_Caller = TypeVar("_Caller", bound=Callable[..., Any])
_IN_PYTHON: Final = (types.FunctionType, staticmethod, classmethod, functools.cached_property)
_MOST_CACHED: Final = 4096


def labelled(caller: _Caller, label: str) -> _Caller:
    """Return a plain function with a label in the name of its frame, unless the label is empty."""
    return cast("_Caller", _copy(caller, label)) if label else caller


@functools.lru_cache(_MOST_CACHED)
def _copy(caller: types.FunctionType, label: str) -> types.FunctionType:
    code = caller.__code__.replace(co_name=f"{caller.__name__}[{label}]")
    return types.FunctionType(code, caller.__globals__, argdefs=caller.__defaults__)


def split(frame_name: str) -> tuple[str, str]:
    """Return the caller's own name, and its label or "".

    >>> split("_call[shop:Cart.add]"), split("main")
    (('_call', 'shop:Cart.add'), ('main', ''))
    """
    name, _, label = frame_name.partition("[")
    return name, label.removesuffix("]")


def of_callable(function: Any) -> str:
    """Return `module:name` for a compiled function or class, and "" for one written in Python."""
    kind = type(function)
    if kind is types.FunctionType:
        return ""
    if kind is types.MethodType and type(function.__func__) is types.FunctionType:
        return ""
    if issubclass(kind, type):
        constructor = of_member(function, "__init__") or of_member(function, "__new__")
        return constructor.rpartition(".")[0]
    if kind is functools.partial:
        return of_callable(function.func)
    if not of_member(kind, "__call__"):
        return ""
    name = getattr(function, "__name__", None)
    if name is None:
        return of_member(kind, "__call__")
    receiver = getattr(function, "__self__", None)
    owner = receiver if isinstance(receiver, type) else type(receiver)
    method = of_member(getattr(function, "__objclass__", owner), name)
    return method or f"{getattr(function, '__module__', None) or ''}:{name}"


def of_member(owner: type, attribute: str) -> str:
    """Return `module:Class.attribute` for a compiled member, and "" for any other.

    The class is the one that defines the member, so that its subclasses share one label.
    """
    for base in owner.__mro__[:-1]:
        member = base.__dict__.get(attribute)
        if member is None:
            continue
        if type(member) is property:
            member = member.fget
        if type(member) in _IN_PYTHON:
            return ""
        return f"{base.__module__}:{base.__qualname__}.{attribute}"
    return ""
