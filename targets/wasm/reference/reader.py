"""Reads the parts of a module: numbers, names, types, constants and instructions."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.wasm.inputs.module import (
    REFERENCES,
    TYPE_OF_BYTE,
    GlobalType,
    Instruction,
    Invalid,
    Limits,
    Table,
    Unsupported,
)
from fuzzfarm.targets.wasm.inputs.opcodes import CODES, OPERATIONS, PROPOSED

END: Final = CODES["end"]
_IF: Final = CODES["if"]
_ELSE: Final = CODES["else"]
_KNOWN_TYPES: Final = frozenset({0x63, 0x64, *range(0x68, 0x78)})
"""The first bytes of the types that later proposals define."""
MAX_LOCALS: Final = 50_000
MAX_NAME_BYTES: Final = 100_000


class Reader:
    """A cursor over `data[at:end]`, whose methods raise Invalid for malformed bytes.

    `fault` is the name of an injected bug.
    """

    __slots__ = ("at", "data", "end", "fault", "pads_table_index")

    def __init__(self, data: bytes, at: int = 0, end: int | None = None, fault: str = "") -> None:
        self.data = data
        self.at = at
        self.end = len(data) if end is None else end
        self.fault = fault
        self.pads_table_index = False

    def byte(self) -> int:
        """Read one byte."""
        at = self.at
        if at >= self.end:
            raise Invalid("unexpected end")
        self.at = at + 1
        return self.data[at]

    def take(self, size: int) -> bytes:
        """Read `size` bytes."""
        at = self.at
        if size > self.end - at:
            raise Invalid("unexpected end")
        self.at = at + size
        return self.data[at : at + size]

    def u32(self) -> int:
        """Read an unsigned 32-bit LEB128 number."""
        at = self.at
        if at < self.end:
            byte = self.data[at]
            if byte < 0x80:
                self.at = at + 1
                return byte
        return self._unsigned(32)

    def _size(self) -> int:
        """Read a limit or an offset, which version 3 of the specification encodes in 64 bits."""
        start = self.at
        try:
            return self.u32()
        except Invalid:
            self.at = start
            with contextlib.suppress(Invalid):
                if not self._unsigned(64) >> 32:
                    raise Unsupported("size that is padded to 64 bits") from None
            raise

    def _unsigned(self, bits: int) -> int:
        value = shift = 0
        while True:
            byte = self.byte()
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                break
            shift += 7
            if shift >= bits and self.fault != "leb-overlong":
                raise Invalid("integer representation too long")
        if value >> bits and self.fault != "leb-overlong":
            raise Invalid("integer too large")
        return value & ((1 << bits) - 1)

    def signed(self, bits: int) -> int:
        """Read a signed LEB128 number of `bits` bits."""
        value = shift = 0
        while True:
            byte = self.byte()
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                break
            if shift >= bits:
                raise Invalid("integer representation too long")
        if byte & 0x40:
            value -= 1 << shift
        if not -(1 << (bits - 1)) <= value < 1 << (bits - 1):
            raise Invalid("integer too large")
        return value

    def name(self) -> str:
        """Read a UTF-8 name."""
        size = self.u32()
        if size > MAX_NAME_BYTES:
            raise Unsupported("long name")
        try:
            return self.take(size).decode("utf-8")
        except UnicodeDecodeError:
            raise Invalid("malformed UTF-8 encoding") from None

    def value_type(self) -> str:
        """Read a value type."""
        byte = self.byte()
        letter = TYPE_OF_BYTE.get(byte)
        if letter is None:
            if byte in _KNOWN_TYPES:
                raise Unsupported("type of a proposal")
            raise Invalid("malformed value type")
        return letter

    def value_types(self) -> str:
        """Read a vector of value types."""
        count = self.u32()
        if count > self.end - self.at:
            raise Invalid("unexpected end")
        if count > 1000:
            raise Unsupported("many types")
        return "".join([self.value_type() for _ in range(count)])

    def reference_type(self) -> str:
        """Read a reference type."""
        letter = self.value_type()
        if letter not in REFERENCES:
            raise Invalid("malformed reference type")
        return letter

    def limits(self) -> Limits:
        """Read a minimum size and an optional maximum."""
        flag = self.byte()
        if flag > 1:
            if flag < 0x10:
                raise Unsupported("flags of limits")
            raise Invalid("malformed flags of limits")
        minimum = self._size()
        return Limits(minimum, self._size() if flag else None)

    def table(self) -> Table:
        """Read a table type."""
        if self.at < self.end and self.data[self.at] == 0x40:
            raise Unsupported("table with a first value")
        return Table(self.reference_type(), self.limits())

    def global_type(self) -> GlobalType:
        """Read the type of a global."""
        letter = self.value_type()
        flag = self.byte()
        if flag > 1:
            if flag < 4:
                raise Unsupported("shared global")
            raise Invalid("malformed mutability")
        return GlobalType(letter, bool(flag))

    def constant(self) -> Instruction:
        """Read a constant expression of one instruction and its `end`."""
        found = self.instruction()
        if found[0] == END:
            raise Invalid("type mismatch in a constant expression")
        if self.instruction()[0] != END:
            raise Unsupported("constant expression of several instructions")
        return found

    def code(self) -> tuple[Instruction, ...]:
        """Read instructions up to and including the body's final `end`."""
        found: list[Instruction] = []
        opened = [False]
        while opened:
            instruction = self.instruction()
            found.append(instruction)
            code = instruction[0]
            if code == END:
                opened.pop()
            elif 0x02 <= code <= 0x04:
                opened.append(code == _IF)
            elif code == _ELSE:
                if not opened[-1]:
                    raise Invalid("else without if")
                opened[-1] = False
        return tuple(found)

    def instruction(self) -> Instruction:
        """Read one instruction with its immediates."""
        code = self.byte()
        if code in (0xFC, 0xFD):
            number = self.u32()
            if number > 0xFF:
                if code == 0xFD and number < 0x140:
                    raise Unsupported("relaxed vector instruction")
                raise Invalid("unknown opcode")
            if code == 0xFC and 0x11 < number < 0x20:
                raise Unsupported("instruction of a proposal")
            code = code << 16 | number
        operation = OPERATIONS.get(code)
        if operation is None:
            if code in PROPOSED:
                raise Unsupported("instruction of a proposal")
            raise Invalid("unknown opcode")
        read = _IMMEDIATES[code]
        return (code, *read(self)) if read is not None else (code,)

    def _index(self) -> tuple[int]:
        return (self.u32(),)

    _label = _func = _local = _global = _table = _data = _elem = _index

    def _table_index(self) -> int:
        start = self.at
        index = self.u32()
        self.pads_table_index |= self.at > start + 1
        return index

    def _type_table(self) -> tuple[int, int]:
        return self.u32(), self._table_index()

    _elem_table = _type_table

    def _tables(self) -> tuple[int, int]:
        return self._table_index(), self._table_index()

    def _block(self) -> tuple[str | int]:
        if self.at < self.end and self.data[self.at] == 0x40:
            self.at += 1
            return ("",)
        if self.at < self.end and self.data[self.at] & 0xC0 == 0x40:
            return (self.value_type(),)
        index = self.signed(33)
        if index < 0:
            raise Invalid("malformed block type")
        return (index,)

    def _labels(self) -> tuple[tuple[int, ...], int]:
        count = self.u32()
        if count > self.end - self.at:
            raise Invalid("unexpected end")
        return tuple([self.u32() for _ in range(count)]), self.u32()

    def _types(self) -> tuple[str]:
        return (self.value_types(),)

    def _memory_zero(self) -> None:
        if self.byte():
            raise Unsupported("index of a memory")

    def _memory(self) -> tuple[()]:
        self._memory_zero()
        return ()

    def _memories(self) -> tuple[()]:
        self._memory_zero()
        self._memory_zero()
        return ()

    def _data_memory(self) -> tuple[int]:
        index = self.u32()
        self._memory_zero()
        return (index,)

    def _memarg(self) -> tuple[int, int]:
        align = self.u32()
        if align >= 0x40:
            if align < 0x80:
                raise Unsupported("index of a memory in an access")
            raise Invalid("malformed alignment")
        return align, self._size()

    def _memarg_lane(self) -> tuple[int, int, int]:
        align, offset = self._memarg()
        return align, offset, self.byte()

    def _lane(self) -> tuple[int]:
        return (self.byte(),)

    def _shuffle(self) -> tuple[bytes]:
        return (self.take(16),)

    def _heap(self) -> tuple[str]:
        return (self.reference_type(),)

    def _i32(self) -> tuple[int]:
        return (self.signed(32) & 0xFFFFFFFF,)

    def _i64(self) -> tuple[int]:
        return (self.signed(64) & 0xFFFFFFFFFFFFFFFF,)

    def _f32(self) -> tuple[int]:
        return (int.from_bytes(self.take(4), "little"),)

    def _f64(self) -> tuple[int]:
        return (int.from_bytes(self.take(8), "little"),)

    def _v128(self) -> tuple[int]:
        return (int.from_bytes(self.take(16), "little"),)


_IMMEDIATES: Final[dict[int, Callable[[Reader], tuple[Any, ...]] | None]] = {
    code: getattr(Reader, f"_{operation.immediate}") if operation.immediate else None
    for code, operation in OPERATIONS.items()
}
