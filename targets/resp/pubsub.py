"""Check `pubsub`: whatever a subscriber is sent, it gets over it.

Applications ask for the next message in a loop and log what fails. A malformed reply that stays in
the client's buffer makes that loop spin for ever, and no message comes again.
"""

from __future__ import annotations

import contextlib
import importlib
import socket
from typing import Any, Final

from fuzzfarm.targets.resp.frames import Array, Bulk, encode
from fuzzfarm.targets.toolkit.oracles import Violation

MOST_BYTES: Final = 200
"""Bytes of an input that are sent: its seeds are those of parsers, and some are long."""


def check(data: bytes, _subject: object) -> None:
    """Violation when `data` does not arrive as the text of a message, or when as bytes of their own
    they make more messages and errors than they have lines."""
    data = data[:MOST_BYTES]
    with contextlib.ExitStack() as stack:
        subscriber, server = _subscribed(stack)
        server.sendall(encode(Array((Bulk(b"message"), Bulk(b"news"), Bulk(data)))) + data)
        first = subscriber.get_message()
        if first is None or first["data"] != data:
            raise Violation("pubsub: a message does not arrive as it was sent", f"{first!r:.100}")
        for _ in range(data.count(b"\n") + 3):
            try:
                last = subscriber.get_message()
            except Exception as error:  # which errors a parser may raise is for the check `parse`
                last = error
        # A reply of which a part is missing is waited for each time.
        if last is not None and "Timeout" not in type(last).__name__:
            raise Violation("pubsub: one reply is read again and again", f"{last!r:.100}")


def _subscribed(stack: contextlib.ExitStack) -> tuple[Any, socket.socket]:
    """A `PubSub` of redis-py with its own parser, and the server's end of its first connection."""
    redis: Any = importlib.import_module("redis")
    ends: list[socket.socket] = []

    class Paired(redis.Connection):  # type: ignore[misc]  # of whichever release is installed
        def _connect(self) -> socket.socket:
            ends.extend(stack.enter_context(end) for end in socket.socketpair())
            ends[-1].settimeout(self.socket_timeout)
            return ends[-1]

        def on_connect(self, **_options: object) -> None:
            self._parser.on_connect(self)

        on_connect_check_health = on_connect

    parser = getattr(redis.connection, "_RESP2Parser", None)
    options = (
        {"parser_class": parser, "protocol": 2}
        if parser
        else {"parser_class": redis.connection.PythonParser}
    )
    pool = redis.ConnectionPool(connection_class=Paired, socket_timeout=0.001, **options)
    subscriber = stack.enter_context(redis.client.PubSub(pool))
    subscriber.subscribe("news")
    return subscriber, ends[0]
