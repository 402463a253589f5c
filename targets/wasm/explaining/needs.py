"""Names the unusual things in a shrunken module, by which findings are grouped."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.explaining.layout import NAMES, sections_of
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import KINDS, Module
from fuzzfarm.targets.wasm.inputs.opcodes import OPERATIONS
from fuzzfarm.targets.wasm.inputs.planted import Value
from fuzzfarm.targets.wasm.reference.decoder import sections
from fuzzfarm.targets.wasm.reference.validator import Checked

_SUPPORTING: Final = ("end", "drop", "unreachable", "local.get", "i64x2.extract_lane")
"""The instructions that only supply operands or take results, like the constants."""
_SUPPORTED_BY: Final = {
    "code": ("type", "function"),
    "import": ("type",),
    "export": ("type", "function", "code"),
    "start": ("type", "function", "code"),
    "element": ("type", "function", "code", "table"),
    "data": ("memory",),
}
"""The sections that a module has only because another one refers to them."""
_MOST_UNSIGNED_IN_BYTE: Final = 2**7 - 1
_MOST_SIGNED_IN_BYTE: Final = 2**6 - 1
"""The largest numbers that LEB128 encodes in one byte."""


def of(data: bytes) -> tuple[str, ...]:
    """Return the flaw of an invalid module, or the unusual parts of a valid one."""
    found = verdict(data)
    if not isinstance(found, Checked):
        return (f"an invalid module ({found})" if found else "a later proposal",)
    if found.features:
        return tuple(f"the proposal {name}" for name in sorted(found.features))
    return instructions(found.module) or tuple(_parts(data, found.module))


def instructions(module: Module) -> tuple[str, ...]:
    """Return the instructions that do more than support others."""
    names = {OPERATIONS[opcode].name for body in module.bodies for opcode, *_ in body.code}
    unusual = (name for name in names if name not in _SUPPORTING and not name.endswith(".const"))
    return tuple(f"the instruction {name}" for name in sorted(unusual))


def _parts(data: bytes, module: Module) -> Iterator[str]:
    if any(
        content == b"\0" and NAMES[id_] not in ("custom", "start")
        for id_, content in sections(data)
    ):
        yield "an empty section"
        return
    if len(encode(module)) < len(data):
        yield "a padded number"
        return
    names = {NAMES[section.id] for section in sections_of(data)}
    names -= {support for name in names for support in _SUPPORTED_BY.get(name, ())}
    yield from (f"an imported {KINDS[item.kind]}" for item in module.imports)
    yield from (f"the {name} section" for name in sorted(names - {"import"}))


def of_value(value: Value) -> str:
    """Return what distinguishes a value from the plain ones of its kind, or ""."""
    if isinstance(value, bytes):
        if len(value) > _MOST_UNSIGNED_IN_BYTE:
            return "a long name or segment"
        if not value.isascii():
            return "bytes beyond ASCII"
    elif isinstance(value, int):
        if value < 0:
            return "a negative number"
        if value > _MOST_SIGNED_IN_BYTE:
            return "a number of several bytes"
    return ""
