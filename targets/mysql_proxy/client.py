"""The client of the checks: any command, sent in any pieces, and all that its reply says."""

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
"""Pieces at the beginning of some bytes; the rest is one."""


@dataclasses.dataclass(frozen=True, slots=True)
class Answer:
    """The results of one command, and the error that ended them."""

    results: tuple[ResultSet, ...] = ()
    error: ServerError | None = None

    @property
    def rows(self) -> tuple[Row, ...]:
        """Rows of all results."""
        return tuple(row for result in self.results for row in result.rows)


class Client:
    """One connection that is logged in. Its methods raise Lost and ProtocolError."""

    last_command: ClassVar[bytes | None] = None
    """The last command that any client sent, for the message if a server dies."""

    def __init__(self, line: wire.Line, welcome: bytes) -> None:
        self.line = line
        self.welcome = Answer((results.read_ok(welcome),))
        self.status = self.welcome.results[0].status
        """Last status that the server told."""

    async def send(self, command: bytes, cuts: Sequence[int] = ()) -> None:
        """Send a command, in pieces of these sizes in turn."""
        Client.last_command = command
        self.line.sequence = 0
        for piece in pieces(self.line.framed(command), cuts):
            await self.line.send(piece)
            if cuts:
                await give_way()

    async def answer(self, *, binary: bool = False) -> Answer:
        """The reply to the command that was sent."""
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
        """The reply to a command."""
        await self.send(command)
        return await self.answer(binary=command[:1] == wire.EXECUTE)

    async def rows(self, text: str) -> tuple[Row, ...]:
        """The rows of statements. ServerError."""
        answer = await self.ask(wire.QUERY + text.encode())
        if answer.error is not None:
            raise answer.error
        return answer.rows

    async def value(self, expression: str) -> bytes | None:
        """The first value of `SELECT expression`. ServerError."""
        rows = await self.rows(f"SELECT {expression}")
        if not rows:
            raise Violation("mysql_proxy: a reply lacks its row", expression)
        return rows[0][0]

    async def prepare(self, text: str) -> int:
        """The number of a new statement. ServerError."""
        await self.send(wire.PREPARE + text.encode())
        return (await self._read(results.read_prepared()))[0]

    async def change_user(self, login: wire.Login) -> Answer:
        """The reply to another login. ServerError."""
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
    """`data` in pieces of these sizes in turn."""
    at = 0
    for size in itertools.islice(itertools.cycle(cuts), MOST_CUTS):
        if at + size >= len(data):
            break
        yield data[at : at + size]
        at += size
    yield data[at:]


async def give_way(turns: int = 2) -> None:
    """Let the loop go round, so that whoever shares it reads what was sent."""
    for _ in range(turns):
        await asyncio.sleep(0)
