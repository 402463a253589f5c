"""The MySQL client that the checks use, which can send any command in chunks of any size."""

from __future__ import annotations

import asyncio
import dataclasses
import itertools
from collections.abc import Generator, Iterator, Sequence
from typing import ClassVar, Final, TypeVar, cast

from fuzzfarm.targets.mysql.reference import results
from fuzzfarm.targets.mysql.reference.results import ResultSet, Row, ServerError
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.toolkit.oracles import Violation

T = TypeVar("T")
MOST_CUTS: Final = 40
"""The number of chunks after which the remaining bytes are sent as one chunk."""


@dataclasses.dataclass(frozen=True, slots=True)
class Answer:
    """The results of one command, and the error that ended them, if any."""

    results: tuple[ResultSet, ...] = ()
    error: ServerError | None = None

    @property
    def rows(self) -> tuple[Row, ...]:
        """The rows of all results."""
        return tuple(row for result in self.results for row in result.rows)


class Client:
    """An authenticated connection. Its methods can raise Lost and ProtocolError."""

    last_command: ClassVar[bytes | None] = None
    """The last command that any client sent, for the message if a server dies."""

    def __init__(self, line: wire.Line, welcome: bytes) -> None:
        self.line = line
        self.welcome = Answer((results.read_ok(welcome),))
        self.status = self.welcome.results[0].status
        """The most recent status flags from the server."""

    async def send(self, command: bytes, cuts: Sequence[int] = ()) -> None:
        """Send a command in chunks, cycling through the sizes in `cuts`.

        After `MOST_CUTS` chunks, or if `cuts` is empty, send the rest at once.
        """
        Client.last_command = command
        self.line.sequence = 0
        for piece in pieces(self.line.framed(command), cuts):
            await self.line.send(piece)
            if cuts:
                await give_way()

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
        return Answer(tuple(found), failed)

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

    async def value(self, expression: str) -> bytes | None:
        """Return the first value of `SELECT expression`. Raise ServerError if it fails."""
        rows = await self.rows(f"SELECT {expression}")
        if not rows:
            raise Violation(
                "mysql_proxy: a SELECT of one value returns no row",
                expression,
                key="mysql_proxy: a reply lacks its row",
            )
        return rows[0][0]

    async def prepare(self, text: str) -> int:
        """Prepare a statement and return its ID. Raise ServerError if that fails."""
        await self.send(wire.PREPARE + text.encode())
        return (await self._read(results.read_prepared()))[0]

    async def change_user(self, login: wire.Login) -> Answer:
        """Send COM_CHANGE_USER and return the reply. Raise ServerError if it is rejected."""
        done = results.read_ok(await wire.change_user(self.line, login))
        self.status = done.status
        return Answer((done,))

    async def _read(self, reader: Generator[None, bytes, T]) -> T:
        next(reader)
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
