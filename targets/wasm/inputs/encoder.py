"""Encodes a `Module` as bytes, optionally with padded LEB128 numbers."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from fuzzfarm.targets.wasm.inputs import leb128
from fuzzfarm.targets.wasm.inputs.module import (
    BYTE_OF_TYPE,
    FUNCTION,
    GLOBAL,
    HEADER,
    MEMORY,
    TABLE,
    Body,
    Data,
    Element,
    Global,
    Import,
    Instruction,
    Limits,
    Module,
    Signature,
    Table,
)
from fuzzfarm.targets.wasm.inputs.opcodes import OPERATIONS

END: Final = b"\x0b"
Pad = Callable[[], int]
"""A function that is called for every number and returns how many padding bytes to add."""


def encode(module: Module, pad: Pad | None = None) -> bytes:
    """Encode a module, so that `decode` returns the same module.

    The module need not be valid. Raise KeyError or ValueError if it cannot be encoded at all.
    """
    return HEADER + b"".join(section(id_, content, pad) for id_, content in contents(module, pad))


def section(id_: int, content: bytes, pad: Pad | None = None) -> bytes:
    """Encode one section with its ID and size."""
    return bytes([id_]) + ModuleWriter(pad).u32(len(content)) + content


def contents(module: Module, pad: Pad | None = None) -> list[tuple[int, bytes]]:
    """Return the ID and content of each non-empty section in order, with custom sections last."""
    write = ModuleWriter(pad)
    found = [
        (1, write.vector(module.types, write.signature)),
        (2, write.vector(module.imports, write.imported)),
        (3, write.vector(module.functions, write.u32)),
        (4, write.vector(module.tables, write.table)),
        (5, write.vector(module.memories, write.limits)),
        (6, write.vector(module.globals, write.global_)),
        (7, write.vector(
            module.exports,
            lambda item: write.name(item.name) + bytes([item.kind]) + write.u32(item.index),
        )),
        (8, b"" if module.start is None else write.u32(module.start)),
        (9, write.vector(module.elements, write.element)),
        (12, b"" if module.data_count is None else write.u32(module.data_count)),
        (10, write.vector(module.bodies, write.body)),
        (11, write.vector(module.data, write.data)),
    ]  # fmt: skip
    customs = [(0, write.name(name) + content) for name, content in module.customs]
    return [(id_, content) for id_, content in found if content] + customs


class ModuleWriter:
    """An encoder for the parts of a module."""

    __slots__ = ("pad",)

    def __init__(self, pad: Pad | None = None) -> None:
        self.pad = pad

    def u32(self, value: int) -> bytes:
        """Encode an unsigned number, with padding if `pad` requests it."""
        if self.pad is None:
            if value < 0x80:
                return bytes((value,))
            return leb128.unsigned(value)
        plain = leb128.unsigned(value)
        extra = self.pad()
        return leb128.unsigned(value, min(5, len(plain) + extra)) if extra else plain

    def signed(self, value: int, bits: int) -> bytes:
        """Encode a signed number, with padding if `pad` requests it."""
        plain = leb128.signed(value)
        extra = self.pad() if self.pad is not None else 0
        return leb128.signed(value, min(-(-bits // 7), len(plain) + extra)) if extra else plain

    def name(self, text: str) -> bytes:
        """Encode a name. Lone surrogates become invalid UTF-8 bytes."""
        data = text.encode("utf-8", "surrogateescape")
        return self.u32(len(data)) + data

    def vector(self, items: Sequence[Any], write: Callable[[Any], bytes]) -> bytes:
        """Encode a vector. An empty vector gives no bytes, so that its section is omitted."""
        return self.u32(len(items)) + b"".join(map(write, items)) if items else b""

    def letters(self, letters: str) -> bytes:
        """Encode a vector of value types."""
        return self.u32(len(letters)) + bytes(BYTE_OF_TYPE[letter] for letter in letters)

    def signature(self, found: Signature) -> bytes:
        """Encode a function type."""
        return b"\x60" + self.letters(found.params) + self.letters(found.results)

    def limits(self, found: Limits) -> bytes:
        """Encode the limits of a table or memory."""
        if found.maximum is None:
            return b"\0" + self.u32(found.minimum)
        return b"\1" + self.u32(found.minimum) + self.u32(found.maximum)

    def table(self, found: Table) -> bytes:
        """Encode a table type."""
        return bytes([BYTE_OF_TYPE[found.type]]) + self.limits(found.limits)

    def global_type(self, letter: str, *, mutable: bool) -> bytes:
        """Encode the type of a global."""
        return bytes([BYTE_OF_TYPE[letter], mutable])

    def global_(self, found: Global) -> bytes:
        """Encode a global with its initializer."""
        kind = self.global_type(found.type.type, mutable=found.type.mutable)
        return kind + self.instruction(found.init) + END

    def imported(self, found: Import) -> bytes:
        """Encode an import."""
        head = self.name(found.module) + self.name(found.name) + bytes([found.kind])
        if found.kind == FUNCTION:
            return head + self.u32(found.description)
        if found.kind == TABLE:
            return head + self.table(found.description)
        if found.kind == MEMORY:
            return head + self.limits(found.description)
        assert found.kind == GLOBAL
        what = found.description
        return head + self.global_type(what.type, mutable=what.mutable)

    def element(self, found: Element) -> bytes:
        """Encode an element segment in the form that its flag selects."""
        flag = found.flag
        out = self.u32(flag)
        if not flag & 1:
            if flag & 2:
                out += self.u32(found.table)
            assert found.offset is not None
            out += self.instruction(found.offset) + END
        if flag & 3:
            out += bytes([BYTE_OF_TYPE[found.type] if flag & 4 else 0])
        out += self.u32(len(found.items))
        for item in found.items:
            out += self.instruction(item) + END if flag & 4 else self.u32(item[1])
        return out

    def data(self, found: Data) -> bytes:
        """Encode a data segment."""
        out = self.u32(found.flag) + (self.u32(0) if found.flag == 2 else b"")
        if found.offset is not None:
            out += self.instruction(found.offset) + END
        return out + self.u32(len(found.content)) + found.content

    def body(self, found: Body) -> bytes:
        """Encode a function body with its size."""
        runs = b"".join(
            self.u32(count) + bytes([BYTE_OF_TYPE[letter]]) for count, letter in found.locals
        )
        inner = self.u32(len(found.locals)) + runs + self.code(found.code)
        return self.u32(len(inner)) + inner

    def code(self, code: Iterable[Instruction]) -> bytes:
        """Encode a sequence of instructions."""
        return b"".join([self.instruction(instruction) for instruction in code])

    def instruction(self, instruction: Instruction) -> bytes:
        """Encode one instruction with its immediates."""
        code = instruction[0]
        head = bytes([code]) if code < 0x100 else bytes([code >> 16]) + self.u32(code & 0xFFFF)
        kind = OPERATIONS[code].immediate
        if not kind:
            return head
        fixed = _FIXED.get(kind)
        if fixed is not None:
            return head + fixed
        found = instruction[1]
        if kind in _INDICES:
            return head + b"".join([self.u32(index) for index in instruction[1:]])
        if kind in _SIZES:
            bits = _SIZES[kind]
            if kind[0] == "i":
                return head + self.signed(_as_signed(found, bits), bits)
            # The bits wrap around, because a mutation may have added to the largest pattern.
            return head + (int(found) % (1 << bits)).to_bytes(bits // 8, "little")
        return head + self._immediate(kind, instruction)

    def _immediate(self, kind: str, instruction: Instruction) -> bytes:
        found = instruction[1]
        if kind == "block":
            if isinstance(found, int):
                return self.signed(found, 33)
            return bytes([BYTE_OF_TYPE[found]]) if found else b"\x40"
        if kind == "labels":
            labels = b"".join([self.u32(depth) for depth in found])
            return self.u32(len(found)) + labels + self.u32(instruction[2])
        if kind == "types":
            return self.letters(found)
        if kind == "memarg_lane":
            return self.u32(found) + self.u32(instruction[2]) + bytes([instruction[3]])
        if kind == "data_memory":
            return self.u32(found) + b"\0"
        if kind == "lane":
            return bytes([found])
        if kind == "heap":
            return bytes([BYTE_OF_TYPE[found]])
        assert kind == "shuffle"
        return bytes(found)


_FIXED: Final = {"memory": b"\0", "memories": b"\0\0"}
_INDICES: Final = frozenset(
    ("label", "func", "local", "global", "table", "data", "elem", "type_table", "elem_table",
     "tables", "memarg")
)  # fmt: skip
_SIZES: Final = {"i32": 32, "i64": 64, "f32": 32, "f64": 64, "v128": 128}


def _as_signed(value: int, bits: int) -> int:
    """Interpret `value` as a signed two's complement number."""
    return value - (1 << bits) if value >> (bits - 1) else value
