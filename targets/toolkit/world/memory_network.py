"""In-memory sockets and event loops whose other end is a peer in the same thread.

The peer is asked for its next bytes only when the code under test waits for them. An exchange
therefore needs no system call, thread or timeout, and is deterministic.
"""

from __future__ import annotations

import asyncio
import atexit
import io
import selectors
import socket
import weakref
from collections.abc import Callable
from typing import Any, Final, Protocol

from fuzzfarm.targets.toolkit.oracles import Violation

PATIENCE: Final = 200
"""The number of reads and writes on a closed connection after which the caller counts as stuck."""


class Peer(Protocol):
    """The other side of one connection."""

    def received(self, data: bytes) -> None:
        """Handle `data` that the code under test has sent."""

    def wanted(self) -> bytes:
        """Return the next bytes for the code under test, or `b""` to close the connection.

        Raise TimeoutError to simulate a peer that stays silent until the client times out.
        """


class Wire:
    """One connection, with the bytes that the peer sent and the code under test has not yet
    read."""

    __slots__ = ("buffer", "closed", "peer", "tries")

    def __init__(self, peer: Peer) -> None:
        self.peer = peer
        self.buffer = bytearray()
        self.closed = False
        self.tries = 0

    def send(self, data: bytes) -> None:
        """Pass `data` to the peer. Raise BrokenPipeError if the connection is closed."""
        if self.closed:
            self._try()
            raise BrokenPipeError(32, "Broken pipe")
        self.peer.received(bytes(data))

    def take(self, size: int) -> bytes:
        """Return up to `size` bytes from the peer, or `b""` if the connection is closed."""
        if not self.buffer and not self.closed:
            more = self.peer.wanted()
            if 0 < len(more) <= size:
                return more
            self.buffer += more
            self.closed = not more
        if not self.buffer:
            self._try()
        with memoryview(self.buffer) as buffer:
            taken = bytes(buffer[:size])
        del self.buffer[:size]
        return taken

    def _try(self) -> None:
        self.tries += 1
        if self.tries > PATIENCE:
            raise Violation(
                "memory: the subject keeps using a closed connection",
                f"it tried to read or write more than {PATIENCE} times",
                key="memory: goes on with a connection that is closed",
            )


class MemorySocket:
    """A connected, blocking socket: the methods of `socket.socket` that clients and servers use."""

    family = socket.AF_INET

    def __init__(self, peer: Peer) -> None:
        self.wire = Wire(peer)

    def sendall(self, data: Any) -> None:
        """Send all of `data` to the peer."""
        self.wire.send(data)

    def send(self, data: Any) -> int:
        """Send all of `data` to the peer, and return its length."""
        self.wire.send(data)
        return len(data)

    def recv(self, size: int) -> bytes:
        """Return up to `size` bytes, or `b""` at the end of the stream."""
        return self.wire.take(size)

    def recv_into(self, buffer: Any, size: int = 0) -> int:
        """Read up to `size` bytes (by default, as many as fit) into `buffer`. Return the count."""
        view = memoryview(buffer)
        taken = self.wire.take(size or len(view))
        view[: len(taken)] = taken
        return len(taken)

    def makefile(self, *_arguments: object, **_options: object) -> io.BufferedReader:
        """Return a buffered binary file that reads from the peer."""
        return io.BufferedReader(_Raw(self))

    def settimeout(self, _seconds: float | None) -> None:
        """Ignore the timeout, because no operation on this socket takes time."""

    def setsockopt(self, *_arguments: object) -> None:
        """Ignore the socket option."""

    def gettimeout(self) -> None:
        """Return None, because this socket has no timeout."""

    def fileno(self) -> int:
        """Return -1, because this socket has no file descriptor."""
        return -1

    def shutdown(self, _how: int) -> None:
        """Close the connection in both directions, and discard unread bytes."""
        self.wire.closed = True
        self.wire.buffer.clear()

    def close(self) -> None:
        """Close the connection in both directions, and discard unread bytes."""
        self.shutdown(0)


class _Raw(io.RawIOBase):
    def __init__(self, end: MemorySocket) -> None:
        super().__init__()
        self._end = end

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._end.recv_into(buffer)


class Loop(asyncio.SelectorEventLoop):
    """An event loop that runs executor calls inline and records exceptions that nobody awaits."""

    def __init__(self, selector: selectors.BaseSelector | None = None) -> None:
        super().__init__(selector)
        self.trouble: BaseException | None = None
        self.set_exception_handler(self._note)
        # Servers and clients keep their loop until the process exits, so close it then.
        atexit.register(_close, weakref.ref(self))

    def __del__(self) -> None:
        """Close the loop, so that its owner need not. Nothing outside the process depends on it."""
        if not self.is_closed():
            self.close()

    def run_in_executor(  # type: ignore[override]
        self, _executor: Any, func: Callable[..., Any], *args: Any
    ) -> Any:
        """Call `func` immediately, and return a completed future with its result or exception."""
        future = self.create_future()
        try:
            future.set_result(func(*args))
        except StopIteration as error:
            future.set_exception(RuntimeError(repr(error)))
        # As with a thread, the code that awaits the future gets the exception.
        except Exception as error:
            future.set_exception(error)
        return future

    def take_trouble(self) -> BaseException | None:
        """Return and clear the last exception that nobody awaited. Return None if there is none."""
        trouble, self.trouble = self.trouble, None
        return trouble

    def _note(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception")
        if isinstance(error, BaseException):
            self.trouble = error


def _close(loop: weakref.ref[Loop]) -> None:
    found = loop()
    if found is not None:
        found.close()
