"""Lets the recorder replace the methods of an extension's classes, which Python forbids.

A subclass in their place would fail the extension's own checks of types, and a profiler sees no
arguments. The recorder's process runs nothing but the tests, so no finding comes from this state.
"""

from __future__ import annotations

import contextlib
import types
from collections.abc import Iterator
from typing import Final

_IMMUTABLE: Final = 1 << 8
"""CPython's `Py_TPFLAGS_IMMUTABLETYPE`."""
_FIELDS_BEFORE_FLAGS: Final = 19
"""The number of pointer-sized fields between the header of a `PyTypeObject` and its flags."""
_SLOTS: Final = ("__init__", "__call__", "__getitem__", "__setitem__", "__delitem__")
"""The special methods that are replaced. Compiled code compares the addresses of some others."""


def is_method(member: object) -> bool:
    """Return whether a member of a class is a compiled method that a wrapper can stand for."""
    if isinstance(member, types.WrapperDescriptorType):
        return member.__name__ in _SLOTS
    return isinstance(member, types.MethodDescriptorType)


@contextlib.contextmanager
def mutable(owner: type) -> Iterator[None]:
    """Allow assignments to a class in a block, unless the interpreter has an unknown layout."""
    if not owner.__flags__ & _IMMUTABLE:
        yield
        return
    import ctypes  # few packages need it

    offset = object.__basicsize__ + _FIELDS_BEFORE_FLAGS * ctypes.sizeof(ctypes.c_void_p)
    flags = ctypes.c_ulong.from_address(id(owner) + offset)
    if flags.value != owner.__flags__:
        yield
        return
    flags.value &= ~_IMMUTABLE
    try:
        yield
    finally:
        flags.value |= _IMMUTABLE
