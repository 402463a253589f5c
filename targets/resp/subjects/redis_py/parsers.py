"""The adapters of the pure-Python parsers of redis-py, whose modules differ between releases."""

from __future__ import annotations

import importlib
import inspect
from collections.abc import Callable
from types import ModuleType
from typing import Any, Final

from fuzzfarm.targets.resp.inputs.frames import Frame, ProtocolError
from fuzzfarm.targets.resp.interface import RESP3, Implementation, Style, incremental
from fuzzfarm.targets.resp.subjects.client_values import to_frame
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket, Peer, Script

REDIS_MERGES: Final = frozenset({"simple as bulk", "error without text"})
"""The distinctions that redis-py loses.

It returns bytes for both simple and bulk strings, and maps errors to exception classes without
their code.
"""
REDIS3_MERGES: Final = REDIS_MERGES | {
    "verbatim as bulk",
    "big number as integer",
    "set as array",
    "push as array",
    "bulk error as error",
    "map as dictionary",
}


class _Connection:
    """A stand-in for a redis-py connection, with the attributes that its parsers read."""

    socket_timeout = 0.1

    def __init__(self, peer: Peer, encoder: object) -> None:
        self._sock = MemorySocket(peer)
        self.encoder = encoder


PUSH_HANDLERS: Final = (
    "push_handler_func",
    "pubsub_push_handler_func",
    "invalidation_push_handler_func",
)
"""The push handler attributes of redis-py's parsers, by release. Unhandled pushes are dropped."""


class ConnectedParser:
    """A redis-py parser that is attached to a connection and reads replies without decoding
    them."""

    def __init__(self, parser_class: type[Any], connection: object, *, pushes: bool) -> None:
        self.parser = parser_class(65536)
        self.parser.on_connect(connection)
        self._options: dict[str, bool] = {"disable_decoding": True}
        if pushes:
            # Without `push_request`, the parser passes a push to its handler and skips it.
            self._options["push_request"] = True
            handle = getattr(self.parser, "handle_push_response", None)
            taken = _later if inspect.iscoroutinefunction(handle) else _now
            for name in PUSH_HANDLERS:
                if hasattr(self.parser, name):
                    setattr(self.parser, name, taken)

    def read(self) -> Any:
        """Return the next reply, or a coroutine for it if the parser is asynchronous."""
        return self.parser.read_response(**self._options)


async def _later(response: Any) -> Any:
    return response


def _now(response: Any) -> Any:
    return response


class RedisDecoder:
    """A decoder that runs a redis-py parser on an in-memory socket with a read timeout."""

    def __init__(
        self, parser_class: type[Any], errors: ModuleType, encoder: object, *, resp3: bool
    ) -> None:
        self._errors = errors
        self._server = Script(ends=False)
        connection = _Connection(self._server, encoder)
        self._connected = ConnectedParser(parser_class, connection, pushes=resp3)

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the frames that it completes."""
        if chunk:
            self._server.chunks.append(chunk)
        frames: list[Frame] = []
        try:
            while True:
                frames.append(to_frame(self._connected.read()))
        except (self._errors.TimeoutError, TimeoutError):  # connections handle both
            return frames
        except self._errors.RedisError as error:
            raise ProtocolError(str(error), tuple(frames)) from error


def _redis(parser: str, *, resp3: bool) -> Callable[[], RedisDecoder]:
    """Return a factory of decoders for the class named `parser`, or its equivalent before 5.0."""
    redis_connection = importlib.import_module("redis.connection")
    errors = importlib.import_module("redis.exceptions")
    try:
        parsers: ModuleType = importlib.import_module("redis._parsers")
        parser_class = getattr(parsers, parser)
        encoder_class = parsers.Encoder
    except ModuleNotFoundError:  # before redis-py 5.0
        if resp3:
            raise
        parser_class = redis_connection.PythonParser
        encoder_class = redis_connection.Encoder
    encoder = encoder_class("utf-8", "strict", False)
    return lambda: RedisDecoder(parser_class, errors, encoder, resp3=resp3)


def redis_py() -> Implementation:
    """Return the adapter for redis-py's pure-Python RESP2 parser."""
    return Implementation(
        name="redis-py",
        read=incremental(_redis("_RESP2Parser", resp3=False)),
        merges=REDIS_MERGES,
        modules=("redis._parsers", "redis.connection"),
    )


def redis_py_resp3() -> Implementation:
    """Return the adapter for redis-py's pure-Python RESP3 parser."""
    return Implementation(
        name="redis-py-resp3",
        read=incremental(_redis("_RESP3Parser", resp3=True)),
        features=RESP3,
        style=Style(misreads_null=True),
        merges=REDIS3_MERGES,
        modules=("redis._parsers", "redis.connection"),
    )
