"""Connects the package to the target `resp`."""

from types import SimpleNamespace

import redis
from redis.connection import Encoder, PythonParser


class Parser:
    """The package's Python parser, on a stand-in for a socket that holds the chunks."""

    def __init__(self):
        self._unread = b""
        self._parser = PythonParser(socket_read_size=65536)
        encoder = Encoder("utf-8", "strict", decode_responses=False)
        self._parser.on_connect(SimpleNamespace(_sock=self, socket_timeout=1, encoder=encoder))

    def recv(self, size):
        """Hand out the unread bytes, or time out as a socket does."""
        if not self._unread:
            raise TimeoutError
        data, self._unread = self._unread[:size], self._unread[size:]
        return data

    def feed(self, chunk):
        """Return the values that the chunk completes."""
        self._unread += chunk
        values = []
        try:
            while True:
                values.append(self._parser.read_response())
        except redis.TimeoutError:
            return values
