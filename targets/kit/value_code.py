"""Writes the Python code that names the user's classes, and takes their values apart."""

from __future__ import annotations

import types
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.values import parts

MOST_DEPTH: Final = 12
_FIELDS: Final = (types.MemberDescriptorType, types.GetSetDescriptorType)


def class_name(kind: type, imports: list[str]) -> str:
    """Return the name of a class or else of its first importable base, and add its import."""
    kind = next(base for base in kind.__mro__ if "<" not in base.__qualname__)
    if kind.__module__ != "builtins":
        imports.append(f"from {kind.__module__} import {kind.__qualname__.partition('.')[0]}")
    return kind.__qualname__


def part_sources(value: object, source: str) -> list[str]:
    """Return an expression for each of the `values.parts` of a value that `source` gives.

    >>> part_sources((1, 2), "result"), part_sources({"used": 2}, "result")
    (['result[0]', 'result[1]'], ['"used"', 'result["used"]'])
    """
    try:
        return _part_sources(value, source)
    except Exception:  # such a value has no `parts` either
        return []


def _part_sources(value: object, source: str) -> list[str]:
    if isinstance(value, Mapping):
        keys = map(literal, parts(value)[::2])
        return [part for key in keys for part in (key, f"{source}[{key}]")]
    if isinstance(value, list | tuple):
        return [f"{source}[{index}]" for index in range(len(value))]
    names = [*getattr(value, "__dict__", ())]
    for kind in reversed(type(value).__mro__):
        fields = (name for name, member in vars(kind).items() if isinstance(member, _FIELDS))
        names += (name for name in fields if not name.startswith("__"))
    return [f"{source}.{name}" for name in names]


def source_of(wanted: object, value: object, source: str, depth: int = MOST_DEPTH) -> str:
    """Return an expression for the place of a scalar in a value, or "" if it has none.

    >>> source_of(7, [{"number": 7}], "values")
    'values[0]["number"]'
    """
    if isinstance(wanted, bytes) and type(value) in (bytearray, memoryview):
        return source if value == wanted else ""
    if issubclass(type(value), type(wanted)) and type(value) is not bool:
        # The `__eq__` of a subclass is code under test.
        return source if type(wanted).__eq__(value, wanted) else ""
    if not depth or issubclass(type(value), BaseException):
        return ""
    inside = zip(parts(value), part_sources(value, source), strict=False)
    for part, part_source in inside:
        if source not in part_source:  # the key of a mapping is written as a literal
            continue
        if place := source_of(wanted, part, part_source, depth - 1):
            return place
    return ""
