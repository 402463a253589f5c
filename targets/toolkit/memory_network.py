"""A network in memory: sockets, transports and event loops whose other end is a peer in one thread.

The peer is asked for its next bytes only when the code under test waits for them, so that a
conversation takes no system call, no thread and no time-out, and goes the same way every time.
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
"""Reads from a closed connection that may be tried before the reader counts as stuck."""
MAX_TURNS: Final = 400
"""Turns of the loop that one answer may take; a file that a server sends takes about ten."""
IDLE_TURNS: Final = 6
"""Turns without anything ready after which nothing more will happen."""


class Peer(Protocol):
    """The other side of one connection."""

    def received(self, data: bytes) -> None:
        """The code under test sent `data`."""

    def wanted(self) -> bytes:
        """The code under test waits: what it gets next; nothing: the connection is closed.

        TimeoutError: nothing comes for so long that a client or its user loses patience.
        """


class Script:
    """A peer that says `chunks` one by one, whatever it hears, and keeps that in `heard`."""

    def __init__(self, chunks: Iterable[bytes] = (), *, ends: bool = True) -> None:
        self.chunks = collections.deque(chunk for chunk in chunks if chunk)
        self.heard = bytearray()
        self.ends = ends
        """Whether it closes the connection behind the last chunk, or keeps the reader waiting."""

    def received(self, data: bytes) -> None:
        """Keep `data`."""
        self.heard += data

    def wanted(self) -> bytes:
        """Chunk that is next; TimeoutError behind the last one, if the connection stays open."""
        if self.chunks:
            return self.chunks.popleft()
        if self.ends:
            return b""
        raise TimeoutError("timed out")


class Wire:
    """One connection: bytes that the peer sent and the code under test has not read yet."""

    __slots__ = ("buffer", "closed", "peer", "tries")

    def __init__(self, peer: Peer) -> None:
        self.peer = peer
        self.buffer = bytearray()
        self.closed = False
        self.tries = 0

    def send(self, data: bytes) -> None:
        """BrokenPipeError once the connection is closed."""
        if self.closed:
            self._try()
            raise BrokenPipeError(32, "Broken pipe")
        self.peer.received(bytes(data))

    def take(self, size: int) -> bytes:
        """At most `size` bytes; none: the connection is closed."""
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
            raise Violation("memory: goes on with a connection that is closed")


class MemorySocket:
    """A connected, blocking socket: the methods of `socket.socket` that clients and servers use."""

    family = socket.AF_INET

    def __init__(self, peer: Peer) -> None:
        self.wire = Wire(peer)

    def sendall(self, data: Any) -> None:
        """Give all bytes to the peer."""
        self.wire.send(data)

    def send(self, data: Any) -> int:
        """Give all bytes to the peer; how many they are."""
        self.wire.send(data)
        return len(data)

    def recv(self, size: int) -> bytes:
        """Up to `size` bytes; empty at the end."""
        return self.wire.take(size)

    def recv_into(self, buffer: Any, size: int = 0) -> int:
        """Up to `size` bytes (or as many as fit) into a buffer; how many they are."""
        view = memoryview(buffer)
        taken = self.wire.take(size or len(view))
        view[: len(taken)] = taken
        return len(taken)

    def makefile(self, *_arguments: object, **_options: object) -> io.BufferedReader:
        """A file that reads from the peer."""
        return io.BufferedReader(_Raw(self))

    def settimeout(self, _seconds: float | None) -> None:
        """Ignored: nothing here takes time."""

    def setsockopt(self, *_arguments: object) -> None:
        """Ignored."""

    def gettimeout(self) -> None:
        """Time-outs do not exist here."""

    def fileno(self) -> int:
        """Descriptor, always -1: the kernel knows no such socket."""
        return -1

    def shutdown(self, _how: int) -> None:
        """End the connection: nothing more is sent or received."""
        self.wire.closed = True
        self.wire.buffer.clear()

    def close(self) -> None:
        """End the connection: nothing more is sent or received."""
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
    """A stream writer: the methods of `asyncio.StreamWriter` that connections use. Answers that the
    peer gives at once go to `reader`; None: nothing is read from it."""

    def __init__(self, peer: Peer, reader: asyncio.StreamReader | None = None) -> None:
        self._peer = peer
        self._reader = reader
        self._closed = False
        self.transport = self

    def write(self, data: bytes) -> None:
        """Give all bytes to the peer."""
        self._peer.received(bytes(data))
        if self._reader is not None:
            with contextlib.suppress(TimeoutError):
                self._reader.feed_data(self._peer.wanted())

    def writelines(self, parts: Iterable[bytes]) -> None:
        """Give all parts to the peer, as one."""
        self.write(b"".join(map(bytes, parts)))

    async def drain(self) -> None:
        """Do nothing: all is written at once."""

    def get_extra_info(self, _name: str, default: object = None) -> object:
        """There is no socket."""
        return default

    def close(self) -> None:
        """Nothing was opened."""
        self._closed = True

    abort = close

    def is_closing(self) -> bool:
        """Whether it was closed."""
        return self._closed

    async def wait_closed(self) -> None:
        """Nothing was opened."""


class Pipe(asyncio.Transport):
    """A transport without a socket: what a protocol writes, its peer hears at once."""

    def __init__(self, peer: Peer, protocol: Any = None) -> None:
        super().__init__({"peername": ("127.0.0.1", 50000), "sockname": ("127.0.0.1", 80)})
        self.wire = Wire(peer)
        self.closed = False
        self._protocol = protocol

    def write(self, data: Any) -> None:
        """Give all bytes to the peer; after the end they are lost, as on a socket."""
        if not self.closed and not self.wire.closed:
            self.wire.send(data)

    def writelines(self, list_of_data: Iterable[Any]) -> None:
        """Give each of them to the peer."""
        for data in list_of_data:
            self.write(data)

    def close(self) -> None:
        """End the stream."""
        self.closed = True

    def abort(self) -> None:
        """End the stream."""
        self.close()

    def write_eof(self) -> None:
        """End the stream."""
        self.close()

    def can_write_eof(self) -> bool:
        """Whether one side can end alone, as TCP can: yes."""
        return True

    def is_closing(self) -> bool:
        """Whether it was closed, by either side."""
        return self.closed

    def set_protocol(self, protocol: Any) -> None:
        """Let this protocol get what comes from now on."""
        self._protocol = protocol

    def get_protocol(self) -> Any:
        """The protocol that gets what comes."""
        return self._protocol

    def pause_reading(self) -> None:
        """Ignored: the peer speaks only when all wait."""

    def resume_reading(self) -> None:
        """Ignored: the peer speaks only when all wait."""

    def is_reading(self) -> bool:
        """Always."""
        return True

    def get_write_buffer_size(self) -> int:
        """Bytes left to write: none."""
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Ignored: nothing is ever left to write."""


class Loop(asyncio.SelectorEventLoop):
    """The usual event loop, but blocking calls run in place instead of in a thread, and exceptions
    that nobody awaits are kept."""

    def __init__(self, selector: selectors.BaseSelector | None = None) -> None:
        super().__init__(selector)
        self.trouble: BaseException | None = None
        self.set_exception_handler(self._note)
        # Whatever has it, a server or a client, has it for as long as the process lives.
        atexit.register(_close, weakref.ref(self))

    def __del__(self) -> None:
        """Nobody has to close it: nothing outside of the process depends on it."""
        if not self.is_closed():
            self.close()

    def run_in_executor(  # type: ignore[override]
        self, _executor: Any, func: Callable[..., Any], *args: Any
    ) -> Any:
        """Run `func` now; the future is done when this returns."""
        future = self.create_future()
        try:
            future.set_result(func(*args))
        except StopIteration as error:
            future.set_exception(RuntimeError(repr(error)))
        except Exception as error:  # what a thread raises belongs to whoever awaits it
            future.set_exception(error)
        return future

    def turn_until(self, done: Callable[[], bool]) -> bool:
        """Let the loop run until `done()`; False when it has nothing to do, or too long."""
        # The loop names its queue nowhere in public.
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
        """Run a coroutine to its end; its exception escapes. False: it waits for ever."""
        task = self.create_task(work)
        if self.turn_until(task.done):
            task.result()
            return True
        task.cancel()
        self.turn_until(task.done)
        return False

    def take_trouble(self) -> BaseException | None:
        """The last exception that nobody awaited, once."""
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
