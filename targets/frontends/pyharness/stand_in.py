"""Stands in for the module `atheris` where that cannot be installed.

The provider returns the same values for the same bytes as atheris's own, so a corpus or a crash
means the same on every machine.
"""

from __future__ import annotations

import math
import random
import sys
import types
from typing import Any

MARK = "is_stand_in"
_MOST = sys.float_info.max
_SPECIAL = [
    sign * it for it in (0.0, math.inf, 5e-324, sys.float_info.min, _MOST) for sign in (1, -1)
]
_SPECIAL.insert(4, math.nan)
_SEVEN_BITS = bytes(range(128)) * 2


class FuzzedDataProvider:
    """A reader of values. Numbers in a range come from the end, and all else from the start."""

    def __init__(self, data: bytes) -> None:
        if not isinstance(data, bytes):
            raise TypeError(f"FuzzedDataProvider takes bytes, not {type(data).__name__}")
        self._data, self._start, self._end = data, 0, len(data)

    def _take(self, count: int) -> bytes:
        start = self._start
        self._start = min(start + _size(count), self._end)
        return self._data[start : self._start]

    def _text(self, count: int, *, has_surrogates: bool) -> str:
        kind = self._take(min(_size(count), 1))
        if not kind or kind[0] & 1:
            return self._take(count).translate(_SEVEN_BITS).decode("ascii")
        width = 2 if kind[0] & 2 else 4
        raw = self._take(count * width % 2**64)
        whole = memoryview(raw[: len(raw) // width * width])
        points = whole.cast("H").tolist() if width == 2 else whole.cast("I").tolist()
        points = [it & (0x10FFFF if it & 0x100000 else 0xFFFFF) for it in points]
        if not has_surrogates:
            points = [it - 0xD800 if 0xD800 <= it < 0xE000 else it for it in points]
        return "".join(map(chr, points))

    def _in_range(self, low: int, high: int) -> int:
        if high < low:
            raise RuntimeError("ConsumeIntInRange: min must be <= max")
        span = high - low
        if span >> 64:
            raw = self._take(span.bit_length() // 8)
            return low + int.from_bytes(raw, "little", signed=True) % (span + 1)
        end = self._end
        self._end = max(end - (span.bit_length() + 7) // 8, self._start)
        return low + int.from_bytes(self._data[self._end : end], "little") % (span + 1)

    def _between(self, low: float, high: float) -> float:
        if low > high:
            raise RuntimeError("ConsumeFloatInRange: min must be <= max")
        low, span = float(low), float(high) - low
        if low < 0 < high and low + _MOST < high:  # the whole span is no float, so choose a half
            span = high / 2 - low / 2
            low += span if int.from_bytes(self._take(1)) & 1 else 0.0
        return low + span * (float(int.from_bytes(self._take(8), "little")) / 2.0**64)

    def _any_float(self) -> float:
        kind = int.from_bytes(self._take(1))
        if kind >= len(_SPECIAL):
            return self._between(-_MOST, _MOST)
        self._take(9)
        return _SPECIAL[kind]

    def _signed(self, size: int) -> int:
        return int.from_bytes(self._take(size), "little", signed=True)

    # No public method calls another, because the farm wraps each to watch the harness's calls.

    def remaining_bytes(self) -> int:
        return self._end - self._start

    def buffer(self) -> bytes:
        return self._data[self._start : self._end]

    def ConsumeBytes(self, count: int) -> bytes:
        return self._take(count)

    def ConsumeUnicode(self, count: int) -> str:
        return self._text(count, has_surrogates=True)

    ConsumeString = ConsumeUnicode

    def ConsumeUnicodeNoSurrogates(self, count: int) -> str:
        return self._text(count, has_surrogates=False)

    def ConsumeBool(self) -> bool:
        return bool(int.from_bytes(self._take(1)) & 1)

    def ConsumeInt(self, size: int) -> int:
        return self._signed(size)

    def ConsumeUInt(self, size: int) -> int:
        return int.from_bytes(self._take(size), "little")

    def ConsumeIntInRange(self, low: int, high: int) -> int:
        return self._in_range(low, high)

    def ConsumeIntList(self, count: int, size: int) -> list[int]:
        return [self._signed(size) for _ in range(_size(count))]

    def ConsumeIntListInRange(self, count: int, low: int, high: int) -> list[int]:
        return [self._in_range(low, high) for _ in range(_size(count))]

    def ConsumeFloat(self) -> float:
        return self._any_float()

    def ConsumeRegularFloat(self) -> float:
        return self._between(-_MOST, _MOST)

    def ConsumeFloatInRange(self, low: float, high: float) -> float:
        return self._between(low, high)

    def ConsumeProbability(self) -> float:
        return self._between(0, 1)

    def ConsumeFloatList(self, count: int) -> list[float]:
        return [self._any_float() for _ in range(_size(count))]

    def ConsumeRegularFloatList(self, count: int) -> list[float]:
        return [self._between(-_MOST, _MOST) for _ in range(_size(count))]

    def ConsumeFloatListInRange(self, count: int, low: float, high: float) -> list[float]:
        return [self._between(low, high) for _ in range(_size(count))]

    def ConsumeProbabilityList(self, count: int) -> list[float]:
        return [self._between(0, 1) for _ in range(_size(count))]

    def PickValueInList(self, values: list[Any]) -> Any:
        if not isinstance(values, list):
            raise TypeError(f"PickValueInList takes a list, not {type(values).__name__}")
        return values[self._in_range(0, max(len(values) - 1, 0))]


def _size(count: int) -> int:
    if not 0 <= count < 2**64:
        raise TypeError(f"a size must be between 0 and 2**64 - 1, not {count}")
    return count


_rng = random.Random(0)


def _mutate(data: bytes, max_size: int) -> bytes:
    start = _rng.randint(0, len(data))
    end = start + _rng.randint(0, 2)
    return (data[:start] + _rng.randbytes(_rng.randint(0, 2)) + data[end:])[:max_size]


def atheris_or_stand_in() -> Any:
    """Return the module `atheris`, after installing a stand-in if it cannot be imported.

    The caller adds `Setup`, `Fuzz` and the functions that instrument code.
    """
    try:
        return __import__("atheris")
    except (ImportError, RuntimeError):  # atheris rejects a Python that it does not know
        module = sys.modules["atheris"] = types.ModuleType("atheris")
    names = {"FuzzedDataProvider": FuzzedDataProvider, "ALL_REMAINING": 2**64 - 1, MARK: True}
    vars(module).update(names, Mutate=_mutate, Setup=None, Fuzz=None)
    return module
