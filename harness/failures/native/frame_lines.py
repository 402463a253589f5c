"""Parses and writes the lines of a sanitizer's stack."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

FRAME: Final = re.compile(
    r"^ *#(?P<number>\d{1,6}) +(?:(?P<address>0x[0-9a-f]+) *(?P<named>in )?)?"
    # ThreadSanitizer prints no address, and `<null>` for an unknown function and source.
    r"(?P<rest>(?(address)(?<!in )|<null> <null> )"
    r"\((?P<module>.+?)\+(?P<offset>0x[0-9a-f]+)\)(?: \(BuildId: \w+\))?|.*)$\n?",
    re.MULTILINE,
)
"""One frame. Only a frame that was printed with `symbolize=0` has a `module` and an `offset`."""


class CodeAddress(NamedTuple):
    """An instruction, as an offset in a binary or in a shared library."""

    module: str
    offset: int


class Symbol(NamedTuple):
    """A function, which may be inlined, and its `file:line:column`. Unknown parts are empty."""

    function: str = ""
    source: str = ""
    file: str = ""
    line: int = 0


def unsymbolized(report: str) -> Iterator[tuple[int, CodeAddress]]:
    """Yield the number and the location of each frame that has not been symbolized."""
    for frame in FRAME.finditer(report):
        if frame["module"]:
            yield int(frame["number"]), CodeAddress(frame["module"], int(frame["offset"], 16))


def line(number: int, location: CodeAddress, symbol: Symbol, address: str = "") -> str:
    """Return a frame as the sanitizers print it. The offset replaces a missing address."""
    function = f"in {symbol.function}" if symbol.function else ""
    source = symbol.source or f"({location.module}+{location.offset:#x})"
    return f"    #{number} {address or hex(location.offset)} {function} {source}\n"
