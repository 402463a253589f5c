"""Gives coverage features keys that are the same in every process and in every checkout.

A process numbers its branches in the order in which their functions first run. A key consists
instead of the module, the function with its bytecode, a position in it, and a kind. It therefore
stays valid for as long as its function does not change.
"""

from __future__ import annotations

import enum
import hashlib
import itertools
import types
import zlib
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.harness.workers.instrumentation import sys_monitoring
from fuzzfarm.harness.workers.instrumentation.branch_counts import KIND_BITS

_POSITION_BITS: Final = 24
_FUNCTION_BITS: Final = 32
_WITHIN_MODULE: Final = _FUNCTION_BITS + _POSITION_BITS
FOREIGN: Final = 0
"""The module of the features that are in no Python function, such as the edges of a server."""
_HOOK_SITES: Final = range(1 << 32, 1 << 33)
"""The numbers that `string_hooks` puts into the code."""
_TRACED_BITS: Final = 40
"""The low bits of a number of `sys_monitoring`, which are the position within its function."""


class Kind(enum.IntEnum):
    """The kinds of feature other than branches, whose kinds 1 to 8 are their hit-count buckets."""

    BOUNDARY = 9
    NEAR_TRUE = enum.auto()
    NEAR_FALSE = enum.auto()
    VALUE = enum.auto()
    """An event, a step or a state, of which a test can have any number."""


_locations: Final[dict[int, int]] = {}
"""The key without a kind for each number of this process."""
_traced: Final[dict[int, int]] = {}


def module_id(name: str) -> int:
    """Return the part of a key that stands for a module."""
    return zlib.crc32(name.encode(errors="replace")) or 1  # 0 is `FOREIGN`


def function_id(module: str, codes: Iterable[types.CodeType]) -> int:
    """Return the part of a key for a function, given its plain code and the code within it."""
    shape = [(code.co_qualname, code.co_names, code.co_code) for code in codes]
    return module_id(module) << _FUNCTION_BITS | zlib.crc32(ascii(shape).encode())


def recording(function: int, reserve: Callable[[], int]) -> Callable[[], int]:
    """Return `reserve`, extended to record that its numbers belong to a function."""
    positions = itertools.count(function << _POSITION_BITS)

    def reserve_and_record() -> int:
        number = reserve()
        _locations[number] = next(positions)
        return number

    return reserve_and_record


def record_constants(function: int, codes: Iterable[types.CodeType]) -> None:
    """Record the numbers that a function's code has without atheris."""
    last_position = ((function + 1) << _POSITION_BITS) - 1
    positions = itertools.count(last_position, -1)  # `recording` counts up from the other end
    for code in codes:
        for constant in code.co_consts:
            if type(constant) is int and constant in _HOOK_SITES:
                _locations[constant] = next(positions)
        if (first := sys_monitoring.first_number(code)) is not None:
            _traced[first >> _TRACED_BITS] = next(positions)


def record_foreign(number: int, name: object) -> None:
    """Record the name of a counter that belongs to no function."""
    _locations[number] = _digest(name, _WITHIN_MODULE)


def key_of(number: int, kind: int) -> int:
    """Return the key of a branch or a comparison that has this number in this process."""
    if number not in _locations:
        function, position = divmod(number, 1 << _TRACED_BITS)
        if function in _traced:
            _locations[number] = _traced[function] ^ _digest(position, _POSITION_BITS)
        else:
            record_foreign(number, number)
    return _locations[number] << KIND_BITS | kind


def key_of_value(value: object) -> int:
    """Return the key of a feature that its `repr` identifies."""
    return _digest(value, _WITHIN_MODULE) << KIND_BITS | Kind.VALUE


def is_branch(key: int) -> bool:
    """Return whether a key is that of a branch with its hit count."""
    return key % (1 << KIND_BITS) < Kind.BOUNDARY


def is_value(key: int) -> bool:
    """Return whether a key comes from `key_of_value`."""
    return key % (1 << KIND_BITS) == Kind.VALUE


def branches_in(keys: Iterable[int]) -> set[int]:
    """Return the branches among some keys, without their hit counts."""
    return {key >> KIND_BITS for key in keys if is_branch(key)}


def function_of(key: int) -> int:
    """Return the `function_id` in a key."""
    return key >> (_POSITION_BITS + KIND_BITS)


def module_of(key: int) -> int:
    """Return the `module_id` in a key, or `FOREIGN`."""
    return key >> (_WITHIN_MODULE + KIND_BITS)


def _digest(value: object, bits: int) -> int:
    return int.from_bytes(hashlib.blake2s(ascii(value).encode(), digest_size=bits // 8).digest())
