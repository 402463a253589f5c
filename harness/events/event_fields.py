"""Converts the JSON values of an event to the declared types of its fields, for all readers."""

from __future__ import annotations

import dataclasses
import enum
import functools
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any, Final

MAX_NUMBER: Final = 1e19

_Convert = Callable[[Any], Any]


def converted(kind: type, record: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a named tuple or typed dictionary, with tuples in place of lists.

    Raise ValueError if a field is unknown or has another type.
    """
    converters, fields = _converters(kind), {}
    for name, value in record.items():
        try:
            fields[name] = converters[name](value)
        except (KeyError, ValueError):
            raise ValueError(f"{kind.__name__}: {name} is {value!r:.80}") from None
    return fields


@functools.cache
def _converters(kind: type) -> dict[str, _Convert]:
    return {name: _converter(hint) for name, hint in typing.get_type_hints(kind).items()}


def _converter(hint: Any) -> _Convert:
    """Return the conversion for a type. Raise TypeError for one that JSON cannot hold."""
    match typing.get_origin(hint), typing.get_args(hint):
        case types.UnionType, (inner, types.NoneType):
            convert = _converter(inner)
            return lambda value: None if value is None else convert(value)
        case origin, (inner, types.EllipsisType()) if origin is tuple:
            convert = _converter(inner)
            return lambda value: tuple(map(convert, _of(value, list)))
    if typing.is_typeddict(hint):
        return functools.partial(_whole, hint)
    if dataclasses.is_dataclass(hint) and isinstance(hint, type):
        return functools.partial(_instance, hint)
    if isinstance(hint, enum.EnumType):
        return hint
    if hint in (str, bool):
        return lambda value: _of(value, hint)
    if hint in (int, float):
        return lambda value: _bounded(_of(value, int, hint))
    raise TypeError(f"an event cannot have a field of the type {hint}")


def _whole(kind: type, value: Any) -> dict[str, Any]:
    if not _of(value, dict).keys() >= _required(kind):
        raise ValueError
    return converted(kind, value)


def _instance(kind: type, value: Any) -> Any:
    try:
        return kind(**converted(kind, _of(value, dict)))
    except TypeError:  # a required field is missing
        raise ValueError from None


@functools.cache
def _required(kind: type) -> set[str]:
    """Return the keys of a typed dictionary, without those that older event logs lack."""
    hints = typing.get_type_hints(kind, include_extras=True)
    return {name for name in hints if typing.get_origin(hints[name]) is not typing.NotRequired}


def _of(value: Any, *kinds: type) -> Any:
    if type(value) not in kinds:
        raise ValueError
    return value


def _bounded(number: float) -> float:
    if not abs(number) < MAX_NUMBER:  # this also rejects NaN
        raise ValueError
    return number
