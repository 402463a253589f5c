"""The `cancel` check: the reply to a cancelled request never goes to the next request.

The client's task is cancelled after the server has received the request, when none, part or all of
the reply has been sent. The client may reconnect, drain the connection or raise an error, but the
next command must not return the old reply.

An input is a byte of connection options, and then two bytes for each step. The first selects
whether the request is cancelled, and after how many reply bytes. The second selects the number of
commands, and whether they are pipelined.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
from collections.abc import Awaitable, Callable
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Frame
from fuzzfarm.targets.resp.reference.parser import Decoder
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

MAX_STEPS: Final = 6
"""The maximum number of steps that one input describes."""
PATIENCE_S: Final = 2.0
"""The timeout for one step. A reply on loopback takes well under a millisecond."""


TICK_S: Final = 0.05
MAX_GAP_S: Final = 0.5
"""The longest normal gap between two clock readings, which occur at least once per tick.

A longer gap means that the process was paused, as workers are between their time slices.
"""


class _Loop(asyncio.SelectorEventLoop):
    """An event loop whose clock stops while the process is paused, so pauses cause no timeouts."""

    def __init__(self) -> None:
        self._seen: float | None = None
        self._paused_s = 0.0
        super().__init__()
        self._tick()

    def time(self) -> float:
        """Return the monotonic time in seconds, minus the time for which the process was paused."""
        now = super().time()
        if self._seen is not None and now - self._seen > MAX_GAP_S:
            self._paused_s += now - self._seen
        self._seen = now
        return now - self._paused_s

    def _tick(self) -> None:
        self.call_later(TICK_S, self._tick)


@dataclasses.dataclass(frozen=True, slots=True)
class AsyncClient:
    """The adapter for one asyncio client. `errors` lists the exceptions that it documents."""

    connect: Callable[[str, int, int], Any]
    """`connect(host, port, way)` returns a client. The bits of `way` select connection options."""
    echo: Callable[[Any, list[bytes], bool], Awaitable[list[bytes]]]
    """`echo(client, values, pipelined)` sends ECHO for each value and returns the replies."""
    close: Callable[[Any], Awaitable[None]]
    errors: tuple[type[BaseException], ...]


class Cancelled(NamedTuple):
    """A request that was cancelled."""

    commands: int
    is_pipelined: bool
    given_bytes: int
    """The size of the part of the reply that the server had sent."""


class _Server:
    """A mock server that answers every command and can delay part of the reply to an ECHO.

    If `hold_at` is set, it sends that many bytes of the reply, and the rest once `go_on` is set.
    """

    def __init__(self) -> None:
        self.hold_at: int | None = None
        self.seen = asyncio.Event()
        self.go_on = asyncio.Event()
        self._writers: set[asyncio.StreamWriter] = set()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve one connection until either side closes it."""
        self._writers.add(writer)
        decoder = Decoder(resp3=True)
        with contextlib.suppress(ConnectionError):
            while chunk := await reader.read(1 << 16):
                for frame in decoder.feed(chunk):
                    await self._answer(writer, _words(frame))
        writer.close()

    async def _answer(self, writer: asyncio.StreamWriter, words: list[bytes]) -> None:
        reply = _reply(words)
        if words[:1] == [b"ECHO"] and self.hold_at is not None:
            given = min(self.hold_at, len(reply))
            self.hold_at = None
            writer.write(reply[:given])
            self.seen.set()
            await self.go_on.wait()
            reply = reply[given:]
        if not writer.is_closing():
            writer.write(reply)

    def close(self) -> None:
        """Close all connections."""
        self.go_on.set()
        for writer in self._writers:
            writer.close()


def _words(frame: Frame) -> list[bytes]:
    items = frame.items if isinstance(frame, Array) else ()
    return [item.data for item in items if isinstance(item, Bulk)]


def _reply(words: list[bytes]) -> bytes:
    name = words[0].upper() if words else b""
    if name == b"ECHO":
        return b"$%d\r\n%s\r\n" % (len(words[1]), words[1])
    if name == b"HELLO":
        kind, proto = (b"%2", b"3") if words[1:2] == [b"3"] else (b"*4", b"2")
        return kind + b"\r\n$6\r\nserver\r\n$4\r\nfuzz\r\n$5\r\nproto\r\n:" + proto + b"\r\n"
    if name == b"PING":
        return b"+PONG\r\n"
    if name == b"EXEC":
        return b"*0\r\n"
    return b"+OK\r\n"


def check(data: bytes, subject: AsyncClient) -> None:
    """Raise Violation if a command returns the reply to another command.

    Exceptions that the client does not document propagate and count as crashes.
    """
    loop = _Loop()
    try:
        loop.run_until_complete(asyncio.wait_for(_talk(data, subject), PATIENCE_S * MAX_STEPS))
    finally:
        left = asyncio.all_tasks(loop)
        for task in left:
            task.cancel()
        if left:
            loop.run_until_complete(asyncio.wait(left))
        loop.close()


async def _talk(data: bytes, subject: AsyncClient) -> None:
    server = _Server()
    listening = await asyncio.start_server(server.serve, "127.0.0.1", 0)
    host, port = listening.sockets[0].getsockname()[:2]
    client = subject.connect(host, port, data[0] if data else 0)
    try:
        for number, step in enumerate(data[1 : 1 + 2 * MAX_STEPS : 2]):
            more = data[2 + 2 * number] if len(data) > 2 + 2 * number else 0
            values = [b"%d-%d" % (number, part) for part in range(1 + more % 3)]
            if step & 1:
                await _given_up(server, subject, client, (values, bool(more & 4), step >> 1))
            else:
                await _answered(subject, client, values, bool(more & 4))
    finally:
        server.close()
        with contextlib.suppress(*subject.errors):
            await asyncio.wait_for(subject.close(client), PATIENCE_S)
        listening.close()


async def _given_up(
    server: _Server, subject: AsyncClient, client: Any, step: tuple[list[bytes], bool, int]
) -> None:
    """Send a request, and cancel it once the server has sent the given number of reply bytes."""
    values, pipelined, given = step
    note(f"{_request(pipelined)} cancelled after up to {given} reply bytes", values)
    attempts.record(Cancelled(len(values), pipelined, given))
    server.hold_at = given
    server.seen.clear()
    server.go_on.clear()
    task = asyncio.ensure_future(subject.echo(client, values, pipelined))
    seen = asyncio.ensure_future(server.seen.wait())
    await asyncio.wait({task, seen}, timeout=PATIENCE_S, return_when=asyncio.FIRST_COMPLETED)
    seen.cancel()
    await asyncio.sleep(0)
    task.cancel()
    server.hold_at = None
    server.go_on.set()  # so that a client which ignores the cancellation does not hang
    with contextlib.suppress(asyncio.CancelledError, *subject.errors):
        _require_own(await task, values, pipelined)


async def _answered(
    subject: AsyncClient, client: Any, values: list[bytes], pipelined: bool
) -> None:
    note(f"{_request(pipelined)} awaited", values)
    with contextlib.suppress(*subject.errors):
        replies = await asyncio.wait_for(subject.echo(client, values, pipelined), PATIENCE_S)
        _require_own(replies, values, pipelined)


def _request(pipelined: bool) -> str:
    return "pipeline of ECHO commands" if pipelined else "ECHO commands"


def _require_own(replies: list[bytes], values: list[bytes], pipelined: bool) -> None:
    if replies != values:
        what = "a pipeline" if pipelined else "a command"
        violation = Violation(
            f"cancel: {what} returns the reply to a cancelled request",
            key=f"cancel: {what} gets the reply to what was given up",
            expected=values,
            actual=replies,
            facts=pipelined,
        )
        raise rules.OWN_REPLY.broken(violation)
