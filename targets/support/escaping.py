"""Escapes text so that it can neither control a terminal nor act as a GitHub workflow command.

The GitHub Actions runner executes a line that starts with `::` after optional whitespace, and `##[`
anywhere in a line. Each output format has its own way to escape the last character of these markers
without changing the document's meaning.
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
_COMMAND: Final = (
    rf"(?m)(^(?:[^\S\n]|[{_INVISIBLE}])*+:[{_INVISIBLE}]*+(?=:)"
    rf"|#[{_INVISIBLE}]*+#[{_INVISIBLE}]*+(?=\[))(.)"
)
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
    """Return the text with the last character of each `::` or `##[` command marker escaped.

    `escape` is the format string for the code of that character.
    """
    if text.isascii() and "::" not in text and "##[" not in text:
        return text
    return re.sub(_COMMAND, lambda found: found[1] + escape.format(ord(found[2])), text)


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
