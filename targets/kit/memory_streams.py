"""The stand-ins for a file, a socket and an asyncio stream, from which the user's code reads."""

from __future__ import annotations

import io
import itertools
from collections.abc import Sequence


class Stream(io.BytesIO):
    """A file and a socket in one. Like a socket, `recv` returns at most the rest of a chunk."""

    def __init__(self, chunks: Sequence[bytes]) -> None:
        super().__init__(b"".join(chunks))
        self._ends = list(itertools.accumulate(map(len, chunks), initial=0))
        self.has_ended = False
        """Whether a read has asked for more bytes than were left."""
        self.is_socket = False
        """Whether the code has used it as a socket."""

    def __repr__(self) -> str:
        return f"io.BytesIO({self.getvalue()!r})"

    def read(self, size: int | None = -1, /) -> bytes:
        """Return at most `size` bytes, whatever the chunks are."""
        data = super().read(size)
        self.has_ended |= size is None or not 0 <= size <= len(data)
        return data

    def readline(self, size: int | None = -1, /) -> bytes:
        """Return the next line, or the rest of the stream."""
        line = super().readline(size)
        self.has_ended |= not line.endswith(b"\n") and self.tell() == self._ends[-1]
        return line

    def recv(self, size: int, _flags: int = 0, /) -> bytes:
        """Return at most `size` bytes of the current chunk."""
        self.is_socket = True
        end = next((end for end in self._ends if end > self.tell()), None)
        return self.read(size if end is None else min(size, end - self.tell()))


class AsyncStream:
    """The reading methods of `asyncio.StreamReader`."""

    def __init__(self, stream: Stream) -> None:
        self.stream = stream

    def __repr__(self) -> str:
        return f"<StreamReader of {self.stream.getvalue()!r}>"

    def getvalue(self) -> bytes:
        """Return the whole stream, for the description of a call."""
        return self.stream.getvalue()

    async def read(self, n: int = -1) -> bytes:
        """Return at most `n` bytes of the current chunk, or else all that are left."""
        return self.stream.read() if n < 0 else self.stream.recv(n)

    async def readline(self) -> bytes:
        """Return the next line, or the rest of the stream."""
        return self.stream.readline()

    async def readexactly(self, n: int) -> bytes:
        """Return `n` bytes, or raise IncompleteReadError."""
        if n < 0:
            raise ValueError("readexactly size can not be less than zero")
        return self._complete(self.stream.read(n), n)

    async def readuntil(self, separator: bytes = b"\n") -> bytes:
        """Return the bytes up to a separator, or raise IncompleteReadError."""
        start = self.stream.tell()
        end = self.stream.getvalue().find(separator, start)
        return self._complete(self.stream.read(-1 if end < 0 else end + len(separator) - start))

    def at_eof(self) -> bool:
        """Return whether no bytes are left."""
        return self.stream.tell() == len(self.stream.getbuffer())

    def _complete(self, data: bytes, expected: int | None = None) -> bytes:
        if self.stream.has_ended:
            import asyncio  # it is slow to import, and most readers do without it

            raise asyncio.IncompleteReadError(data, expected)
        return data
