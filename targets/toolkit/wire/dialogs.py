"""The stored format of a message sequence (a `Dialog`): JSON lines that can be edited and replayed.

    {"send": "GET a\\r\\n"}
    {"send": "GET b\\r\\n", "connection": 2}
    {"close": "", "connection": 2}

Each character stands for the byte with the same code (ISO 8859-1), so any bytes can be written.
A message with a character that this encoding lacks is text, and is sent as UTF-8.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable
from json.encoder import encode_basestring_ascii
from typing import Final

from fuzzfarm.targets.support import json_lines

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
    """Decode a message sequence. Raise ValueError with the number of the first invalid line."""
    messages = []
    for number, line in json_lines.lines_of(data, "a message"):
        try:
            messages.append(_message(line))
        except ValueError as error:
            raise ValueError(f"line {number} is not a message: {error}") from None
    if data and not messages:
        raise ValueError("line 1 is not a message: the file has only blank lines and comments")
    return tuple(messages)


def _message(line: str) -> Message:
    record = json_lines.object_in(line)
    connection = record.pop("connection", 1)
    if len(record) != 1 or not record.keys() <= set(DIRECTIONS):
        raise ValueError("use the key send, receive or close")
    [(direction, text)] = record.items()
    if not isinstance(text, str):
        raise ValueError(f"the value of {direction} must be a string")
    if type(connection) is not int or not 1 <= connection <= MOST_CONNECTIONS:
        raise ValueError(f"the connection must be a number from 1 to {MOST_CONNECTIONS}")
    try:
        return Message(direction, text.encode("latin-1"), connection)
    except UnicodeEncodeError:
        # An escape stands for a byte, so it is ambiguous next to text, and above 255.
        if re.search(r"(?<!\\)(?:\\\\)*\\u(?!00[0-7])", line):
            raise ValueError(
                "use either escapes up to \\u00ff for bytes, or Unicode text without such escapes"
            ) from None
        return Message(direction, text.encode(), connection)


def _line(message: Message) -> str:
    # Encoding only the string is five times as fast as encoding the whole object.
    text = encode_basestring_ascii(message.data.decode("latin-1"))
    number = "" if message.connection == 1 else f', "connection": {message.connection}'
    return f'{{"{message.direction}": {text}{number}}}\n'
