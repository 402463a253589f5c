"""Reads and writes Go's corpus files: the line `go test fuzz v1`, and one Go value on each line."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

HEADER: Final = b"go test fuzz v1"
_CALL: Final = re.compile(r"(\[\]byte|[\w.]+)\((.+)\)")
_ESCAPE: Final = re.compile(r"\\(x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|[0-7]{3}|.?)")
_ESCAPED: Final = dict(zip("abfnrtv\\\"'", "\a\b\f\n\r\t\v\\\"'", strict=True))
_QUOTED: Final = {char: f"\\{letter}" for letter, char in _ESCAPED.items() if letter != "'"}
_BYTES_AS_TEXT: Final = range(0xDC80, 0xDD00)
"""The code points by which Python represents bytes that are not UTF-8."""


class Value(NamedTuple):
    """One argument of a Fuzz function."""

    type: str
    content: bytes | str
    """The bytes of a `string` or `[]byte`, or else the literal, such as `-27` or `'a'`."""

    def __str__(self) -> str:
        """Return the value as Go code."""
        literal = quote(self.content) if isinstance(self.content, bytes) else self.content
        return f"{self.type}({literal})"


def read(data: bytes) -> tuple[Value, ...]:
    """Return the values in a corpus file. Raise ValueError if it is not one."""
    header, *lines = (line.strip() for line in data.split(b"\n"))
    calls = [_CALL.fullmatch(line.decode()) for line in lines if line]
    if header != HEADER or not calls or not all(calls):
        raise ValueError("not a corpus file of Go")
    return tuple(
        Value(it[1], unquote(it[2]) if it[1] in ("string", "[]byte") else it[2])
        for it in filter(None, calls)
    )


def write(values: Sequence[Value]) -> bytes:
    """Return the corpus file for these values."""
    return b"\n".join((HEADER, *(str(value).encode() for value in values), b""))


def show(data: bytes) -> str | None:
    r"""Return the arguments in a corpus file as Go code, or None if it is not one.

    >>> show(b'go test fuzz v1\nstring("a")\nint(-27)\n')
    'string("a"), int(-27)'
    """
    try:
        code = ", ".join(map(str, read(data))) if data.startswith(HEADER) else None
    except ValueError:
        return None
    return code if code and code.isprintable() else None


def quote(data: bytes) -> str:
    r"""Return a Go string literal.

    >>> print(quote(b'"\xc3\xa9\xff\n\0'))
    "\"é\xff\n\x00"
    """
    return '"' + "".join(map(_quoted, data.decode("utf-8", "surrogateescape"))) + '"'


def _quoted(char: str) -> str:
    code = ord(char)
    if char in _QUOTED or char.isprintable():
        return _QUOTED.get(char, char)
    if code < 0x80 or code in _BYTES_AS_TEXT:
        return f"\\x{code & 0xFF:02x}"
    return f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}"


def unquote(literal: str) -> bytes:
    """Return the bytes of a Go string literal. Raise ValueError if it is not one."""
    if len(literal) < 2 or literal[0] != literal[-1] or literal[0] not in '"`':
        raise ValueError("not a string literal")
    text = literal[1:-1] if literal[0] == "`" else _ESCAPE.sub(_unescaped, literal[1:-1])
    return text.encode("utf-8", "surrogateescape")


def _unescaped(found: re.Match[str]) -> str:
    escape = found[1]
    if escape in _ESCAPED:
        return _ESCAPED[escape]
    if len(escape) < 3:
        raise ValueError("unknown escape sequence")
    if escape[0] in "uU":
        return chr(min(int(escape[1:], 16), 0x110000))
    byte = int(escape[1:], 16) if escape[0] == "x" else int(escape, 8)
    return bytes([byte]).decode("utf-8", "surrogateescape")
