"""In-memory sockets, transports and event loops whose other end is a peer in the same thread.

The peer is asked for its next bytes only when the code under test waits for them. An exchange
therefore needs no system call, thread or timeout, and is deterministic.
"""

from __future__ import annotations

import asyncio
import atexit
import collections
import contextlib
import io
import selectors
import socket
import weakref
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Final, Protocol

from fuzzfarm.targets.toolkit.oracles import Violation

PATIENCE: Final = 200
"""The number of reads and writes on a closed connection after which the caller counts as stuck."""
MAX_TURNS: Final = 400
"""The number of loop iterations that one reply may take. Serving a file takes about ten."""
IDLE_TURNS: Final = 6
"""The number of consecutive idle loop iterations after which nothing more is expected."""


class Peer(Protocol):
    """The other side of one connection."""

    def received(self, data: bytes) -> None:
        """Handle `data` that the code under test has sent."""

    def wanted(self) -> bytes:
        """Return the next bytes for the code under test, or `b""` to close the connection.

        Raise TimeoutError to simulate a peer that stays silent until the client times out.
        """


class Script:
    """A peer that sends `chunks` one by one, and records everything it receives in `heard`."""

    def __init__(self, chunks: Iterable[bytes] = (), *, ends: bool = True) -> None:
        self.chunks = collections.deque(chunk for chunk in chunks if chunk)
        self.heard = bytearray()
        self.ends = ends
        """Whether the peer closes the connection after the last chunk, or keeps the reader
        waiting."""

    def received(self, data: bytes) -> None:
        """Append `data` to `heard`."""
        self.heard += data

    def wanted(self) -> bytes:
        """Return the next chunk.

        After the last chunk, return `b""` if the peer closes, and otherwise raise TimeoutError.
        """
        if self.chunks:
            return self.chunks.popleft()
        if self.ends:
            return b""
        raise TimeoutError("timed out")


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


class Writer:
    """An in-memory stand-in for `asyncio.StreamWriter`, with the methods that clients use.

    If `reader` is given, the peer's immediate reply to each write is fed to it.
    """

    def __init__(self, peer: Peer, reader: asyncio.StreamReader | None = None) -> None:
        self._peer = peer
        self._reader = reader
        self._closed = False
        self.transport = self

    def write(self, data: bytes) -> None:
        """Send `data` to the peer, and feed any reply to the reader."""
        self._peer.received(bytes(data))
        if self._reader is not None:
            with contextlib.suppress(TimeoutError):
                self._reader.feed_data(self._peer.wanted())

    def writelines(self, parts: Iterable[bytes]) -> None:
        """Send the concatenated parts to the peer in one write."""
        self.write(b"".join(map(bytes, parts)))

    async def drain(self) -> None:
        """Do nothing, because writes are not buffered."""

    def get_extra_info(self, _name: str, default: object = None) -> object:
        """Return `default`, because there is no socket."""
        return default

    def close(self) -> None:
        """Mark the writer as closed."""
        self._closed = True

    abort = close

    def is_closing(self) -> bool:
        """Return whether the writer was closed."""
        return self._closed

    async def wait_closed(self) -> None:
        """Return at once, because there is nothing to release."""


class Pipe(asyncio.Transport):
    """A transport without a socket. The peer immediately receives whatever the protocol writes."""

    def __init__(self, peer: Peer, protocol: Any = None) -> None:
        super().__init__({"peername": ("127.0.0.1", 50000), "sockname": ("127.0.0.1", 80)})
        self.wire = Wire(peer)
        self.closed = False
        self._protocol = protocol

    def write(self, data: Any) -> None:
        """Send `data` to the peer. After the connection is closed, discard it, as a socket does."""
        if not self.closed and not self.wire.closed:
            self.wire.send(data)

    def writelines(self, list_of_data: Iterable[Any]) -> None:
        """Write each item to the peer separately."""
        for data in list_of_data:
            self.write(data)

    def close(self) -> None:
        """Close the transport."""
        self.closed = True

    def abort(self) -> None:
        """Close the transport."""
        self.close()

    def write_eof(self) -> None:
        """Close the transport."""
        self.close()

    def can_write_eof(self) -> bool:
        """Return True, as a TCP transport does."""
        return True

    def is_closing(self) -> bool:
        """Return whether the transport was closed, by either side."""
        return self.closed

    def set_protocol(self, protocol: Any) -> None:
        """Deliver all further data to `protocol`."""
        self._protocol = protocol

    def get_protocol(self) -> Any:
        """Return the protocol that receives the data."""
        return self._protocol

    def pause_reading(self) -> None:
        """Do nothing, because the peer sends only when all tasks are waiting."""

    def resume_reading(self) -> None:
        """Do nothing, because reading is never paused."""

    def is_reading(self) -> bool:
        """Return True, because reading is never paused."""
        return True

    def get_write_buffer_size(self) -> int:
        """Return 0, because writes are not buffered."""
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Ignore the limits, because writes are not buffered."""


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

    def turn_until(self, done: Callable[[], bool]) -> bool:
        """Run the loop until `done()` is true. Return False if it goes idle or takes too long."""
        # asyncio has no public name for the ready queue.
        ready: Any = self._ready  # type: ignore[attr-defined]
        idle = 0
        for _ in range(MAX_TURNS):
            if done():
                return True
            idle = 0 if ready else idle + 1
            if idle > IDLE_TURNS:
                break
            self.call_soon(self.stop)
            self.run_forever()
        return done()

    def complete(self, work: Coroutine[Any, Any, Any]) -> bool:
        """Run a coroutine to completion, and propagate its exception.

        Return True if it completed. If it would wait forever, cancel it and return False.
        """
        task = self.create_task(work)
        if self.turn_until(task.done):
            task.result()
            return True
        task.cancel()
        self.turn_until(task.done)
        return False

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
