"""Assembles small modules from raw entries, which may be malformed, unlike those of a `Module`."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.wasm.inputs.leb128 import unsigned
from fuzzfarm.targets.wasm.inputs.module import HEADER

SECTION_IDS: Final = {
    "types": 1, "imports": 2, "functions": 3, "tables": 4, "memories": 5, "globals": 6,
    "exports": 7, "start": 8, "elements": 9, "data_count": 12, "bodies": 10, "data": 11,
    "custom": 0,
}  # fmt: skip
END: Final = b"\x0b"
DROP: Final = b"\x1a"
ZERO: Final = b"\x41\0"
"""The instruction `i32.const 0`."""
OFFSET: Final = ZERO + END
IMPORT: Final = b"\3env\3log"
"""The two names with which an import begins."""
VOID: Final = b"\x60\0\0"
TABLE: Final = b"\x70\0\1"
MEMORY: Final = b"\0\1"
GLOBAL: Final = b"\x7f\1" + OFFSET
BODY: Final = b"\2\0" + END
Section = bytes | list[bytes]
"""The whole content of a section, or the entries of its vector."""


def sized(content: bytes) -> bytes:
    """Put its size before a name, a body or the content of a segment."""
    return unsigned(len(content)) + content


def vector(entries: Sequence[bytes]) -> bytes:
    """Put their count before entries."""
    return unsigned(len(entries)) + b"".join(entries)


def joined(parts: Iterable[tuple[int, bytes]], width: int = 1) -> bytes:
    """Return a module from the IDs and contents of sections, with sizes padded to `width` bytes."""
    return HEADER + b"".join(
        bytes([id_]) + unsigned(len(content), width) + content for id_, content in parts
    )


def module(**sections: Section) -> bytes:
    """Return a module with these sections in the right order."""
    parts = []
    for name in sorted(sections, key=list(SECTION_IDS).index):
        content = sections[name]
        parts.append((SECTION_IDS[name], vector(content) if isinstance(content, list) else content))
    return joined(parts)


def program(code: bytes = b"", runs: bytes = b"\0", count: int = 1, /, **more: Section) -> bytes:
    """Return a module with `count` functions. The first has this code and these runs of locals."""
    bodies = [sized(runs + code + END), *[BODY] * (count - 1)]
    usual: dict[str, Section] = {"types": [VOID], "functions": [b"\0"] * count, "bodies": bodies}
    return module(**usual | more)


def importing(description: bytes) -> bytes:
    """Return a module with one import."""
    return module(types=[VOID], imports=[IMPORT + description])


def with_element(segment: bytes, functions: int = 1) -> bytes:
    """Return a module with a table and one element segment."""
    return program(b"", b"\0", functions, tables=[TABLE], elements=[segment])


def with_data(segment: bytes) -> bytes:
    """Return a module with a memory and one data segment."""
    return module(memories=[MEMORY], data=[segment])


WITH_SECTION: Final = {
    1: module(types=[VOID]),
    2: importing(b"\0\0"),
    3: program(),
    4: module(tables=[TABLE]),
    5: module(memories=[MEMORY]),
    6: module(globals=[GLOBAL]),
    7: program(exports=[b"\1f\0\0"]),
    9: with_element(b"\0" + OFFSET + b"\1\0"),
    10: program(),
    11: with_data(b"\0" + OFFSET + b"\1a"),
}
"""For the ID of each section that is a vector, a valid module in which that has one entry."""
