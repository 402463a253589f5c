"""Escapes text so that it can neither control a terminal nor act as a command of a CI system.

GitHub Actions executes a line that starts with `::` after optional whitespace, and `##[` anywhere
in a line. Azure Pipelines does the same for `##vso[`, and TeamCity for `##teamcity[`. Each output
format has its own way to escape the last character of these markers without changing its meaning.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Final

# The patterns are compiled on first use: most output is plain, and every command imports this file.
_CONTROL: Final = (
    r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]"
)
_INVISIBLE: Final = r"\xad\u034f\u180b-\u180e\u200b-\u200d\u2060-\u2064\ufe00-\ufe0f\ufeff"
"""Characters that a comparison by locale skips, so that they do not break up a command."""
_SKIPPED: Final = rf"[{_INVISIBLE}]*+"
_LINE_ENDS: Final = r"\n\r\x85\u2028\u2029"
_COMMAND: Final = (
    rf"((?<![^{_LINE_ENDS}])(?:[^\S{_LINE_ENDS}]|[{_INVISIBLE}])*+:{_SKIPPED}(?=:)"
    rf"|#{_SKIPPED}#{_SKIPPED}(?i:{_SKIPPED.join('vso')}|{_SKIPPED.join('teamcity')})?{_SKIPPED}"
    r"(?=\[))(.)"
)
_COLOUR: Final = rb"\x1b\[[0-9;]*[mK]"
_JSON_STRING: Final = r'"(?:[^"\\]|\\.)*+"'


def for_terminal(text: str) -> str:
    r"""Return the text with Python escapes for control characters and workflow commands.

    Newlines and tabs stay.

    >>> print(for_terminal("::error::a\x1b[2J ##[group]"))
    :\x3aerror::a\x1b[2J ##\x5bgroup]
    """
    if not text.replace("\n", "").isprintable():
        text = re.sub(_CONTROL, lambda found: found[0].encode("unicode_escape").decode(), text)
    return without_commands(text)


def without_commands(text: str, escape: str = "\\x{:02x}") -> str:
    """Return the text with the last character of each command marker escaped.

    `escape` is the format string for the code of that character.
    """
    if text.isascii() and "::" not in text and "##" not in text:
        return text
    return re.sub(_COMMAND, lambda found: found[1] + escape.format(ord(found[2])), text)


def for_log(output: bytes, masked: Callable[[bytes], bytes]) -> bytes:
    r"""Return a program's output as plain text in UTF-8, without colours.

    `masked` hides the secrets, which colours could break up and escapes could disguise.

    >>> for_log(b"\x1b[31mred\x1b[0m\r\n\x9b2J", masked=bytes)
    b'red\n\\x9b2J'
    """
    plain = masked(re.sub(_COLOUR, b"", output)).replace(b"\r\n", b"\n")
    return for_terminal(plain.decode("utf-8", "backslashreplace")).encode()


def for_markup(document: str) -> str:
    """Return an XML or HTML document with character references in its workflow commands.

    >>> for_markup("<p>##[error]</p>")
    '<p>##&#91;error]</p>'
    """
    document = re.sub(_CONTROL, lambda found: f"&#{ord(found[0])};", document)
    return without_commands(document, "&#{};")


def for_json(document: str, change: Callable[[str], str] | None = None) -> str:
    r"""Return a JSON document with escapes in its strings, to which `change` is applied first.

    >>> print(for_json('{"a": "##[error]"}'))
    {"a": "##\u005berror]"}
    """
    if change is not None or not document.isascii() or "\x7f" in document:
        apply = change or str
        document = re.sub(_JSON_STRING, lambda it: json.dumps(apply(json.loads(it[0]))), document)
    return without_commands(document, "\\u{:04x}")


def is_json(text: str) -> bool:
    """Return whether the text is one JSON object or array."""
    if not text.startswith(("{", "[")):
        return False
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return False
    return True
