"""Hypothesis strategies that are derived from type hints, so that they cover every new field."""

from __future__ import annotations

import collections.abc
import dataclasses
import enum
import types
import typing

from hypothesis import strategies as st

# A high surrogate before a low one is one character in JSON, and decoding never yields that pair.
TEXTS = st.text(st.characters() | st.characters(min_codepoint=0xDC80, max_codepoint=0xDCFF))
CRASH_IDS = st.from_regex(r"crash-[0-9a-f]{12}", fullmatch=True)
PLAIN = {
    str: st.text(max_size=3) | TEXTS,
    bytes: st.binary(),
    bool: st.booleans(),
    int: st.integers(0, 10**12),
    float: st.integers(0, 4 * 10**12).map(lambda thousandths: round(thousandths / 1000, 3)),
    types.NoneType: st.none(),
    typing.Any: st.integers() | st.text(),
}
MAX_NESTING = 2


def values_of(hint, special=None, within=()):
    """Return a strategy that sets every field. `special` maps types and `Class.field` to others."""
    special = {**PLAIN, **(special or {})}
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if hint in special:
        return special[hint]
    if within.count(hint) >= MAX_NESTING:
        return st.nothing()
    inner = [values_of(it, special, within) for it in arguments if it is not ...]
    if origin in (types.UnionType, typing.Union):
        return st.one_of(inner)
    if origin is tuple and arguments[-1] is ...:
        return st.just(()) if inner[0].is_empty else st.lists(inner[0], max_size=2).map(tuple)
    if origin is frozenset:
        return st.frozensets(*inner, max_size=2)
    if origin is tuple:
        return st.tuples(*inner)
    if origin in (dict, collections.abc.Mapping):
        return st.dictionaries(*inner, max_size=2)
    if isinstance(hint, enum.EnumType):
        return st.sampled_from(hint)
    assert dataclasses.is_dataclass(hint) or typing.is_typeddict(hint) or hasattr(hint, "_fields")
    fields = {
        name: special[key]
        if (key := f"{hint.__name__}.{name}") in special
        else values_of(field, special, (*within, hint))
        for name, field in typing.get_type_hints(hint).items()
    }
    return st.builds(hint, **fields)
