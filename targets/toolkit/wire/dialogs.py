"""The stored format of a message sequence (a `Dialog`): JSON lines that can be edited and replayed.

    {"send": "GET a\\r\\n"}
    {"send": "GET b\\r\\n", "connection": 2}
    {"close": "", "connection": 2}

Each character stands for the byte with the same code (ISO 8859-1), so any bytes can be written.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterable
from json.encoder import encode_basestring_ascii
from typing import Final

SEND: Final = "send"
"""The direction of bytes that the client sends to the server."""
RECEIVE: Final = "receive"
"""The direction of a server's reply. Such a line is only documentation, and a replay ignores it."""
CLOSE: Final = "close"
"""The pseudo-direction with which the client closes the connection. It carries no bytes."""
DIRECTIONS: Final = (SEND, RECEIVE, CLOSE)
MOST_CONNECTIONS: Final = 16
"""The highest allowed connection number."""
PASSWORD: Final = b"{password}"
"""The placeholder that the target `wire` replaces with the server's password when it sends."""


@dataclasses.dataclass(frozen=True, slots=True)
class Message:
    """Bytes in one direction on a numbered connection. A connection is opened on its first use."""

    direction: str
    data: bytes = b""
    connection: int = 1


Dialog = tuple[Message, ...]


def write(dialog: Iterable[Message]) -> bytes:
    """Encode a message sequence as one JSON line per message."""
    return "".join(map(_line, dialog)).encode("ascii")


def read(data: bytes) -> Dialog:
    """Decode the output of `write`. Raise ValueError with the number of the first invalid line."""
    messages = []
    for number, line in enumerate(data.splitlines(), 1):
        try:
            record = json.loads(line)
            connection = record.pop("connection", 1)
            [(direction, text)] = record.items()
            message = Message(direction, text.encode("latin-1"), connection)
        except (AttributeError, TypeError, ValueError, RecursionError) as error:
            raise ValueError(f"line {number} is not a message: {error}") from error
        if direction not in DIRECTIONS:
            raise ValueError(f"line {number} is not a message: use the key send, receive or close")
        if type(connection) is not int or not 1 <= connection <= MOST_CONNECTIONS:
            raise ValueError(
                f"line {number} is not a message: the connection must be a number from 1 to "
                f"{MOST_CONNECTIONS}"
            )
        messages.append(message)
    return tuple(messages)


def _line(message: Message) -> str:
    # Encoding only the string is five times as fast as encoding the whole object.
    text = encode_basestring_ascii(message.data.decode("latin-1"))
    number = "" if message.connection == 1 else f', "connection": {message.connection}'
    return f'{{"{message.direction}": {text}{number}}}\n'
