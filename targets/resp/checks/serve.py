"""The `serve` check: a server sends one well-formed reply per command and returns values intact.

The input is first sent unchanged. It is then split into a key and a value for a fixed sequence of
commands.
"""

from __future__ import annotations

import enum
import zlib
from collections.abc import Callable
from typing import NamedTuple

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.inputs.frames import (
    NULL,
    Array,
    Bulk,
    Error,
    Frame,
    ProtocolError,
    Simple,
    encode,
)
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.resp.reference.parser import Decoder
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

Serve = Callable[[bytes], bytes]
Wanted = bytes | type[Error] | None
"""An expected reply: a string, any error reply, or null."""
MAX_SENT = 16 * 1024
"""The number of input bytes that are used, limited so that all replies fit the socket buffers."""
AFTER_ERROR_EVERY = 64
"""One in this many inputs also tests a command after an error reply.

That result does not depend on the input, so testing it every time would hide all other bugs of a
server that fails it.
"""


class Situation(enum.StrEnum):
    """The kinds of request, as crash keys name them."""

    ANY_INPUT = "to any input"
    COMMANDS = "to proper commands"
    UNKNOWN_COMMAND = "to an unknown command"
    AFTER_ERROR = "after an error"


class Request(NamedTuple):
    """The bytes that were sent on one connection."""

    data: bytes
    commands: list[tuple[list[bytes], Wanted]] | None
    """The commands in them with their replies, unless the bytes are arbitrary."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if a reply is malformed, missing or wrong.

    The server's exceptions propagate.
    """
    if subject.serve is None:
        return
    with rules.ONE_REPLY:
        _check(data[:MAX_SENT], subject.serve)


def _check(data: bytes, serve: Serve) -> None:
    attempts.record(Request(data, None))
    _replies(Situation.ANY_INPUT, serve(data))
    cut = data[0] % len(data) if data else 0
    key = data[1 : 1 + cut]
    value = data[1 + cut :]
    _require(
        serve,
        Situation.COMMANDS,
        [
            ([b"ECHO", value], value),
            ([b"SET", key, value], b"OK"),
            ([b"GET", key], value),
            ([b"GET", key + b"?"], None),
            ([b"PING"], b"PONG"),
            ([b"SET", key, b""], b"OK"),
            ([b"GET", key], b""),
            ([b"ECHO", key], key),
        ],
    )
    if b"\r" in value or b"\n" in value:
        _require(serve, Situation.UNKNOWN_COMMAND, [([b"?" + value], Error)])
    # Excludes the empty input, which workers run first.
    if zlib.crc32(data) % AFTER_ERROR_EVERY == 1:
        _require(serve, Situation.AFTER_ERROR, [([b"GET"], Error), ([b"PING"], b"PONG")])


def _require(
    serve: Serve, situation: Situation, commands: list[tuple[list[bytes], Wanted]]
) -> None:
    """Send the commands in `commands`, and raise Violation unless each gets its expected reply."""
    request = b"".join(encode(Array(tuple(map(Bulk, words)))) for words, _ in commands)
    attempts.record(Request(request, commands))
    note("sent on a new connection", request)
    replies = _replies(situation, serve(request))
    if len(replies) != len(commands):
        raise Violation(
            "serve: the server does not send exactly one reply per command",
            f"{len(replies)} replies to {len(commands)} commands",
            key=f"serve: {'more' if len(replies) > len(commands) else 'fewer'} replies {situation}",
            actual=replies,
            facts=situation,
        )
    for (words, wanted), reply in zip(commands, replies, strict=True):
        if not _matches(reply, wanted):
            # The name of an unknown command is the input, which would give each its own crash ID.
            is_unknown = situation is Situation.UNKNOWN_COMMAND
            name = "an unknown command" if is_unknown else words[0].decode()
            violation = Violation(
                f"serve: the reply to {name} is wrong",
                f"command {words}"[:300],
                expected="any error reply" if wanted is Error else wanted,
                actual=reply,
                facts=situation,
            )
            if is_unknown:
                sent = words[0].decode("utf-8", "replace")
                violation.former_key = f"serve: the reply to {sent} is wrong"
            raise violation


def _replies(situation: Situation, sent: bytes) -> list[Frame]:
    """Parse the bytes that a server sent. Raise Violation if they are malformed or truncated."""
    decoder = Decoder(resp3=True)
    try:
        replies = decoder.feed(sent)
    except ProtocolError as error:
        raise Violation(
            f"serve: a reply {situation} is malformed", f"{error}: {sent[:200]!r}", facts=situation
        ) from None
    if decoder.consumed != len(sent):
        raise Violation(
            f"serve: a reply {situation} is cut short", repr(sent[-200:]), facts=situation
        )
    return replies


def _matches(reply: Frame, wanted: Wanted) -> bool:
    """Return whether the reply is the expected one. A simple string may replace a bulk string."""
    match reply:
        case Bulk(data):
            return data == wanted
        case Simple(text):
            return isinstance(wanted, bytes) and text == wanted.decode("utf-8", "replace")
        case Error():
            return wanted is Error
    return reply == NULL and wanted is None
