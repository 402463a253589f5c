"""Splits a module into its sections as they are written, and writes it for a reader."""

from __future__ import annotations

import textwrap
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.wasm.inputs.module import HEADER, Invalid
from fuzzfarm.targets.wasm.reference.reader import Reader

NAMES: Final = (
    *("custom", "type", "import", "function", "table", "memory", "global", "export", "start"),
    *("element", "code", "data", "data count", "tag"),
)
"""The name of the section with each ID."""
FUNCTIONS = NAMES.index("function")
CODE = NAMES.index("code")
WIDTH: Final = 64
MOST_LINES: Final = 5


class Section(NamedTuple):
    """A section with its ID and size. One whose size is wrong takes the rest of the module."""

    offset: int
    data: bytes

    @property
    def id(self) -> int:
        """The first byte."""
        return self.data[0]

    def __str__(self) -> str:
        """Return the name and the position, such as `the type section at offset 8`."""
        if self.id >= len(NAMES):
            return f"the section with ID {self.id} at offset {self.offset}"
        return f"the {NAMES[self.id]} section at offset {self.offset}"


def sections_of(data: bytes) -> list[Section]:
    """Return the sections, which join to everything after the header."""
    reader = Reader(data, len(HEADER))
    found = []
    while (start := reader.at) < reader.end:
        try:
            reader.byte()
            reader.take(reader.u32())
        except Invalid:
            reader.at = reader.end
        found.append(Section(start, data[start : reader.at]))
    return found


def without(data: bytes, dropped: list[Section]) -> bytes:
    """Return a module without some of its sections."""
    kept = (section.data for section in sections_of(data) if section not in dropped)
    return data[: len(HEADER)] + b"".join(kept)


def assignment(name: str, data: bytes) -> str:
    """Return the statement that gives a name to a module, with a space before each section.

    >>> print(assignment("module", HEADER + bytes([5, 3, 1, 0, 1])))
    module = bytes.fromhex("0061736d 01000000 0503010001")
    """
    pieces = (data[:4], data[4:8], *(section.data for section in sections_of(data)))
    text = " ".join(piece.hex() for piece in pieces if piece)
    if not WIDTH < len(text) <= WIDTH * MOST_LINES:
        return f"{name} = bytes.fromhex({literal(text)})"
    words = (part for word in text.split() for part in textwrap.wrap(word, WIDTH))
    lines = "".join(f'    "{line}"\n' for line in textwrap.wrap(" ".join(words), WIDTH + 24))
    return f"{name} = bytes.fromhex(\n{lines})"
