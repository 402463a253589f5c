"""Generates valid modules that demand too much time, memory, table space or stack."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    MEMORY,
    TABLE,
    Body,
    Element,
    Export,
    Instruction,
    Limits,
    Module,
    Signature,
    Table,
)
from fuzzfarm.targets.wasm.inputs.module_plan import CONST, GET, SET, Code
from fuzzfarm.targets.wasm.inputs.opcodes import BR, BR_IF, CODES, END, LOOP

INT: Final = CONST["i"]
GROW: Final[Instruction] = (CODES["memory.grow"],)
PAGES: Final = (1, 2, 3, 16, 100, 1000, 40000, 65535, 65536, 0x7FFFFFFF, 0xFFFFFFFF)
ELEMENTS: Final = (1, 2, 10, 1000, 100000, 10_000_001, 0x7FFFFFFF, 0xFFFFFFFF)


def build(draw: Draw) -> bytes:
    """Generate a module whose functions each use one resource, below or far above its limit."""
    module = Module(types=[Signature(), Signature("", "i"), Signature("i", "i")])
    module.memories.append(Limits(draw.integer(0, 2), draw.choice((None, None, 3, 100, 65536))))
    letter = draw.choice("rx")
    module.tables.append(Table(letter, Limits(draw.integer(0, 4), draw.choice((None, None, 20)))))
    functions = Table("r", Limits(1))
    module.tables.append(functions)
    count = draw.integer(1, 4)
    for index in range(count):
        kind = draw.choice(_KINDS)
        signature, code = kind(draw, index)
        if kind is _grow_table:
            code.insert(0, (0xD0, letter))
        module.functions.append(signature)
        locals_ = ((2, "i"),)
        module.bodies.append(Body(locals_, (*code, (END,))))
        module.exports.append(Export(f"f{index}", FUNCTION, index))
    module.elements.append(Element("active", "r", ((0xD2, 0),), 1, (INT, 0), 2))
    module.exports += [Export("memory", MEMORY, 0), Export("t0", TABLE, 0)]
    plain = [index for index in range(count) if module.functions[index] == 0]
    if plain and draw.chance(0.2):
        module.start = draw.choice(plain)
    return encode(module)


def build_single(draw: Draw, *, may_be_slow: bool = True) -> bytes:
    """Generate a module with one such function, and without the proposals that it does not use."""
    kind = draw.choice([kind for kind in _KINDS if may_be_slow or kind not in _SLOW])
    signature, code = kind(draw, 0)
    module = Module(types=[Signature(), Signature("", "i"), Signature("i", "i")])
    del module.types[signature + 1 :]
    pages = draw.choice(PAGES[:8]) if draw.chance(0.1) else 1
    memory = Limits(pages)
    if kind in (_grow, _grow_much) and draw.chance(0.3):
        maximum = draw.integer(0, 3)
        memory = Limits(draw.integer(0, maximum), maximum)
    module.memories.append(memory)
    opcodes = {opcode for opcode, *_ in code}
    if opcodes & {CODES["table.grow"], CODES["table.size"], CODES["call_indirect"]}:
        module.tables.append(Table("r", Limits(1)))
        module.elements.append(Element("active", "r", ((0xD2, 0),), 0, (INT, 0)))
    if kind is _grow_table:
        code.insert(0, (0xD0, "r"))
    code = [(*item[:2], 0) if item[0] == CODES["call_indirect"] else item for item in code]
    module.functions.append(signature)
    module.bodies.append(Body(((2, "i"),), (*code, (END,))))
    if signature == 0 and draw.chance(0.25):
        module.start = 0
    else:
        module.exports.append(Export("f", FUNCTION, 0))
    return encode(module)


def _spin(draw: Draw, _index: int) -> tuple[int, Code]:
    work: Code = [(GET, 0), (INT, draw.integer(0, 9)), (CODES["i32.add"],), (SET, 0)]
    return 0, [(LOOP, ""), *work[: 4 * draw.integer(0, 1)], (BR, 0), (END,)]


def _count(draw: Draw, _index: int) -> tuple[int, Code]:
    rounds = draw.choice((10, 1000, 100_000, 0x7FFFFFFF))
    code: Code = [(INT, rounds), (SET, 1), (LOOP, ""), (GET, 1), (INT, 1), (CODES["i32.sub"],)]
    return 1, [*code, (0x22, 1), (BR_IF, 0), (END,), (GET, 1)]


def _recurse(draw: Draw, index: int) -> tuple[int, Code]:
    if draw.chance(0.3):
        return 0, [(INT, 0), (0x11, 0, 1)]
    if draw.chance(0.3):
        return 2, [(GET, 0), (INT, 1), (CODES["i32.add"],), (0x10, index)]
    return 0, [(0x10, index)]


def _tail(_draw: Draw, index: int) -> tuple[int, Code]:
    return 0, [(0x12, index)]


def _grow(draw: Draw, _index: int) -> tuple[int, Code]:
    return 1, [(INT, draw.choice(PAGES)), GROW]


def _grow_much(draw: Draw, _index: int) -> tuple[int, Code]:
    return 0, [(LOOP, ""), (INT, draw.choice(PAGES)), GROW, (INT, 0xFFFFFFFF), (CODES["i32.ne"],),
               (BR_IF, 0), (END,)]  # fmt: skip


def _grow_table(draw: Draw, _index: int) -> tuple[int, Code]:
    return 1, [(INT, draw.choice(ELEMENTS)), (CODES["table.grow"], 0)]


def _touch(draw: Draw, _index: int) -> tuple[int, Code]:
    at = draw.choice((0, 65532, 65536, 131072, 0x7FFFFFFF, 0xFFFFFFFF))
    offset = draw.choice((0, 1, 65535, 0xFFFFFFFF))
    if draw.chance(0.5):
        return 0, [(INT, at), (INT, 1), (CODES["i32.store"], 2, offset)]
    size = draw.choice((1, 65536, 0xFFFFFFFF))
    return 0, [(INT, at), (INT, 7), (INT, size), (CODES["memory.fill"],)]


def _sizes(_draw: Draw, _index: int) -> tuple[int, Code]:
    return 1, [(0x3F,), (CODES["table.size"], 0), (CODES["i32.add"],)]


_KINDS: Final = (_spin, _count, _recurse, _tail, _grow, _grow, _grow_much, _grow_table, _touch,
                 _sizes)  # fmt: skip
_SLOW: Final = (_spin, _count, _recurse, _tail, _grow_much, _grow_table)
