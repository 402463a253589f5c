"""Serves one client of the proxy from greeting to disconnect. Any login is accepted."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import itertools
import math
import re
import struct
import time
from typing import Final

from fuzzfarm.targets.mysql.checks.servers import well_behaved
from fuzzfarm.targets.mysql.reference import handshake
from fuzzfarm.targets.mysql.reference.packets import ProtocolError, parse_stmt_id
from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.reference.classify import CONTROL, PIN, Effect, effect_of
from fuzzfarm.targets.mysql_proxy.reference.pool import Link
from fuzzfarm.targets.mysql_proxy.reference.replies import Reply
from fuzzfarm.targets.mysql_proxy.reference.routing import Router, Shared
from fuzzfarm.targets.mysql_proxy.reference.state import State, Statement, value_of
from fuzzfarm.targets.toolkit import faults

BATCH_BYTES: Final = 1 << 16
"""The number of reply bytes that are buffered before they are sent."""
LASTING: Final = wire.IN_TRANSACTION | wire.AUTOCOMMIT | wire.NO_ESCAPES
"""The status flags that describe the session rather than a single statement."""
_WARNINGS: Final = re.compile(rb"\s*SHOW\s+WARNINGS[\s;]*", re.IGNORECASE)
_MISREAD: Final = {
    "commit-stays": rb"COMMIT",
    "block-is-begin": rb"BEGIN NOT",
    "names-hide-autocommit": rb"SET NAMES.*autocommit",
}
"""For each injected bug, the statements after which the proxy treats a transaction as open
forever."""


class Session:
    """The proxy's side of one client connection."""

    def __init__(self, shared: Shared, client: wire.Line) -> None:
        self._shared = shared
        self._client = client
        self._router = Router(shared, State(shared.settings.login.database.encode(), wire.UTF8))
        self._numbers = itertools.count(1)
        self._takes_several = False
        self._unsent = bytearray()

    async def serve(self) -> None:
        """Answer commands until the client disconnects.

        If a server connection is lost during a command, the client is disconnected too, as it would
        be without a proxy.
        """
        try:
            with contextlib.suppress(OSError, ProtocolError):
                if await self._let_in():
                    await self._answer()
        except asyncio.CancelledError:
            self._client.abort()
            if self._router.kept is not None:
                self._router.kept.line.abort()
            raise
        finally:
            self._client.transport.close()
            await self._router.let_go()

    async def _let_in(self) -> bool:
        try:
            if not self._shared.version:
                async with self._router.link_for(CONTROL) as link:
                    self._shared.version = link.line.greeting.version
            usual = well_behaved.greeting(capabilities=handshake.WANTED)
            self._say(b"\x0a" + self._shared.version + usual[usual.index(b"\0") :])
            await self._flush()
            response = handshake.parse_response(await self._client.read())
            self._takes_several = bool(response.capabilities & handshake.MULTI_STATEMENTS)
            await self._begin(response.database, response.charset)
        except ServerError as error:
            self._refuse(error)
            return False
        finally:
            await self._flush()
        return True

    async def _answer(self) -> None:
        while True:
            self._client.sequence = 0
            command = await self._client.read()
            if command[:1] == wire.QUIT:
                return
            try:
                await self._obey(command)
            except ServerError as error:
                self._refuse(error)
            await self._flush()

    async def _obey(self, command: bytes) -> None:
        state = self._router.state
        match command[:1]:
            case wire.QUERY:
                await self._query(command)
            case wire.USE:
                effect = Effect(schema=command[1:])
                async with self._router.link_for(effect) as link:
                    await self._relay(command, effect, link)
            case wire.PING:
                self._say(well_behaved.ok(state.status))
            case wire.RESET:
                kept = self._router.kept
                schema = await value_of(b"DATABASE()", kept) if kept else state.schema
                await self._begin(schema, state.collation)
            case wire.CHANGE_USER:
                await self._begin(*parse_change(command))
            case wire.OPTION:
                self._takes_several = command[1:] == b"\0\0"
                self._say(well_behaved.eof(state.status))
            case wire.PREPARE:
                await self._prepare(command[1:])
            case wire.CLOSE:
                self._router.close(parse_stmt_id(command) or 0)
            case wire.EXECUTE | wire.FETCH | wire.LONG_DATA | wire.RESET_STATEMENT:
                await self._of_statement(command)
            case _:
                raise ServerError(1047, b"08S01", "Unknown command")

    async def _begin(self, schema: bytes, collation: int) -> None:
        """Start a fresh session with this schema and collation."""
        was_used = self._router.kept is not None
        await self._router.let_go()
        usual = self._shared.settings.login.database.encode()
        self._router.state = State(schema or usual, collation)
        if schema not in (b"", usual):
            async with self._router.link_for(CONTROL):  # fails if the schema does not exist
                pass
        self._say(well_behaved.ok(0 if was_used and faults.on("reset-status") else wire.AUTOCOMMIT))

    def _effect(self, text: bytes) -> Effect:
        return effect_of(text, escapes=not self._router.state.status & wire.NO_ESCAPES)

    async def _query(self, command: bytes) -> None:
        text, state = command[1:], self._router.state
        if state.warnings and _WARNINGS.fullmatch(text):
            self._say(*state.warnings)
            return
        effect = self._effect(text)
        if effect.several and not self._takes_several:
            raise ServerError(1064, b"42000", "several statements, which this client did not allow")
        if faults.on("comment-refused") and re.fullmatch(rb"(/\*.*\*/)?", text):
            raise ServerError(1235, b"42000", "no statement")
        began_s = time.perf_counter()
        async with self._router.link_for(effect) as link:
            reply = await self._relay(command, effect, link)
            if faults.on("savepoint-ends") and text.startswith(b"ROLLBACK"):
                state.status &= ~wire.IN_TRANSACTION
        self._record(text, began_s, reply)
        if faults.name() in _MISREAD and re.match(_MISREAD[faults.name()], text):
            self._router.sticky_until_s = math.inf

    def _record(self, text: bytes, began_s: float, reply: Reply) -> None:
        took_s, shown = time.perf_counter() - began_s, text[:4096].decode("utf-8", "replace")
        self._shared.statistics.record(shown, took_s, ok=not reply.failed, rows=reply.rows)

    async def _relay(self, command: bytes, effect: Effect, link: Link) -> Reply:
        """Forward a command to the server and its reply to the client, and update the session
        state.
        """
        async for payload in link.exchange(command):
            self._say(payload)
            if len(self._unsent) > BATCH_BYTES:
                await self._flush()
        reply, state = link.reply, self._router.state
        assert reply is not None
        if reply.status is not None and self._router.kept in (None, link):
            state.status = reply.status & LASTING
        if not reply.failed or faults.on("bad-value-kept"):
            state.learn(effect, link)
        state.warnings = []
        if reply.failed or reply.warnings:
            link.is_dirty = True
            if not state.is_bound and link.is_in_step:
                state.warnings = await link.ask(wire.QUERY + b"SHOW WARNINGS")
        return reply

    async def _prepare(self, text: bytes) -> None:
        state, effect, number = self._router.state, self._effect(text), next(self._numbers)
        if faults.on("statements-merged"):
            number = next((n for n, one in state.statements.items() if one.text == text), number)
        if faults.on("cached-unpinned"):
            effect = (
                dataclasses.replace(effect, pins=False) if text in self._shared.prepared else effect
            )
            self._shared.prepared.add(text)
        statement = Statement(number, text, effect)
        async with self._router.link_for(Effect(reads=effect.reads)) as link:
            if faults.on("prepare-begins") and not state.status:
                await link.ask(wire.QUERY + b"BEGIN")
            self._say(*await statement.compile(link))
        state.statements[number] = statement

    async def _of_statement(self, command: bytes) -> None:
        kind, kept = command[:1], self._router.kept
        statement = self._router.state.statements.get(parse_stmt_id(command) or 0)
        if kind == wire.LONG_DATA:  # never has a reply, not even an error
            if statement is not None:
                statement.long_data.append(command[5:])
                if sum(map(len, statement.long_data)) > wire.LARGEST_BYTES:
                    raise ProtocolError("a parameter is too long")
        elif statement is None:
            raise ServerError(1243, b"HY000", "Unknown prepared statement handler")
        elif kind == wire.EXECUTE:
            await self._execute(command, statement)
        else:
            if kind == wire.RESET_STATEMENT and not faults.on("reset-keeps-data"):
                statement.long_data.clear()
            if kept is not None and statement.number in kept.statements:
                await self._relay(
                    kind + kept.statements[statement.number] + command[5:], CONTROL, kept
                )
            elif kind == wire.FETCH:
                raise ServerError(1421, b"HY000", "The statement has no open cursor")
            else:
                self._say(well_behaved.ok(self._router.state.status))

    async def _execute(self, command: bytes, statement: Statement) -> None:
        effect = statement.effect if command[5:6] == b"\0" else PIN  # a cursor pins the session
        pieces, statement.long_data, columns = statement.long_data, [], statement.columns
        began_s = time.perf_counter()
        async with self._router.link_for(effect) as link:
            if statement.number not in link.statements:
                await statement.compile(link)
            if faults.on("prepared-insert-id") and link.pool is not self._shared.primary:
                await link.ask(wire.QUERY + b"SET last_insert_id=0")
            for piece in pieces:
                await link.line.command(wire.LONG_DATA + link.statements[statement.number] + piece)
            reply = await self._relay(statement.execution(command, link), effect, link)
        self._record(statement.text, began_s, reply)
        if faults.on("stale-columns") and columns and not reply.failed:
            self._unsent[4] = columns

    def _say(self, *payloads: bytes) -> None:
        for payload in payloads:
            self._unsent += self._client.framed(payload)

    def _refuse(self, error: ServerError) -> None:
        head = struct.pack("<BHc5s", 0xFF, error.code, b"#", error.state or b"HY000")
        self._say(head + error.text.encode())

    async def _flush(self) -> None:
        data, self._unsent = bytes(self._unsent), bytearray()
        await self._client.send(data)


def parse_change(command: bytes) -> tuple[bytes, int]:
    """Return the schema and collation of a COM_CHANGE_USER command.

    Raise ProtocolError if it is truncated.
    """
    rest = command[1:].partition(b"\0")[2]
    if not rest:
        raise ProtocolError("a change of user is cut short")
    schema, _, rest = rest[1 + rest[0] :].partition(b"\0")
    return schema, int.from_bytes(rest[:2], "little") or wire.UTF8
