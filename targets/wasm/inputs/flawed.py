"""Generates modules with exactly one flaw, for each word of the feature `rejects`."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterator, Mapping

from fuzzfarm.targets.wasm.inputs.assembly import (
    BODY,
    DROP,
    END,
    GLOBAL,
    MEMORY,
    OFFSET,
    VOID,
    WITH_SECTION,
    ZERO,
    importing,
    joined,
    module,
    program,
    sized,
    with_data,
    with_element,
)
from fuzzfarm.targets.wasm.inputs.leb128 import signed, unsigned
from fuzzfarm.targets.wasm.inputs.module import HEADER, MAX_PAGES
from fuzzfarm.targets.wasm.reference.decoder import sections

_Flaws = Iterator[tuple[str, bytes]]


@functools.cache
def flaws() -> Mapping[bytes, str]:
    """Return the word for the flaw of each module."""
    groups = (_framing(), _numbers(), _codes(), _references(), _meanings())
    return {data: word for word, data in itertools.chain(*groups)}


def _framing() -> _Flaws:
    for id_ in (14, 15, 0x7F, 0x80, 0xFF):
        yield "section-id", joined([(id_, b"\0")])
    for first, second in itertools.pairwise(WITH_SECTION):
        yield "section-order", joined([(second, b"\0"), (first, b"\0")])
    yield "section-order", joined([(5, b"\0"), (0, b"\1a"), (1, b"\0")])
    for rest in (b"\1", b"\1\x80", b"\1\2\0", b"\0\3\1a", b"\1\x7f\1" + VOID):
        yield "cut-module", HEADER + rest
    for id_, data in WITH_SECTION.items():
        parts = dict(sections(data))
        yield "repeated-section", joined([(id_, b"\0")] * 2)
        yield "cut-section", joined((parts | {id_: parts[id_][:-1]}).items())
        yield "missing-entry", joined((parts | {id_: b"\2" + parts[id_][1:]}).items())
        yield "extra-bytes", joined((parts | {id_: parts[id_] + b"\0"}).items())
    for content in (b"\2a", b"\1", b"\1\xff"):
        yield "custom-name", module(custom=content)
    for body in (b"\0", b"\0\1", b"\0\2\x40" + END):
        yield "missing-end", program(bodies=[sized(body)])
    for rest in (b"", b"\1", ZERO):
        yield "early-end", program(END + rest)
    yield "missing-body", module(types=[VOID], functions=[b"\0"])
    for count in (1, 2, 3):
        yield "missing-body", program(functions=[b"\0"] * (count + 1), bodies=[BODY] * count)
        yield "extra-body", program(functions=[b"\0"] * (count - 1), bodies=[BODY] * count)
    for count in (0, 2, 128):
        yield "data-count", module(data_count=unsigned(count), data=[b"\1\0"])


def _numbers() -> _Flaws:
    # Many loaders allow some slack, or read every number with 64 bits.
    for word, extra in (("long-integer", 1), ("endless-integer", 15)):
        yield word, joined([(1, b"\0")], 5 + extra)
        yield word, module(types=unsigned(0, 5 + extra))
        yield word, program(exports=[b"\1f\0" + unsigned(0, 5 + extra)])
    for word, extra in (("long-constant", 1), ("endless-constant", 15)):
        for value in (0, -1):
            yield word, module(globals=[b"\x7f\0\x41" + signed(value, 5 + extra) + END])
            yield word, module(globals=[b"\x7e\0\x42" + signed(value, 10 + extra) + END])
    for bit in (32, 33, 34):
        yield "large-integer", program(exports=[b"\1f\0" + unsigned(1 << bit)])
    for start, bound in ((b"\x7f\0\x41", 1 << 31), (b"\x7e\0\x42", 1 << 63)):
        for value in (bound, -bound - 1):
            yield "large-constant", module(globals=[start + signed(value) + END])


def _codes() -> _Flaws:
    """Yield the nearest codes on both sides that no proposal has taken, and distant ones."""
    for name in (b"\xff", b"\xc3", b"\xc0\x80", b"\xed\xa0\x80"):
        yield "utf-8", program(exports=[sized(name) + b"\0\0"])
        yield "utf-8", module(types=[VOID], imports=[sized(name) + b"\1f\0\0"])
    for form in (0, 0x4B, 0x61, 0x7F):
        yield "type-form", module(types=[bytes([form, 0, 0])])
    for code in (0, 0x40, 0x7A, 0x80):
        yield "value-type", module(types=[bytes([0x60, 1, code, 0])])
    yield "value-type", module(types=[b"\x60\0\1\x7a"])
    for code in (0, 0x60, 0x7A):
        yield "table-type", module(tables=[bytes([code]) + MEMORY])
    for code in (5, 6, 0x1F):
        yield "import-kind", importing(bytes([code, 0]))
        yield "export-kind", program(exports=[b"\1f" + bytes([code, 0])])
    yield "import-kind", importing(b"\5")
    for code in (0x10, 0x20, 0x40):
        yield "limit-flags", module(memories=[bytes([code, 1])])
        yield "limit-flags", module(memories=[bytes([code + 1, 1, 1])])
    for step in (0, 1, 0x70):
        yield "mutability", module(globals=[bytes([0x7F, 4 + step]) + OFFSET])
        # A loader may read an unknown form as a known one, or read nothing more.
        for rest in (b"", OFFSET + b"\0", b"\0" + OFFSET + b"\0"):
            yield "element-form", with_element(bytes([8 + step]) + rest)
            yield "data-form", with_data(bytes([3 + step]) + rest)
    for opcode in (b"\x16", b"\x27", b"\xc5", b"\xcf", b"\xff", b"\xfc\x7f"):
        yield "opcode", program(opcode)


def _references() -> _Flaws:
    for index in (b"\1", b"\2", b"\x80\1"):
        yield "type-index", program(functions=[index])
        yield "type-index", importing(b"\0" + index)
        yield "export-index", program(exports=[b"\1f\0" + index])
        yield "start", program(start=index)
        yield "segment-index", with_element(b"\0" + OFFSET + b"\1" + index)
    for kind in (b"\1", b"\2", b"\3"):
        yield "export-index", module(exports=[b"\1f" + kind + b"\0"])
    yield "start", program(types=[b"\x60\1\x7f\0"], start=b"\0")
    yield "segment-index", module(elements=[b"\0" + OFFSET + b"\0"])
    yield "segment-index", module(data=[b"\0" + OFFSET + b"\0"])
    for code in (b"\x0c\1", b"\x10\1", b"\x20\0" + DROP, b"\x23\0" + DROP, b"\x3f\0" + DROP):
        yield "code-index", program(code)


def _meanings() -> _Flaws:
    for others in ([b"\1f\0\0"], [b"\1f\3\0"], [b"\1g\0\0", b"\1f\0\0"]):
        yield "repeated-export", program(globals=[GLOBAL], exports=[b"\1f\0\0", *others])
    for limits in (b"\1\1\0", b"\1\2\1"):
        yield "limit-order", module(memories=[limits])
        yield "limit-order", module(tables=[b"\x70" + limits])
    for start, pages in itertools.product((b"\0", b"\1\0"), (MAX_PAGES + 1, 2**32 - 1)):
        yield "memory-size", module(memories=[start + unsigned(pages)])
    for code in (b"\1", b"\x20\0", b"\x10\0"):
        yield "initializer", program(globals=[b"\x7f\0" + code + END])
    yield "typing", module(globals=[b"\x7e\0" + OFFSET])
    yield "typing", program(ZERO + b"\x24\0", globals=[b"\x7f\0" + OFFSET])
    for code in (ZERO, DROP, ZERO + b"\x50" + DROP, ZERO + b"\x28\3\0" + DROP, b"\2\x7f" + END):
        yield "typing", program(code, memories=[MEMORY])
