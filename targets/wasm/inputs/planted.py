"""Generates valid modules with known values, for the features `exposes` and `distinguishes`."""

from __future__ import annotations

import functools
import itertools
import struct
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.wasm.inputs.assembly import (
    DROP,
    END,
    GLOBAL,
    IMPORT,
    MEMORY,
    OFFSET,
    TABLE,
    VOID,
    ZERO,
    Section,
    importing,
    module,
    program,
    sized,
    vector,
    with_data,
    with_element,
)
from fuzzfarm.targets.wasm.inputs.leb128 import signed, unsigned
from fuzzfarm.targets.wasm.inputs.module import BYTE_OF_TYPE, TYPE_NAMES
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
_UNSIGNED: Final = (107, 128, 0x1ABCD, 0x7654321, 0xFEDCBA98)
_PAGES: Final = (11, 127, 128, 0xFFFF)
_INDICES: Final = (3, 6, 129)
_COUNTS: Final = (19, 29, 131)
_OFFSETS: Final = (53, 64, 0x7654321)
_I32: Final = (63, -64, 64, -65, 0x1ABCD, -0x1ABCD, 0x7654321, -0x7654321, 2**31 - 1, -(2**31))
_I64: Final = (
    *(sign * (0x5A3C96E1D2B4F087 >> shift) for shift in range(58, 0, -7) for sign in (1, -1)),
    2**63 - 1,
    -(2**63),
)
_NAMES: Final = (b"Quartz", "größe_€𝄞".encode(), b"Long" * 33)
_CONTENTS: Final = (b"Quartz", b"\0\xff\x80\x0b\0", bytes(range(130)))
Value = int | float | bytes | str
"""A number, the bytes of a name or a segment, or a term of the specification."""


class Planted(NamedTuple):
    """A valid module, and what a result that exposes one kind of field shows of it."""

    word: str
    data: bytes
    values: tuple[Value, ...] = ()
    """The values to show. Without any, the result only has to differ from those of the others."""
    others: tuple[bytes, ...] = ()
    """The modules that differ from this one only in that field."""


@functools.cache
def planted() -> Mapping[bytes, list[Planted]]:
    """Return the cases by their modules."""
    found: dict[bytes, list[Planted]] = {}
    groups = (
        _names(),
        _limits(),
        _constants(),
        _segments(),
        _indices(),
        _immediates(),
        _counts(),
        _terms(),
        _types(),
        _flags(),
    )
    for case in itertools.chain(*groups):
        found.setdefault(case.data, []).append(case)
    return found


def _numbers(word: str, values: Iterable[int], build: Callable[[int], bytes]) -> Iterator[Planted]:
    # The neighbor has the same length, so no size or position in the result changes with it.
    return (Planted(word, build(value), (value,), (build(value ^ 1),)) for value in values)


def _variants(word: str, modules: Iterable[bytes]) -> Iterator[Planted]:
    family = tuple(modules)
    for data in family:
        yield Planted(word, data, others=tuple(other for other in family if other != data))


def _names() -> Iterator[Planted]:
    for name in _NAMES:
        field = sized(name)
        named = vector([b"\0" + field])
        for word, data in (
            ("import-names", module(types=[VOID], imports=[field + b"\1f\0\0"])),
            ("import-names", module(types=[VOID], imports=[b"\3env" + field + b"\0\0"])),
            ("export-names", program(exports=[field + b"\0\0"])),
            ("custom-names", module(custom=field + b"abc")),
            ("function-names", program(custom=b"\4name\1" + sized(named))),
            ("local-names", program(b"", b"\1\1\x7f", custom=b"\4name\2" + sized(b"\1\0" + named))),
        ):
            yield Planted(word, data, (name,))
    for content in _CONTENTS:
        yield Planted("custom-bytes", module(custom=b"\1a" + content), (content,))
        yield Planted("data-bytes", with_data(b"\0" + OFFSET + sized(content)), (content,))


def _limits() -> Iterator[Planted]:
    def both(
        word: str, maximums: Iterable[int], build: Callable[[bytes], bytes]
    ) -> Iterator[Planted]:
        yield from _numbers(word, (13, 131), lambda size: build(b"\0" + unsigned(size)))
        yield from _numbers(word, (13,), lambda size: build(bytes([1, size, 15])))
        yield from _numbers(word, maximums, lambda size: build(b"\1\1" + unsigned(size)))

    yield from both("memory-limits", _PAGES, lambda limits: module(memories=[limits]))
    yield from both("table-limits", _UNSIGNED, lambda limits: module(tables=[b"\x70" + limits]))
    yield from both("import-limits", (131,), lambda limits: importing(b"\2" + limits))
    yield from both("import-limits", (131,), lambda limits: importing(b"\1\x70" + limits))


def _constants() -> Iterator[Planted]:
    def place(word: str, build: Callable[[bytes, bytes], bytes]) -> Iterator[Planted]:
        integers = f"{word}-integers"
        yield from _numbers(integers, _I32, lambda value: build(b"\x7f", b"\x41" + signed(value)))
        yield from _numbers(integers, _I64, lambda value: build(b"\x7e", b"\x42" + signed(value)))
        for value in (1234.5, -0.15625):
            for type_, opcode, layout in ((b"\x7d", b"\x43", "<f"), (b"\x7c", b"\x44", "<d")):
                data = build(type_, opcode + struct.pack(layout, value))
                yield Planted(f"{word}-floats", data, (value,))

    yield from place("global", lambda type_, code: module(globals=[type_ + b"\0" + code + END]))
    yield from place("code", lambda _type, code: program(code + DROP))


# The bits of an element segment's form. In an inactive segment, the second means "declarative".
_INACTIVE: Final = 1
_TABLE_INDEX: Final = 2
_EXPRESSIONS: Final = 4


def _element(form: int, offset: int = 0, function: int = 0) -> bytes:
    segment = bytes([form])
    if not form & _INACTIVE:
        if form & _TABLE_INDEX:
            segment += b"\0"
        segment += b"\x41" + signed(offset) + END
    if form & (_INACTIVE | _TABLE_INDEX):
        segment += b"\x70" if form & _EXPRESSIONS else b"\0"
    item = unsigned(function)
    if form & _EXPRESSIONS:
        item = b"\xd2" + item + END
    return with_element(segment + vector([item]), _entries_for(function))


def _data(start: bytes, offset: int) -> bytes:
    return with_data(start + b"\x41" + signed(offset) + END + b"\1a")


def _segments() -> Iterator[Planted]:
    yield from _numbers("data-offsets", _OFFSETS, functools.partial(_data, b"\0"))
    yield from _numbers("bulk-data", _OFFSETS, functools.partial(_data, b"\2\0"))
    yield from _numbers("elements", _OFFSETS, functools.partial(_element, 0))
    yield from _numbers("elements", _INDICES, functools.partial(_element, 0, 0))
    for form in range(1, 8):
        word = "element-expressions" if form & _EXPRESSIONS else "bulk-elements"
        yield from _numbers(word, (5,), functools.partial(_element, form, 0))
        if not form & _INACTIVE:
            yield from _numbers("bulk-elements", (53,), functools.partial(_element, form))
    for form in range(8):
        mode = ("active", "passive", "active", "decl")[form & (_INACTIVE | _TABLE_INDEX)]
        yield Planted("mode-names", _element(form), (mode,))
    for start, mode in (
        (b"\0" + OFFSET, "active"),
        (b"\1", "passive"),
        (b"\2\0" + OFFSET, "active"),
    ):
        yield Planted("mode-names", with_data(start + b"\1a"), (mode,))
        yield from _variants("data", (with_data(start + rest) for rest in (b"\0", b"\1a")))
    for forms in ((0, 1, 3), (4, 5, 7)):
        yield from _variants("element-modes", map(_element, forms))


def _entries_for(index: int) -> int:
    """Return a number of entries with which an index and its neighbor are both valid."""
    return (index | 1) + 1


def _indexed(index: int) -> Iterator[tuple[str, bytes]]:
    field = unsigned(index)
    count = _entries_for(index)
    types = [VOID] * count
    tables = [TABLE] * count
    functions = functools.partial(program, b"", b"\0", count)
    yield "function-types", program(types=types, functions=[field])
    yield "import-types", module(types=types, imports=[IMPORT + b"\0" + field])
    yield "export-indices", functions(exports=[b"\1f\0" + field])
    yield "start", functions(start=field)
    yield "code-indices", program(b"\x10" + field, b"\0", count)
    yield "code-indices", program(b"\x20" + field + DROP, b"\1" + unsigned(count) + b"\x7f")
    imports = [IMPORT + b"\3\x7f\0"] * count
    yield "global-indices", module(imports=imports, globals=[b"\x7f\0\x23" + field + END])
    if index > _INDICES[0]:  # the fields above cover the lengths of an index
        return
    yield "export-indices", module(globals=[GLOBAL] * count, exports=[b"\1g\3" + field])
    yield "code-indices", program(b"\x23" + field + DROP, globals=[GLOBAL] * count)
    yield "code-indices", program(ZERO + b"\x11" + field + b"\0", types=types, tables=[TABLE])
    for branch in (b"\x0c%b", b"\x0d%b", b"\x0e\1%b\0", b"\x0e\1\0%b"):
        yield "labels", program(b"\2\x40" * count + ZERO + branch % field + END * count)
    yield "bulk-elements", module(tables=tables, elements=[b"\2" + field + OFFSET + b"\0\0"])
    for code in (b"\x0c%b\0", b"\x0c\0%b", b"\x0e%b\0", b"\x0e\0%b", b"\x0d%b", b"\x10%b"):
        body = ZERO * 3 + b"\xfc" + code % field + RETURN
        yield "bulk-indices", program(body, tables=tables, elements=[b"\1\0\0"] * count)
    for code in (b"\x08%b\0", b"\x09%b"):
        body = ZERO * 3 + b"\xfc" + code % field + RETURN
        data = [b"\1\0"] * count
        yield (
            "bulk-indices",
            program(body, memories=[MEMORY], data_count=unsigned(count), data=data),
        )


def _indices() -> Iterator[Planted]:
    for index in _INDICES:
        for (word, data), (_, other) in zip(_indexed(index), _indexed(index ^ 1), strict=True):
            yield Planted(word, data, (index,), (other,))


def _immediates() -> Iterator[Planted]:
    def running(code: bytes, value: int) -> bytes:
        return program(code % unsigned(value) + RETURN, memories=[MEMORY])

    lanes = b"\xfd\x0c" + bytes(16)
    for word, values, code in (
        ("memory-offsets", _UNSIGNED, ZERO + b"\x28\2%b"),
        ("memory-offsets", (107,), ZERO * 2 + b"\x36\2%b"),
        ("lanes", (11, 14), lanes + b"\xfd\x15%b"),
        ("lanes", (11,), ZERO + lanes + b"\xfd\x54\0\0%b"),
    ):
        yield from _numbers(word, values, functools.partial(running, code))
    for word, code in (
        ("alignments", ZERO + b"\x28%b\0"),
        ("vectors", lanes[:-1] + b"%b"),
        ("vectors", lanes * 2 + b"\xfd\x0d" + bytes(15) + b"%b"),
    ):
        yield from _variants(word, (running(code, value) for value in range(3)))
    codes = (ZERO * 2 + bytes([opcode]) + DROP for opcode in (0x46, 0x6A, 0x6B))
    yield from _variants("code", map(program, codes))
    for block in (b"\2\x40", b"\3\x40", ZERO + b"\4\x40", ZERO + b"\4\x40\5"):
        yield from _variants("code", (program(block + END + last) for last in (b"\0", b"\1")))


def _counts() -> Iterator[Planted]:
    for count in _COUNTS:
        names = [sized(b"f%dx" % number) for number in range(count)]
        for word, data in (
            ("type-counts", module(types=[VOID] * count)),
            (
                "import-counts",
                module(types=[VOID], imports=[b"\3env%b\0\0" % name for name in names]),
            ),
            ("function-counts", program(b"", b"\0", count)),
            ("export-counts", program(exports=[name + b"\0\0" for name in names])),
            ("local-counts", program(b"", b"\1" + unsigned(count) + b"\x7e")),
        ):
            yield Planted(word, data, (count,))
    count = _COUNTS[0]
    for data in (
        module(globals=[GLOBAL] * count),
        module(tables=[TABLE], elements=[b"\0" + OFFSET + b"\0"] * count),
        module(memories=[MEMORY], data=[b"\0" + OFFSET + b"\0"] * count),
    ):
        yield Planted("other-counts", data, (count,))


def _terms() -> Iterator[Planted]:
    for word, data, names in opcode_programs():
        yield Planted(word, data, names)
    for letter, name in TYPE_NAMES.items():
        yield Planted("type-names", module(types=[b"\x60\1%c\0" % BYTE_OF_TYPE[letter]]), (name,))
    for letter, name in TYPE_NAMES.items():
        code = BYTE_OF_TYPE[letter]
        # The initializer reads an import, because a constant's opcode would name the type too.
        imported = [IMPORT + b"\3%c\0" % code]
        data = module(imports=imported, globals=[b"%c\0\x23\0" % code + END])
        yield Planted("global-type-names", data, (name,), (module(imports=imported),))
    imports = [importing(kind) for kind in (b"\0\0", b"\1" + TABLE, b"\2" + MEMORY, b"\3\x7f\0")]
    exports = [
        program(tables=[TABLE], memories=[MEMORY], globals=[GLOBAL], exports=[b"\1f%c\0" % kind])
        for kind in range(4)
    ]
    for word, family in (("import-kinds", imports), ("export-kinds", exports)):
        yield from _variants(word, family)
        for at, name in enumerate(("func", "table", "mem", "global")):
            yield Planted("kind-names", family[at], (name,), (family[at - 1],))


def _types() -> Iterator[Planted]:
    codes = BYTE_OF_TYPE.values()
    for form in (b"\x60\1%c\0", b"\x60\0\1%c"):
        yield from _variants("signatures", (module(types=[form % code]) for code in codes))
    forms = (b"\2\x7f\x7e\0", b"\2\x7e\x7f\0", b"\1\x7f\1\x7e", b"\0\2\x7f\x7e")
    yield from _variants("signatures", (module(types=[b"\x60" + form]) for form in forms))
    yield from _variants("local-types", (program(b"", b"\2\1\x7f\2%c" % code) for code in codes))
    yield from _variants("global-types", (importing(b"\3%c\0" % code) for code in codes))
    blocks = (b"\2%c\0\x0b\0" % code for code in (0x40, 0x7F, 0x7E, 0x7D, 0x7C))
    yield from _variants("block-types", map(program, blocks))
    nulls = (b"\xd0\x70", b"\xd0\x6f")
    yield from _variants("references", (program(null + DROP) for null in nulls))
    entries = (b"\x70\0" + code + END for code in (nulls[0], b"\xd2\0", b"\xd2\1"))
    yield from _variants(
        "references", (program(b"", b"\0", 2, globals=[entry]) for entry in entries)
    )
    tables = (TABLE, b"\x6f\0\1")
    yield from _variants("table-types", (module(tables=[table]) for table in tables))
    yield from _variants("table-types", (importing(b"\1" + table) for table in tables))


def _flags() -> Iterator[Planted]:
    kinds = (b"\x7f\0", b"\x7f\1")
    yield from _variants("mutability", (module(globals=[kind + OFFSET]) for kind in kinds))
    yield from _variants("mutability", (importing(b"\3" + kind) for kind in kinds))
    limits = (b"\0\0", b"\1\0\0", b"\1\0\1", b"\1\1\1")
    yield from _variants("limits", (module(memories=[entry]) for entry in limits))
    entries = (b"\x7f\0\x41%c\x0b" % value for value in (0, 1, 0x0B, 0x7F))
    yield from _variants("initializers", (module(globals=[entry]) for entry in entries))


def opcode_programs() -> Iterator[tuple[str, bytes, tuple[str, ...]]]:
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
