"""Tells a message sequence from a file of raw bytes, and finds what may surprise its author."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.support import json_lines
from fuzzfarm.targets.support.text_encoding import any_text, text_of
from fuzzfarm.targets.toolkit.wire import dialogs

_QUOTE: Final = "[\"'\u2018\u2019\u201c\u201d]*"
_MESSAGE: Final = (
    rf"(?im)^[^\w\n#/]*\{{\s*(?:{_QUOTE}connection{_QUOTE}\s*:[^,\n]*,\s*)?"
    rf"{_QUOTE}(?:send|receive|close){_QUOTE}\s*:"
)
"""The beginning of a message, with the mistakes that people make when they type one."""
_FRAMED: Final = r"[^\n]* (?:HTTP|RTSP|SIP)/\d|[^\n]*[\0-\x08]"
"""The first line of traffic whose payload may look like a message."""


def is_raw(data: bytes) -> bool:
    """Return whether a seed is the bytes of one message, and not meant as a message sequence."""
    if not data or data.startswith((b'{"send"', b'{"receive"', b'{"close"')):
        return False
    if re.match(_MESSAGE, any_text(data)):  # in any encoding, which reading then rejects
        return False
    text = text_of(data, "replace")
    if found := re.search(_MESSAGE, text):
        is_first = not re.sub(r"(?m)^\s*(?:#|//).*", "", text[: found.start()]).strip()
        return not is_first and re.match(_FRAMED, text) is not None
    return True


def review(data: bytes, *, is_seed: bool) -> str:
    """Return a warning about a file, or an empty string. Raise ValueError if it cannot be used."""
    try:
        dialogs.read(data)
    except ValueError as error:
        if not (is_seed and is_raw(data)):
            raise ValueError(f"the input is not a message sequence: {error}") from None
        # A server's own protocol may be JSON, but this may also be a misspelled key.
        similar = r'(?m)^\s*\{\s*"\w+"\s*:\s*"(?:[^"\\]|\\.)*"\s*\}|"(?:send|receive|close)"\s*:'
        text = text_of(data, "replace")
        is_similar = text.lstrip().startswith("{") and re.search(similar, text)
        return f"{error}; the whole file is sent as one message" if is_similar else ""
    for number, line in json_lines.lines_of(data):
        text = json_lines.object_in(line).get(dialogs.SEND, "")
        typed = [it for it in text if it > "\x7f" and it in line]
        if typed and max(text) <= "\xff":
            escaped = "".join(f"\\u{byte:04x}" for byte in typed[0].encode())
            return (
                f"line {number}: {typed[0]} is sent as the single byte 0x{ord(typed[0]):02x}; "
                f"write {escaped} for UTF-8, or \\u{ord(typed[0]):04x} for that byte"
            )
    return ""
