"""Reads files with one JSON value on each line, as people edit and save them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, Final

COMMENTS: Final = ("#", "//")
_BLANKS: Final = "\ufeff\u200b\xa0\u3000 \t\f\v\x1a"
"""The characters around a value that editors and web pages leave behind without showing them."""


def lines_of(data: bytes, kind: str = "readable") -> Iterator[tuple[int, str]]:
    """Yield each line that is neither blank nor a comment, with its number.

    Raise ValueError with the number of a line that cannot be decoded, once that line is reached.
    The error says that the line is not `kind`.
    """
    # Unlike text, bytes are not split at characters such as U+2028, which JSON strings may have.
    for number, raw in enumerate(data.replace(b"\r\r\n", b"\n").splitlines(), 1):
        line = raw.decode("utf-8", "replace").strip(_BLANKS)
        if not line or line.startswith(COMMENTS):
            continue
        try:
            if not raw.isascii():
                line = raw.decode("utf-8", "surrogatepass").strip(_BLANKS)
        except UnicodeDecodeError as error:
            cause = f"the byte 0x{raw[error.start]:02x} is not valid UTF-8"
            raise ValueError(
                f"line {number} is not {kind}: {cause}; save the file as UTF-8"
            ) from None
        yield number, line


def object_in(line: str) -> dict[str, Any]:
    """Return the JSON object in a line, which may end with a comment. Raise ValueError if none."""
    try:
        value, end = _DECODER.raw_decode(line)
    except json.JSONDecodeError as error:
        cause = f"{error.msg.removesuffix(' at').lower()} at column {error.colno}"
        raise ValueError(f"{cause}; write one JSON object on each line") from None
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    rest = line[end:].lstrip(_BLANKS)
    if not isinstance(value, dict) or (rest and not rest.startswith(COMMENTS)):
        raise ValueError("write one JSON object on each line")
    return value


_DECODER: Final = json.JSONDecoder()
