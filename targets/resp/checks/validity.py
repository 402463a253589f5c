"""Decides by the specification whether a frame is valid, or the beginning of a valid one."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.resp.checks.specification import (
    ERRORS,
    FORMAT_BYTES,
    RESP2_FORMS,
    RESP3_FORMS,
    Message,
    Node,
    messages,
)
from fuzzfarm.targets.resp.interface import Implementation

_LENGTH: Final = rb"(?:0|[1-9][0-9]{0,17})\r?|"
_BEGUN_LINES: Final = {
    **dict.fromkeys("+-", re.compile(rb".*", re.DOTALL)),
    **dict.fromkeys("$*", re.compile(_LENGTH + rb"|-|-1\r?")),
    **dict.fromkeys("!=%~>|", re.compile(_LENGTH)),
    ":": re.compile(rb"[+-]?(?:[0-9]{1,18}\r?)?"),
    "(": re.compile(rb"[+-]?(?:[0-9]+\r?)?"),
    ",": re.compile(rb"[+-]?(?:[0-9]+(?:\.|(?:\.[0-9]+)?\r?))?"),
    "#": re.compile(rb"(?:[tf]\r?)?"),
    "_": re.compile(rb"\r?"),
}
"""For each type, the incomplete lines that are sure to have a valid ending."""
_BROKEN_REDIRECT: Final = re.compile(rb"(?:ASK|MOVED)\b(?! [0-9]+ \S*:[0-9]+$)")
_LOOSE_DOUBLE: Final = re.compile(rb"\.(?![0-9])|\+inf")


def frames_for(subject: Implementation, data: bytes) -> list[Message]:
    """Return the top-level frames of a stream, with the types that a parser has to know."""
    forms = RESP2_FORMS | subject.style.forms
    if subject.resp3:
        forms |= RESP3_FORMS
    if subject.style.separates_attributes:
        forms |= {"|"}
    return [*messages(data, forms)]


def is_valid(message: Message) -> bool:
    """Return whether a frame is valid as far as it has arrived."""
    if message.flaw is not None or message.is_unclear or any(map(_is_odd, message.nodes)):
        return False
    last = message.nodes[-1]
    if not last.has_header:
        return bool(_BEGUN_LINES[last.form].fullmatch(last.data))
    colon = last.data[FORMAT_BYTES - 1 : FORMAT_BYTES]
    return last.form != "=" or (last.size >= FORMAT_BYTES and colon in (b"", b":"))


def _is_odd(node: Node) -> bool:
    if node.form == ",":
        return node.has_header and bool(_LOOSE_DOUBLE.search(node.data))
    return is_odd_push(node) or (node.form in ERRORS and bool(_BROKEN_REDIRECT.match(node.data)))


def is_odd_push(node: Node) -> bool:
    """Return whether a push is inside another frame, or does not begin with its kind."""
    if node.form != ">":
        return False
    if node.depth or not node.children:
        return True
    return node.children[0].form not in ("+", "$") or not node.children[0].data.isalpha()
