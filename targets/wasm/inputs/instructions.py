"""Generates small valid modules that together use every opcode."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.wasm.inputs.assembly import END, GLOBAL, MEMORY, TABLE, Section, program
from fuzzfarm.targets.wasm.inputs.leb128 import unsigned
from fuzzfarm.targets.wasm.inputs.opcodes import OPERATIONS, SIMD, Operation
from fuzzfarm.targets.wasm.reference.validator import proposal_of

RETURN: Final = b"\x0f"
"""An instruction that discards the operands, and after which any operands may be assumed."""
_IMMEDIATES: Final = {
    "": b"", "block": b"\x40" + END, "labels": b"\1\0\0", "types": b"\1\x7f", "heap": b"\x70",
    "f32": bytes(4), "f64": bytes(8), "v128": bytes(16), "shuffle": bytes(16),
    "memarg": b"\0\x27", "memarg_lane": b"\0\x27\1",
    **dict.fromkeys(("type_table", "elem_table", "tables", "memories", "data_memory"), bytes(2)),
}  # fmt: skip
"""The immediates other than one zero. The offset is no opcode, so a loader cannot overlook it."""


def programs() -> Iterator[tuple[str, bytes, tuple[str, ...]]]:
    """Yield a word of `exposes`, a module, and the names of the related instructions in it."""
    groups: dict[tuple[str, str, str], list[Operation]] = {}
    for code, operation in OPERATIONS.items():
        if operation.name not in ("else", "end"):
            family = operation.name.partition(".")[0]
            groups.setdefault((proposal_of(code), family, operation.immediate), []).append(
                operation
            )
    for (proposal, _, _), group in groups.items():
        word = "later-opcodes" if proposal else "opcodes"
        if group[0].code >= SIMD:
            word = "simd-opcodes"
        body = b"".join(RETURN + _encoded(operation) for operation in group) + RETURN
        names = tuple(operation.name.removesuffix("_typed") for operation in group)
        yield word, program(body, b"\1\1\x7f", **_needed_by(group[0])), names


def _encoded(operation: Operation) -> bytes:
    prefix, number = divmod(operation.code, 1 << 16)
    immediates = _IMMEDIATES.get(operation.immediate, b"\0")
    if prefix:
        return bytes([prefix]) + unsigned(number) + immediates
    return bytes([number]) + immediates


def _needed_by(operation: Operation) -> dict[str, Section]:
    needs: dict[str, dict[str, Section]] = {
        "mem": {"memories": [MEMORY]},
        "table": {"tables": [TABLE]},
        "global": {"globals": [GLOBAL]},
        "func": {"exports": [b"\1f\0\0"]},
        "elem": {"elements": [b"\1\0\0"]},
        "data": {"data_count": b"\1", "data": [b"\1\0"]},
    }
    found: dict[str, Section] = {}
    for kind, sections in needs.items():
        if kind in operation.immediate:
            found |= sections
    return found
