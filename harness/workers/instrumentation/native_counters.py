"""Reads and clears the coverage counters of instrumented C extensions."""

from __future__ import annotations

import ctypes
import os
import sys
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple


class _Library(NamedTuple):
    counters_at: int
    counters: int


_libraries: Final[dict[str, _Library]] = {}
_addresses: Final[dict[str, int]] = {}
"""The address of the counters of each library that is loaded."""
_modules = 0
"""The number of imported modules when `_addresses` was last updated."""


def configure(counters: Mapping[str, Sequence[int]]) -> None:
    """Use the counters in `Spec.counters`, whose libraries may be loaded later."""
    for path, (address, count) in counters.items():
        if count:
            _libraries[os.path.realpath(path)] = _Library(address, count)


def covers(path: str) -> bool:
    """Return whether the extension module in this file has coverage counters."""
    return bool(_libraries) and os.path.realpath(path) in _libraries


def copy() -> bytes:
    """Return all counters. A library that is not loaded yet gives zeros, so that none moves."""
    if not _libraries:
        return b""
    loaded = _loaded()
    return b"".join(
        ctypes.string_at(loaded[path], it.counters) if path in loaded else bytes(it.counters)
        for path, it in _libraries.items()
    )


def clear() -> None:
    """Set all counters to zero."""
    if _libraries:
        for path, address in _loaded().items():
            ctypes.memset(address, 0, _libraries[path].counters)


def _loaded() -> dict[str, int]:
    global _modules  # noqa: PLW0603 - libraries are loaded for the whole process
    if len(_addresses) < len(_libraries) and _modules != len(sys.modules):
        _modules = len(sys.modules)
        for path in _libraries.keys() - _addresses.keys():
            try:
                handle = ctypes.CDLL(path, mode=os.RTLD_NOLOAD)._handle
            except OSError:  # it is not loaded
                continue
            # glibc's handle is a `struct link_map`, which begins with the load address.
            base = ctypes.c_size_t.from_address(handle).value
            _addresses[path] = base + _libraries[path].counters_at
    return _addresses
