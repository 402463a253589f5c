"""Connects the Python parsers of redis-py to the target `resp`."""

from __future__ import annotations

import types
from typing import Any

import redis
from redis import _parsers


class _Socket:
    """A socket that times out once it has delivered all bytes that have arrived."""

    def __init__(self) -> None:
        self.unread = bytearray()

    def recv(self, size: int) -> bytes:
        if not self.unread:
            raise TimeoutError
        data = bytes(self.unread[:size])
        del self.unread[:size]
        return data


class Resp2Parser:
    """The parser of one connection."""

    parser_class: Any = _parsers._RESP2Parser

    def __init__(self) -> None:
        self._socket = _Socket()
        encoder = _parsers.Encoder("utf-8", "strict", decode_responses=False)
        connection = types.SimpleNamespace(_sock=self._socket, socket_timeout=1, encoder=encoder)
        self._parser = self.parser_class(socket_read_size=65536)
        self._parser.on_connect(connection)

    def feed(self, chunk: bytes) -> list[object]:
        """Return the values that the chunk completes."""
        self._socket.unread += chunk
        values = []
        try:
            while True:
                values.append(self._parser.read_response())
        except redis.TimeoutError:
            return values


class Resp3Parser(Resp2Parser):
    """The parser of a connection that has switched to RESP3."""

    parser_class = _parsers._RESP3Parser
