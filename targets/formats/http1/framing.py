"""Determines a body's length from Content-Length and Transfer-Encoding (RFC 9112, section 6)."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Sequence
from typing import Final, Literal, Protocol

from fuzzfarm.targets.formats.http1.oddness import oddness

Kind = Literal["none", "length", "chunked", "until close"]

_TOKEN: Final = re.compile(rb"[!#$%&'*+\-.^_`|~0-9A-Za-z]+")
_MANY_DIGITS: Final = 15


class Notes(Protocol):
    """The receiver of the unusual constructs that parsing encounters."""

    def note(self, construct: str, detail: str = "") -> None:
        """Record that `construct` occurred, and stop reading if its rule requires that."""


@dataclasses.dataclass(frozen=True, slots=True)
class Framing:
    """The way in which a body is delimited, and its length."""

    kind: Kind
    length: int = 0
    doubtful: bool = False
    """Whether the connection must be closed after this message."""


def closes(version: bytes, fields: Sequence[tuple[bytes, bytes]]) -> bool:
    """Return whether the connection closes, or may close, after a message."""
    options = {option.lower() for option in elements(fields, b"connection")}
    return version == b"1.0" or b"close" in options


def elements(fields: Sequence[tuple[bytes, bytes]], name: bytes) -> list[bytes]:
    """Return the elements of a comma-separated list from all fields called `name`."""
    lists = [value for known, value in fields if known == name]
    return [element.strip(b" \t") for value in lists for element in value.split(b",")]


def framing(
    notes: Notes, version: bytes, fields: Sequence[tuple[bytes, bytes]], *, response: bool
) -> Framing:
    """Return the framing that the header fields of a message specify."""
    lengths = [value for name, value in fields if name == b"content-length"]
    codings_lines = [name for name, _ in fields if name == b"transfer-encoding"]
    if len(lengths) > 1 or len(codings_lines) > 1:
        notes.note("framing field in several lines")
    if codings_lines:
        codings = elements(fields, b"transfer-encoding")
        kind = _coding(notes, version, codings, response)
        if lengths:
            notes.note("Transfer-Encoding beside Content-Length")
        return Framing(kind, doubtful=bool(lengths) or len(codings) > 1)
    if not lengths:
        return Framing("none")
    return Framing("length", _length(notes, lengths))


def _coding(notes: Notes, version: bytes, codings: list[bytes], response: bool) -> Kind:
    if version == b"1.0":
        notes.note("Transfer-Encoding in HTTP/1.0")
    if b"" in codings:
        party = "response" if response else "request"
        notes.note(f"Transfer-Encoding of a {party} with an empty element")
    names = [coding.lower() for coding in codings if coding]
    if not names:
        notes.note("Transfer-Encoding that is empty")
    for name in names:
        if b";" in name and _TOKEN.fullmatch(name.partition(b";")[0].strip(b" \t")):
            notes.note("Transfer-Encoding with a parameter")
        elif _TOKEN.fullmatch(name) is None and not response:
            notes.note("Transfer-Encoding that is malformed", oddness(name))
    if names[-1:] != [b"chunked"]:
        if b"chunked" in names and not response:
            notes.note("chunked not last")
        party = "response" if response else "request"
        notes.note(f"{party} without chunked as the last coding")
        return "until close"
    if names.count(b"chunked") > 1 and not response:
        notes.note("chunked twice")
    if len(names) > 1:
        notes.note("coding beside chunked")
    return "chunked"


def _length(notes: Notes, lines: list[bytes]) -> int:
    values = [value.strip(b" \t") for line in lines for value in line.split(b",")]
    for value in values:
        if re.fullmatch(rb"[0-9]+", value) is None:
            notes.note("Content-Length that is not digits", oddness(value))
    numbers = {value.lstrip(b"0") or b"0" for value in values}
    if len(numbers) > 1:
        notes.note("Content-Length with different values")
    if len(values) > 1:
        notes.note("Content-Length repeated alike")
    if len(values[0]) > _MANY_DIGITS:
        notes.note("Content-Length of many digits")
    # `int` rejects thousands of digits, and a hundred digits already exceed any body.
    return int(values[0].lstrip(b"0")[:100] or b"0")
