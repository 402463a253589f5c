"""Decodes text files that may have a byte-order mark, UTF-16 or UTF-32, and any line endings."""

from __future__ import annotations

import codecs
from typing import Final

_MARKS: Final = {
    codecs.BOM_UTF32_LE: "utf-32-le",  # first, because this mark begins with that of UTF-16
    codecs.BOM_UTF32_BE: "utf-32-be",
    codecs.BOM_UTF16_LE: "utf-16-le",
    codecs.BOM_UTF16_BE: "utf-16-be",
}
HEAD_BYTES: Final = 256
"""The number of bytes at the beginning of a file that are used to detect its encoding."""


def encoding_of(data: bytes) -> str:
    """Detect the encoding from a byte-order mark or the pattern of zero bytes. Default to UTF-8."""
    for mark, name in _MARKS.items():
        if data.startswith(mark):
            return name
    even, odd = data[:HEAD_BYTES:2], data[1:HEAD_BYTES:2]
    for zeros, characters, name in ((odd, even, "utf-16-le"), (even, odd, "utf-16-be")):
        if 2 * zeros.count(0) > len(zeros) and 0 not in characters:
            return name
    return "utf-8"


def text_of(data: bytes, errors: str = "strict", encoding: str = "") -> str:
    """Decode the content of a file, remove its byte-order mark, and normalize its line endings.

    `errors` is as in `bytes.decode`. With `strict`, raise ValueError with the number of the line
    that cannot be decoded.
    """
    encoding = encoding or encoding_of(data)
    try:
        text = data.decode(encoding, errors)
    except UnicodeDecodeError as error:
        line = text_of(data[: error.start], "replace", encoding).count("\n") + 1
        cause = f"the byte 0x{data[error.start]:02x} is not valid {encoding.upper()}"
        raise ValueError(f"line {line}: {cause}; save the file as UTF-8") from None
    return (
        text.removeprefix("\ufeff")
        .replace("\r\r\n", "\n")
        .replace("\r\n", "\n")
        .replace("\r", "\n")
    )
