"""The messages of a connection as plain data, in the same form for every implementation.

An input is the bytes of one connection. If it starts with `HTTP/`, it has a server's responses,
which are parsed once as those to GET and once as those to HEAD. Otherwise it has requests.
"""

from __future__ import annotations

import dataclasses
from typing import Final, Literal

End = Literal["bad", "free", "open", "done"]
"""The reason why parsing stopped.

`bad`: the input must be rejected. `free`: the RFC leaves a choice. `open`: the input is incomplete.
`done`: no message is left.
"""
SERVER: Final = ""
"""The view of a server, which reads requests. A client's view is the method that it sent."""


@dataclasses.dataclass(frozen=True, slots=True)
class Message:
    """One complete message."""

    start: tuple[bytes, ...]
    """A request's method, target and version, or a response's version, status and reason."""
    fields: tuple[tuple[bytes, bytes], ...]
    """The header fields in order, with lower-case names and stripped values, without trailers."""
    body: bytes
    may_refuse: str = ""
    """The first construct in the message that a recipient may reject."""
    last: bool = False
    """Whether the rest of the connection is not a message, or need not be read."""


@dataclasses.dataclass(frozen=True, slots=True)
class Reading:
    """All complete messages of a connection, and the reason why parsing stopped."""

    messages: tuple[Message, ...]
    end: End
    reason: str = ""
    """The construct that stopped parsing (a key of `rules.RULES`), or the parser's own error."""


def is_response(stream: bytes) -> bool:
    """Return whether the stream consists of responses."""
    return stream[:5] == b"HTTP/"


def views(stream: bytes) -> tuple[str, ...]:
    """Return the views from which the stream can be read (see `SERVER`)."""
    return ("GET", "HEAD") if is_response(stream) else (SERVER,)
