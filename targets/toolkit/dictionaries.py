"""Dictionaries in the format of libFuzzer and AFL: one `"word"` or `name="word"` a line.

More is read than libFuzzer takes: letters beyond ASCII, the usual escapes of C, and a comment
behind an entry. Engines get the words, never the file.
"""

from __future__ import annotations

import pathlib
import re
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.text_encoding import text_of

_ENTRY: Final = re.compile(r'[^"]*"(?P<text>(?:\\.|[^\\])+?)"(?:\s+#.*)?')
_ESCAPE: Final = re.compile(rb"\\(x[0-9A-Fa-f]{2}|.)")
_LETTERS: Final = {b"\\": b"\\", b'"': b'"', b"n": b"\n", b"r": b"\r", b"t": b"\t"}


def read(path: pathlib.Path) -> list[bytes]:
    """The words of a file. FarmError names file, line and cause."""
    try:
        return entries(text_of(path.read_bytes()))
    except OSError as error:
        raise FarmError(f"dictionary {path} cannot be read: {error.strerror}") from error
    except ValueError as error:
        raise FarmError(f"dictionary {path}: {error}") from error


def entries(text: str) -> list[bytes]:
    """The words of a text, its letters as UTF-8. ValueError names the line."""
    found = []
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if not line or line.startswith("#"):
            continue
        entry = _ENTRY.fullmatch(line)
        if entry is None:
            raise ValueError(f'line {number}: write "bytes" or name="bytes", not {line[:80]!r}')
        try:
            found.append(_ESCAPE.sub(_unescaped, entry["text"].encode()))
        except KeyError:
            known = r"\\, \", \n, \r, \t or \xHH"
            raise ValueError(
                f"line {number}: unknown escape in {line[:80]}: write {known}"
            ) from None
    return found


def _unescaped(escape: re.Match[bytes]) -> bytes:
    return bytes.fromhex(escape[1][1:].decode()) if len(escape[1]) > 1 else _LETTERS[escape[1]]
