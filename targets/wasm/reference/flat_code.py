"""The output of type checking: flat code in which each branch carries its resolved label."""

from __future__ import annotations

import dataclasses
from typing import Any

from fuzzfarm.targets.wasm.inputs.module import GlobalType, Signature, Table

UNREACHABLE, BLOCK, LOOP, IF, ELSE, END = 0x00, 0x02, 0x03, 0x04, 0x05, 0x0B
BR, BR_IF, BR_TABLE, RETURN, JUMP = 0x0C, 0x0D, 0x0E, 0x0F, 0xFF
"""JUMP is an internal opcode that skips from the end of an `if` arm over the `else` arm."""

Label = list[int]
"""A branch target: [position in the code, number of values carried, stack height]."""


@dataclasses.dataclass(slots=True)
class Context:
    """The definitions that the instructions of a body may refer to."""

    types: list[Signature]
    functions: list[Signature]
    tables: list[Table]
    memories: int
    globals: list[GlobalType]
    elements: list[str]
    data_count: int | None
    declared: frozenset[int] = frozenset()


@dataclasses.dataclass(frozen=True, slots=True)
class Flat:
    """A body without blocks or loops, in which branches carry a `Label`."""

    signature: Signature
    locals: str
    code: tuple[tuple[Any, ...], ...]
    mixes_labels: bool = False
    """Whether the labels of a `br_table` differ in their types, which version 1 forbids."""
