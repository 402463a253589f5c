"""Formats bytes and text as Python source. Long inputs are compressed."""

from __future__ import annotations

import base64
import re
import textwrap
import zlib
from collections.abc import Iterable

MAX_COLUMNS = 100
READABLE = 2000
"""The maximum length of an uncompressed bytes literal, in characters of source."""
_WIDTH = 96
_REPEATED = re.compile(rb"(.{1,16}?)\1{15,}", re.DOTALL)


def of_bytes(data: bytes) -> str:
    """Return an expression for `data`, indented to follow `NAME = `.

    Long repetitions become products (`b"[" * 5000`). If the result is still long, it is compressed,
    and then needs the modules `base64` and `zlib` (see `imports_for`).
    """
    parts = _parts(data)
    if sum(map(len, parts)) > READABLE:
        packed = base64.b64encode(zlib.compress(data, 9)).decode("ascii")
        lines = "\n".join(f'        "{line}"' for line in textwrap.wrap(packed, 84))
        return f"zlib.decompress(\n    base64.b64decode(\n{lines}\n    )\n)"
    line = " + ".join(parts)
    if len(line) <= MAX_COLUMNS - len("DATA = "):
        return line
    rows: list[str] = []
    for part in parts:
        first, *rest = _pieces(part)
        rows += [f"    + {first}" if rows else f"    {first}", *(f"    {row}" for row in rest)]
    return "(\n" + "\n".join(rows) + "\n)"


def imports_for(expression: str, others: Iterable[str]) -> str:
    """Return the statements that import what a result of `of_bytes` needs, and other modules."""
    needed = ("base64", "zlib") if expression.startswith("zlib.") else ()
    return "\n".join(f"import {module}" for module in sorted([*needed, *others]))


def in_docstring(text: str) -> str:
    """Escape the text so that it can stand inside a docstring without ending it."""
    plain = "".join(
        letter if letter.isprintable() else letter.encode("unicode_escape").decode("ascii")
        for letter in text
    )
    plain = plain.replace("\\", "\\\\").replace('"""', '\\"\\"\\"')
    return plain + " " if plain.endswith('"') else plain


def as_docstring(paragraphs: Iterable[str]) -> str:
    """Return the source of a module's docstring. Empty paragraphs are left out."""
    shown = [
        textwrap.fill(in_docstring(text), _WIDTH, break_long_words=False, break_on_hyphens=False)
        for text in paragraphs
        if text
    ]
    return '"""' + "\n\n".join(shown) + '\n"""'


def _parts(data: bytes) -> list[str]:
    """Return Python expressions that concatenate to `data`, with long repeats as `b"ab" * 50`."""
    parts: list[str] = []
    at = 0
    for found in _REPEATED.finditer(data):
        unit = found[1]
        if len(found[0]) < 40:
            continue
        if data[at : found.start()]:
            parts.append(_literal(data[at : found.start()]))
        parts.append(f"{_literal(unit)} * {len(found[0]) // len(unit)}")
        at = found.end()
    if data[at:] or not parts:
        parts.append(_literal(data[at:]))
    return parts


def _literal(data: bytes) -> str:
    """Return a bytes literal, in double quotes as formatters prefer unless that needs escapes."""
    source = repr(data)
    if source[1] == "'" and b'"' not in data:
        return f'b"{source[2:-1]}"'
    return source


def _pieces(part: str) -> list[str]:
    """Split a long literal into several adjacent literals, one for each line."""
    if len(part) <= MAX_COLUMNS - 6:  # products are always short enough
        return [part]
    quote, inside = part[1], part[2:-1]
    atoms = re.findall(r"\\x..|\\.|[^\\]", inside)
    pieces, line = [], ""
    for atom in atoms:
        if len(line) + len(atom) > MAX_COLUMNS - 10 or (line.endswith("\\n") and len(line) > 40):
            pieces.append(line)
            line = ""
        line += atom
    return [f"b{quote}{piece}{quote}" for piece in [*pieces, line]]
