"""The `pubsub` check: a subscriber receives its messages and recovers from malformed replies.

Applications typically read messages in a loop and log any errors. If a malformed reply stays in the
client's buffer, that loop spins forever and no further message arrives.
"""

from __future__ import annotations

import contextlib
import importlib
import socket
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, encode
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

MOST_BYTES: Final = 200
"""The number of input bytes that are sent.

This check shares the parsers' seeds, which can be long.
"""


class Lost(NamedTuple):
    """The facts of a message that has not arrived intact."""

    payload: bytes


def check(data: bytes, _subject: object) -> None:
    """Send `data` to a subscriber as the payload of a message, and then as raw bytes.

    Raise Violation if the message does not arrive intact, or if the raw bytes cause more messages
    and errors than they have lines.
    """
    data = data[:MOST_BYTES]
    with rules.SUBSCRIBER, contextlib.ExitStack() as stack:
        subscriber, server = _subscribed(stack)
        sent = encode(Array((Bulk(b"message"), Bulk(b"news"), Bulk(data)))) + data
        note("sent to the subscriber (a valid message, then the input)", sent)
        server.sendall(sent)
        first = subscriber.get_message()
        if first is None or first["data"] != data:
            raise Violation(
                "pubsub: a message does not arrive as it was sent",
                expected=data,
                actual=first and first["data"],
                facts=Lost(data),
            )
        for _ in range(data.count(b"\n") + 3):
            try:
                last = subscriber.get_message()
            except Exception as error:  # the `parse` check tests which errors are allowed
                last = error
        # An incomplete reply causes a timeout on every call, which is correct.
        timeouts = (TimeoutError, importlib.import_module("redis").TimeoutError)
        if last is not None and not isinstance(last, timeouts):
            raise Violation(
                "pubsub: get_message() is stuck on one reply and repeats it on every call",
                f"{last!r:.100}",
                key="pubsub: one reply is read again and again",
            )


def _subscribed(stack: contextlib.ExitStack) -> tuple[Any, socket.socket]:
    """Return a subscribed `PubSub` that uses redis-py's Python parser, and the server's socket."""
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
