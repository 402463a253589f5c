"""Text as editors and shells save it: with a byte-order mark, as UTF-16, with any line end."""

from __future__ import annotations

import codecs
from typing import Final

_MARKS: Final = {
    codecs.BOM_UTF32_LE: "utf-32-le",  # it begins with the mark of UTF-16
    codecs.BOM_UTF32_BE: "utf-32-be",
    codecs.BOM_UTF16_LE: "utf-16-le",
    codecs.BOM_UTF16_BE: "utf-16-be",
}
HEAD_BYTES: Final = 256
"""Bytes at the beginning of a file that tell its encoding."""


def encoding_of(data: bytes) -> str:
    """Name of the encoding that a mark or the place of zero bytes tells; else UTF-8."""
    for mark, name in _MARKS.items():
        if data.startswith(mark):
            return name
    even, odd = data[:HEAD_BYTES:2], data[1:HEAD_BYTES:2]
    for zeros, letters, name in ((odd, even, "utf-16-le"), (even, odd, "utf-16-be")):
        if 2 * zeros.count(0) > len(zeros) and 0 not in letters:
            return name
    return "utf-8"


def text_of(data: bytes, errors: str = "strict", encoding: str = "") -> str:
    """Text of a file, without its mark, each line ended by a line feed. ValueError names the line
    that is no Unicode, unless `errors` says what becomes of it."""
    encoding = encoding or encoding_of(data)
    try:
        text = data.decode(encoding, errors)
    except UnicodeDecodeError as error:
        line = text_of(data[: error.start], "replace", encoding).count("\n") + 1
        told = f"the byte 0x{data[error.start]:02x} is no {encoding.upper()}"
        raise ValueError(f"line {line}: {told}; save the file as UTF-8") from None
    return (
        text.removeprefix("\ufeff")
        .replace("\r\r\n", "\n")
        .replace("\r\n", "\n")
        .replace("\r", "\n")
    )
