"""Lists the forms in which a secret can appear in text: quoted, escaped and encoded."""

from __future__ import annotations

import binascii
import json
import re
import urllib.parse
from collections.abc import Iterator
from typing import Final

SHORTEST_PART: Final = 8
"""The minimum length of an encoded form, or of a single line of a secret, that is searched for."""
_HTML: Final = {"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&#x27;"}


def of(secret: str) -> set[str]:
    """Return all forms in which a secret can appear in text.

    >>> sorted(one for one in of("pass word") if one.startswith("pass"))
    ['pass word', 'pass%20word', 'pass+word']
    """
    try:
        data = secret.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:  # a field of a response may have any surrogate
        data = secret.encode("utf-8", "surrogatepass")
    once = {*_quoted(secret), repr(data)[2:-1], repr(data + b'"')[2:-2]}
    twice = {again for text in once for again in _quoted(text)}  # a repr inside JSON, for example
    lines = [line.strip() for line in secret.splitlines() if not line.startswith("-----")]
    return {
        secret,
        " ".join(secret.split()),
        data.decode("latin-1"),  # files and inputs are searched in this encoding
        secret.translate({ord(character): entity for character, entity in _HTML.items()}),
        json.dumps(secret)[1:-1].replace("/", "\\/"),
        urllib.parse.quote(data),
        urllib.parse.quote(data, safe=""),
        urllib.parse.quote_plus(data),
        *once,
        *twice,
        *(part for part in (*lines, data.hex(), *_base64(data)) if len(part) >= SHORTEST_PART),
    }


def readings(written: str) -> list[str]:
    r"""Return a text, and the texts that it stands for if it is escaped or URL-encoded.

    >>> readings(r"a\x21%21")
    ['a\\x21%21', 'a!%21', 'a\\x21!']
    """
    once = _unescaped(written)
    plain = written
    for character, entity in _HTML.items():
        plain = plain.replace(entity, character)
    decoded = (urllib.parse.unquote(written), urllib.parse.unquote_plus(written))
    return list(dict.fromkeys((written, once, _unescaped(once), plain, *decoded)))


def _unescaped(text: str) -> str:
    def character(escape: re.Match[str]) -> str:
        if len(escape[1]) > 1:
            return chr(min(int(escape[1][1:], 16), 0x10FFFF))
        return dict(zip("nrtbf", "\n\r\t\b\f", strict=True)).get(escape[1], escape[1])

    plain = re.sub(r"\\(x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)", character, text)
    # JSON writes some characters as pairs of surrogates.
    return plain.encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def _quoted(text: str) -> tuple[str, ...]:
    """Return the text as it appears between the quotes of Python and JSON strings."""
    return (
        repr(text)[1:-1],
        repr(f'{text}"')[1:-2],  # inside a longer string that has both kinds of quotes
        ascii(text)[1:-1],
        json.dumps(text)[1:-1],
        json.dumps(text, ensure_ascii=False)[1:-1],
    )


def _base64(data: bytes) -> Iterator[str]:
    """Yield the base64 of the data, alone and at each alignment inside longer data."""
    for shift in range(3):
        text = binascii.b2a_base64(bytes(shift) + data, newline=False).decode("ascii")
        # The characters at both ends also depend on the neighboring bytes.
        inner = text[-(-shift * 4 // 3) : (shift + len(data)) * 4 // 3]
        for part in (inner,) if shift else (inner, text):
            yield from (part, part.replace("+", "-").replace("/", "_"))
