"""The documented deviations of HTTP/1 implementations from the RFC."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.formats.http1.compare import Choice
from fuzzfarm.targets.formats.http1.messages import Message

Choices = Mapping[str, Choice]

H11: Final[Choices] = {}
WAITRESS: Final[Choices] = {
    "malformed trailer": Choice(
        "ignore", "applications never see trailers, so they are dropped up to the next empty line"
    ),
}
GUNICORN: Final[Choices] = {}
AIOHTTP: Final[Choices] = {}
_LAX = "responses are parsed in lax mode to tolerate real servers, unless DEBUG is on"
AIOHTTP_RESPONSES: Final[Choices] = {
    "bare CR in a line": Choice("free", _LAX),
    "framing field in several lines": Choice(
        "free", "in lax mode a singleton field may be repeated, and the first value counts"
    ),
    "chunk size that is not hexadecimal (a blank before)": Choice(
        "free", f"{_LAX}; the source code explicitly allows whitespace in lax mode"
    ),
    "chunk line ended by a bare LF": Choice("may", _LAX),
    "chunk extension ended by a bare LF": Choice("may", _LAX),
    "chunk data ended by a bare LF": Choice("may", _LAX),
    "chunk line with a bare CR": Choice("free", _LAX),
    "chunk extension with a bare CR": Choice("free", _LAX),
    "malformed trailer": Choice("free", _LAX),
}


def upper_method(message: Message) -> Message:
    """Convert the method to upper case, as aiohttp does."""
    return dataclasses.replace(message, start=(message.start[0].upper(), *message.start[1:]))


def as_environ(message: Message) -> Message:
    """Convert the fields to WSGI form, as waitress does: one value per name, and `_` for `-`."""
    merged: dict[bytes, bytes] = {}
    chunked = any(name == b"transfer-encoding" for name, _ in message.fields)
    for name, value in message.fields:
        if b"_" in name or name == b"transfer-encoding" or (chunked and name == b"content-length"):
            continue
        key = name.replace(b"-", b"_")
        merged[key] = merged[key] + b", " + value if key in merged else value
    return dataclasses.replace(message, fields=tuple(sorted(merged.items())))
