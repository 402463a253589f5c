"""Divides an input into the values that `FuzzedDataProvider` returned, and encodes other values.

The provider reads text, bytes and plain numbers from the start of an input, and ranges from its
end. A changed value is encoded together with the number that gave its size, so that it arrives
whole, and the other values stay as they were.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable, Hashable, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.toolkit.generation.fields import Field

MOST_CALLS: Final = 64
"""The number of calls that get fields. The bytes for later calls stay as they are."""
MOST_PADDING: Final = 4096
"""The largest size to which a value is padded so that later calls get bytes."""
_UNLIMITED: Final = 1 << 62
_WIDTHS: Final = {
    "ConsumeBool": 1,
    "ConsumeProbability": 8,
    "ConsumeFloatInRange": 8,
    "ConsumeRegularFloat": 9,
    "ConsumeFloat": 10,
}
_SEVEN_BITS: Final = bytes(byte & 127 for byte in range(256))


class Call(NamedTuple):
    """One call of a provider's method, with the number of bytes left before and after it."""

    name: str
    arguments: tuple[Any, ...]
    result: Any
    before: int
    after: int
    site: Hashable


@dataclasses.dataclass(slots=True)
class _Value:
    """The result of a call: text, bytes, a range's offset, or the raw bytes of anything else."""

    kind: str
    content: Any
    limit: int = 0
    """The size that was asked for, or the largest offset of a range."""
    low: int = 0
    slack: int | None = None
    """The difference between `limit` and the bytes that were left, if one follows the other."""
    sizer: int | None = None
    """The index of the number that gave the size."""


def fields_of(data: bytes, calls: Sequence[Call]) -> list[Field]:
    """Return a field for each value that can be changed."""
    layout = _Layout(data, calls[:MOST_CALLS])
    sizers = {value.sizer for value in layout.values}
    fields = []
    for index, (call, value) in enumerate(zip(calls, layout.values, strict=False)):
        put = functools.partial(layout.put, index)
        if value.kind in ("text", "bytes"):
            content, site = value.content, (call.site, value.sizer is None)
            content = content.encode("utf-8", "surrogatepass") if value.kind == "text" else content
            fields.append(Field(content, layout.putter(index), site, (1 + len(content)) ** 0.5))
            if value.sizer is None and value.limit > MOST_PADDING and not layout.has_later(index):
                break  # it takes whatever later calls would get
        elif value.kind == "range" and index not in sizers and value.limit:
            fields.append(Field(b"%d" % (value.low + value.content), put, call.site, 0))
        elif index not in sizers and value.content:
            fields.append(Field(value.content, put, call.site, 0))
    return fields


class _Layout:
    """The values of one input."""

    def __init__(self, data: bytes, calls: Sequence[Call]) -> None:
        self.values: list[_Value] = []
        self._last = -1
        """The index of the last call that got any byte."""
        start, end = 0, len(data)
        for index, call in enumerate(calls):
            used = call.before - call.after
            if _reads_the_end(call):
                end -= used
                value = _at_the_end(call, data[end : end + used], len(data))
            else:
                value = _at_the_start(call, data[start : start + used])
                start += used
            if value.kind in ("text", "bytes"):
                value.sizer = self._sizer(calls, value.limit)
                # A size that equals what was left may equal an unrelated number by chance.
                is_rest = value.limit in (call.before, len(data)) and not call.after
                if is_rest and value.sizer != index - 1:
                    value.limit, value.sizer = _UNLIMITED, None
            self.values.append(value)
            self._last = index if used else self._last
        self._rest = data[start:end] if len(calls) == MOST_CALLS else b""
        self._last = len(calls) - 1 if self._rest else self._last

    def _sizer(self, calls: Sequence[Call], size: int) -> int | None:
        taken = {value.sizer for value in self.values}
        for index in reversed(range(len(self.values))):
            call = calls[index]
            is_number = self.values[index].kind == "range" or call.name == "ConsumeUInt"
            is_free = index not in taken and call.name != "PickValueInList"
            if is_number and is_free and call.result == size:
                return index
        return None

    def has_later(self, index: int) -> bool:
        """Return whether any call after this one got a byte."""
        return self._last > index

    def putter(self, index: int) -> Callable[[bytes], bytes]:
        """Return `put` for text or bytes, with a shortcut if all other bytes stay as they are."""
        value, put = self.values[index], functools.partial(self.put, index)
        is_relative = any(it.slack is not None for it in self.values[:index])
        if value.sizer is not None or is_relative or self.has_later(index) or not value.limit:
            return put
        one, other, limit = put(b"\0"), put(b"\1"), value.limit
        at = next(at for at, pair in enumerate(zip(one, other, strict=True)) if len({*pair}) > 1)
        head, tail, is_bytes = one[:at], one[at + 1 :], value.kind == "bytes"
        return lambda it: head + it[:limit] + tail if is_bytes or it.isascii() else put(it)

    def put(self, index: int, content: bytes) -> bytes:
        """Return the input in which the call with this index returns the content."""
        last = max(index, self._last)
        contents = [value.content for value in self.values[: last + 1]]
        contents[index] = _decoded(self.values[index], content)
        front, back, left = [self._rest], [], len(self._rest)
        for at in range(last, -1, -1):
            value = self.values[at]
            if value.kind == "range":
                back.append(made := _range(value, contents[at], left))
            elif value.kind == "end":
                back.append(made := contents[at])
            elif value.kind == "start":
                front.append(made := contents[at])
            else:
                front.append(made := self._string(value, contents, at, is_followed=left > 0))
            left += len(made)
        return b"".join(front[::-1] + back)

    def _string(self, value: _Value, contents: list[Any], at: int, *, is_followed: bool) -> bytes:
        """Encode text or bytes, and set the number that gives its size."""
        content, least, most = contents[at], value.limit, value.limit
        if value.sizer is not None:
            sizer = self.values[value.sizer]
            least = sizer.low
            most = _UNLIMITED if sizer.slack is not None else sizer.low + sizer.limit
        if len(content) > most:
            content = content[:most]
        elif is_followed and least <= MOST_PADDING:
            content = content.ljust(least)
        if value.sizer is not None:
            size = max(len(content), least) - least
            is_range = sizer.kind == "range"
            contents[value.sizer] = (
                size if is_range else size.to_bytes(len(sizer.content), "little")
            )
            if not size + least:
                return b""
        return _text(content) if value.kind == "text" and most else content or b""


def _reads_the_end(call: Call) -> bool:
    if call.name in ("ConsumeIntInRange", "ConsumeIntListInRange"):
        return bool((call.arguments[-1] - call.arguments[-2]).bit_length() <= 64)
    return call.name == "PickValueInList"


def _at_the_end(call: Call, raw: bytes, total: int) -> _Value:
    if call.name == "PickValueInList":
        limit = len(call.arguments[0]) - 1
        return _Value("range", int.from_bytes(raw, "little") % (limit + 1), limit)
    *count, low, high = call.arguments
    if count:
        return _Value("end", raw.rjust(min(count[0] * _width(high - low), MOST_PADDING), b"\0"))
    follows = call.before and high in (call.before, call.before - 1, total)
    slack = high - low - call.before if follows or high == 0 == call.before else None
    return _Value("range", call.result - low, high - low, low, slack)


def _at_the_start(call: Call, raw: bytes) -> _Value:
    if type(call.result) in (str, bytes):
        kind = "text" if type(call.result) is str else "bytes"
        return _Value(kind, call.result, call.arguments[0])
    if call.name in ("ConsumeInt", "ConsumeUInt"):
        width = min(call.arguments[0], MOST_PADDING)
        return _Value(
            "start",
            raw.ljust(width, b"\xff" if call.result < 0 else b"\0"),
            (1 << 8 * min(width, 7)) - 1,
        )
    return _Value("start", raw.ljust(_WIDTHS.get(call.name, 0), b"\0"))


def _decoded(value: _Value, content: bytes) -> Any:
    if value.kind == "text":
        try:
            return content.decode("utf-8", "surrogatepass")
        except UnicodeDecodeError:
            return content.translate(_SEVEN_BITS).decode()
    if value.kind == "range":
        is_number = content.removeprefix(b"-").isdigit() and len(content) < 30
        return max(int(content) - value.low, 0) if is_number else value.content
    if value.kind == "bytes":
        return content
    return content[: len(value.content)].ljust(len(value.content), b"\0")


def _text(text: str) -> bytes:
    """Encode text behind the byte that selects one, two or four bytes for each character."""
    if text.isascii():
        return b"\x01" + text.encode()
    if max(text) <= "\uffff":
        return b"\x02" + text.encode("utf-16-le", "surrogatepass")
    return b"\x00" + text.encode("utf-32-le", "surrogatepass")


def _range(value: _Value, offset: int, left: int) -> bytes:
    """Encode the offset in a range, with `left` bytes remaining after the call."""
    limit, width = value.limit, _width(value.limit)
    if value.slack is not None:
        width = next((it for it in range(1, 8) if _width(left + it + value.slack) <= it), 8)
        limit = max(left + width + value.slack, 0)
    return min(offset, limit).to_bytes(width, "little")


def _width(limit: int) -> int:
    return (limit.bit_length() + 7) // 8
