"""The MySQL client that the checks use, which can send any command in chunks of any size."""

from __future__ import annotations

import asyncio
import contextlib
import enum
import itertools
from collections.abc import Generator, Iterator, Sequence
from typing import ClassVar, Final, TypeVar, cast

from fuzzfarm.targets.mysql.reference import results
from fuzzfarm.targets.mysql.reference.results import ResultSet, Row, ServerError
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.transcript import KEPT_BYTES, Answer, Entry, Transcript

T = TypeVar("T")
MOST_CUTS: Final = 40
"""The number of chunks after which the remaining bytes are sent as one chunk."""


class Ending(enum.StrEnum):
    """The ways in which a client can end its connection."""

    QUIT = "quit"
    CLOSE = "close"
    RESET = "reset"


class NoRowError(Exception):
    """A SELECT of one value has returned no row."""


class Client:
    """An authenticated connection. Its methods can raise Lost and ProtocolError."""

    last_command: ClassVar[bytes | None] = None
    """The last command that any client sent, for the message if a server dies."""

    def __init__(self, line: wire.Line, welcome: bytes) -> None:
        self.line = line
        self.welcome = Answer((results.read_ok(welcome),))
        self.status = self.welcome.results[0].status
        """The most recent status flags from the server."""
        self.transcript: Transcript | None = None
        """The record of the commands, which only clients of the proxy have."""
        self.latest = Entry(0)
        self.label = ""
        """The name of the step that the next commands belong to, if they do not show it."""

    async def send(self, command: bytes, cuts: Sequence[int] = ()) -> None:
        """Send a command in chunks, cycling through the sizes in `cuts`.

        After `MOST_CUTS` chunks, or if `cuts` is empty, send the rest at once.
        """
        Client.last_command = command
        self._record(command)
        self.line.sequence = 0
        with self._waiting():
            for piece in pieces(self.line.framed(command), cuts):
                await self.line.send(piece)
                if cuts:
                    await give_way()

    async def send_half(self) -> None:
        """Send the beginning of a query, whose header announces more bytes."""
        self._record(action="sends a part of a packet")
        with self._waiting():
            await self.line.send(b"\x20\0\0\0" + wire.QUERY + b"SET @a = 9")

    async def read_beginning(self) -> None:
        """Read only the first packet of a reply."""
        with self._waiting():
            await self.line.read()
        self.latest.outcome = "(the client reads only the first packet)"

    async def end(self, ending: Ending) -> None:
        """End the connection."""
        if ending is Ending.RESET:
            self.reset()
            return
        if ending is Ending.QUIT:
            await self.send(wire.QUIT)
        else:
            self._record(action="closes its socket")
        self.line.close()

    def reset(self) -> None:
        """End the connection with a TCP reset, unless it has ended."""
        if self.line.is_open:
            self._record(action="resets its socket")
        self.line.abort()

    async def answer(self, *, binary: bool = False) -> Answer:
        """Read the reply to the command that was sent last."""
        found: list[ResultSet] = []
        failed = None
        try:
            await self._read(results.read_reply(found, binary=binary))
        except ServerError as error:
            failed = error.with_traceback(None)
        if found:
            self.status = found[-1].status
        answer = self.latest.outcome = Answer(tuple(found), failed)
        return answer

    async def ask(self, command: bytes) -> Answer:
        """Send a command and return its reply."""
        await self.send(command)
        return await self.answer(binary=command[:1] == wire.EXECUTE)

    async def rows(self, text: str) -> tuple[Row, ...]:
        """Run SQL text and return its rows. Raise ServerError if it fails."""
        answer = await self.ask(wire.QUERY + text.encode())
        if answer.error is not None:
            raise answer.error
        return answer.rows

    async def row(self, expressions: str) -> Row:
        """Return the first row of `SELECT expressions`. Raise ServerError or NoRowError."""
        rows = await self.rows(f"SELECT {expressions}")
        if not rows:
            raise NoRowError
        return rows[0]

    async def value(self, expression: str) -> bytes | None:
        """Return the first value of `SELECT expression`. Raise ServerError or NoRowError."""
        return (await self.row(expression))[0]

    async def prepare(self, text: str) -> int:
        """Prepare a statement and return its ID. Raise ServerError if that fails."""
        await self.send(wire.PREPARE + text.encode())
        number = (await self._read(results.read_prepared()))[0]
        self.latest.outcome = f"statement {number}"
        return number

    async def change_user(self, login: wire.Login) -> Answer:
        """Send COM_CHANGE_USER and return the reply. Raise ServerError if it is rejected."""
        self._record(wire.CHANGE_USER)
        with self._waiting():
            done = results.read_ok(await wire.change_user(self.line, login))
        self.status = done.status
        answer = self.latest.outcome = Answer((done,))
        return answer

    def _record(self, command: bytes = b"", action: str = "") -> None:
        label = self.label if command else ""
        self.latest = Entry(self.latest.client, command[:KEPT_BYTES], len(command), action, label)
        if self.transcript is not None:
            self.transcript.add(self.latest)

    @contextlib.contextmanager
    def _waiting(self) -> Iterator[None]:
        entry = self.latest
        entry.is_waiting = True
        try:
            yield
        except Exception as error:  # recorded, so that a failure can name its step
            entry.outcome = error
            raise
        finally:
            entry.is_waiting = False

    async def _read(self, reader: Generator[None, bytes, T]) -> T:
        next(reader)
        with self._waiting():
            while True:
                payload = await self.line.read()
                try:
                    reader.send(payload)
                except StopIteration as end:
                    return cast(T, end.value)


def pieces(data: bytes, cuts: Sequence[int]) -> Iterator[bytes]:
    """Yield `data` in chunks, cycling through the sizes in `cuts`."""
    at = 0
    for size in itertools.islice(itertools.cycle(cuts), MOST_CUTS):
        if at + size >= len(data):
            break
        yield data[at : at + size]
        at += size
    yield data[at:]


async def give_way(turns: int = 2) -> None:
    """Yield to the event loop a few times, so that other tasks can read what was sent."""
    for _ in range(turns):
        await asyncio.sleep(0)
