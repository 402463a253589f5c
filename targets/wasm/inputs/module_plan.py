"""Common opcodes, features and module definitions for the generators of function bodies."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.wasm.inputs.module import Instruction, Signature, Table
from fuzzfarm.targets.wasm.inputs.opcodes import CODES, PLAIN, Operation

Code = list[Instruction]
CONST: Final = {
    letter: CODES[f"{name}.const"]
    for letter, name in (("i", "i32"), ("I", "i64"), ("f", "f32"), ("F", "f64"), ("V", "v128"))
}
GET, SET, TEE, GLOBAL_GET, GLOBAL_SET = 0x20, 0x21, 0x22, 0x23, 0x24
CALL, CALL_INDIRECT, DROP, SELECT, SELECT_TYPED = 0x10, 0x11, 0x1A, 0x1B, 0x1C
TAIL_CALL: Final = 0x12
HOST: Final = {
    ("env", "log"): Signature("iii", ""),
    ("env", "db_query"): Signature("ii", "i"),
    ("env", "env"): Signature("ii", "i"),
    ("env", "http_fetch"): Signature("IF", "I"),
    ("env", "turn"): Signature("iIfF", "FfIi"),
    ("env", "keep"): Signature("x", "x"),
}
"""The functions that generated modules import."""


def _by_result(operations: tuple[Operation, ...]) -> dict[str, tuple[Operation, ...]]:
    return {
        letter: tuple(operation for operation in operations if operation.results == letter)
        for letter in "iIfFV"
    }


_FIRST: Final = tuple(operation for operation in PLAIN if operation.code < 0xC0)
_SCALAR: Final = tuple(operation for operation in PLAIN if operation.code >> 16 != 0xFD)
_FIRST_BY: Final = _by_result(_FIRST)
_SCALAR_BY: Final = _by_result(_SCALAR)
_ALL_BY: Final = _by_result(PLAIN)


@dataclasses.dataclass(frozen=True, slots=True)
class InstructionSets:
    """The features beyond the MVP that a generated module may use. `mvp` allows none."""

    simd: bool = False
    tail_call: bool = False
    references: bool = False
    mvp: bool = True

    @property
    def plain(self) -> tuple[Operation, ...]:
        """The scalar instructions that only compute a value."""
        return _FIRST if self.mvp else _SCALAR

    def giving(self, letter: str) -> tuple[Operation, ...]:
        """Return the instructions that compute a value of this type."""
        return (_ALL_BY if self.simd else _FIRST_BY if self.mvp else _SCALAR_BY)[letter]


@dataclasses.dataclass(slots=True)
class Plan:
    """The definitions that the function bodies of a module may refer to."""

    features: InstructionSets
    types: list[Signature]
    functions: list[Signature]
    tables: list[Table]
    memory: bool
    globals: list[tuple[str, bool]]
    elements: list[str]
    data: int
    declared: list[int]
    imported: int = 0
    """The number of functions that are imported from the host."""
