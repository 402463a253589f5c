"""A dialog with a server as text: JSON lines that can be read, edited, cut and played again.

    {"send": "GET a\\r\\n"}
    {"send": "GET b\\r\\n", "connection": 2}
    {"close": "", "connection": 2}

Each letter stands for the byte of its number (ISO 8859-1), so any bytes are text.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterable
from typing import Final

SEND: Final = "send"
"""Direction of what the server gets."""
RECEIVE: Final = "receive"
"""Direction of what it answered, for people: nobody waits for it."""
CLOSE: Final = "close"
"""Direction of no bytes: the client ends the connection."""
DIRECTIONS: Final = (SEND, RECEIVE, CLOSE)
MOST_CONNECTIONS: Final = 16
"""Highest number of a connection."""


@dataclasses.dataclass(frozen=True, slots=True)
class Message:
    """Bytes in one direction on one connection, which is opened when first named."""

    direction: str
    data: bytes = b""
    connection: int = 1


Dialog = tuple[Message, ...]


def write(dialog: Iterable[Message]) -> bytes:
    """One JSON line for each message."""
    return "".join(map(_line, dialog)).encode("ascii")


def read(data: bytes) -> Dialog:
    """The inverse of `write`; ValueError names the line that is no message."""
    messages = []
    for number, line in enumerate(data.splitlines(), 1):
        try:
            record = json.loads(line)
            connection = record.pop("connection", 1)
            [(direction, text)] = record.items()
            message = Message(direction, text.encode("latin-1"), connection)
        except (AttributeError, TypeError, ValueError, RecursionError) as error:
            raise ValueError(f"line {number} is no message: {error}") from error
        if direction not in DIRECTIONS:
            raise ValueError(f"line {number} is no message: write send, receive or close")
        if type(connection) is not int or not 1 <= connection <= MOST_CONNECTIONS:
            raise ValueError(
                f"line {number} is no message: a connection is a number from 1 to "
                f"{MOST_CONNECTIONS}"
            )
        messages.append(message)
    return tuple(messages)


def _line(message: Message) -> str:
    record: dict[str, object] = {message.direction: message.data.decode("latin-1")}
    if message.connection != 1:
        record["connection"] = message.connection
    return json.dumps(record) + "\n"
