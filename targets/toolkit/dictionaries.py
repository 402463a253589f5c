"""Reads dictionaries in the libFuzzer and AFL format: one `"word"` or `name="word"` per line.

The parser accepts more than libFuzzer does: non-ASCII characters, the common C escapes, and a
comment after an entry. Engines therefore receive the parsed words instead of the file.
"""

from __future__ import annotations

import pathlib
import re
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError

_ENTRY: Final = re.compile(r'[^"]*"(?P<text>(?:\\.|[^\\])+?)"(?:\s+#.*)?')
_ESCAPE: Final = re.compile(rb"\\(x[0-9A-Fa-f]{2}|.)")
_CHARACTERS: Final = {b"\\": b"\\", b'"': b'"', b"n": b"\n", b"r": b"\r", b"t": b"\t"}


def read(path: pathlib.Path) -> list[bytes]:
    """Return the words of a dictionary file, or raise FarmError with the file, line and cause."""
    try:
        return entries(bounded_files.text(path, bounded_files.DATA_BYTES))
    except OSError as error:
        raise FarmError(f"dictionary {path} cannot be read: {error.strerror}") from error
    except bounded_files.LimitError as error:
        raise FarmError(f"dictionary {path}: {error}: keep only the useful words") from error
    except ValueError as error:
        raise FarmError(f"dictionary {path}: {error}") from error


def entries(text: str) -> list[bytes]:
    """Return the words of a dictionary's text as UTF-8. Raise ValueError for a malformed line."""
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


def written(words: Iterable[bytes]) -> str:
    r"""Return the text of a dictionary that libFuzzer accepts. Empty words are left out.

    >>> print(written([b"a\n", b""]), end="")
    "\x61\x0a"
    """
    escaped = ("".join(map("\\x{:02x}".format, word)) for word in words)
    return "".join(f'"{word}"\n' for word in escaped if word)


def _unescaped(escape: re.Match[bytes]) -> bytes:
    return bytes.fromhex(escape[1][1:].decode()) if len(escape[1]) > 1 else _CHARACTERS[escape[1]]
