"""Connections to one server, which sessions take and give back."""

from __future__ import annotations

import asyncio
import collections
from collections.abc import AsyncIterator
from typing import Final

from fuzzfarm.targets.mysql.reference.packets import ProtocolError
from fuzzfarm.targets.mysql.reference.results import ServerError, check_error
from fuzzfarm.targets.mysql_proxy.line import PING, RESET, Address, Line, dial
from fuzzfarm.targets.mysql_proxy.reference.replies import Reply
from fuzzfarm.targets.mysql_proxy.reference.settings import Settings
from fuzzfarm.targets.toolkit import faults

TRUSTED_S: Final = 0.5
"""Seconds of rest after which a connection is pinged before it is given out."""
TROUBLE: Final = (OSError, ProtocolError, ServerError)


class Link:
    """One connection to a server, and what is known to be in its session."""

    def __init__(self, pool: Pool, line: Line, schema: bytes, now_s: float) -> None:
        self.pool = pool
        self.line = line
        self.schema = schema
        """Name of its schema; empty: unknown."""
        self.born_s = self.used_s = now_s
        self.owner: object = None
        """State of the session that had it last."""
        self.settings: dict[bytes, bytes] = {}
        self.statements: dict[int, bytes] = {}
        """Number of a statement for the client → its four bytes for the server."""
        self.is_dirty = False
        self.reply: Reply | None = None

    @property
    def is_in_step(self) -> bool:
        """Whether the server has said all that it was asked, and no more."""
        is_quiet = not self.line.unread_bytes or faults.on("surplus-recycled")
        is_over = self.reply is None or self.reply.is_over
        is_open = self.line.is_open or faults.on("dead-recycled")
        return is_open and (is_quiet if is_over else faults.on("half-read-recycled"))

    async def exchange(self, command: bytes) -> AsyncIterator[bytes]:
        """The payloads of the reply to a command, as they come."""
        reply = self.reply = Reply(command[:1])
        await self.line.command(command)
        while not reply.is_over:
            payload = await self.line.read()
            reply.feed(payload)
            yield payload

    async def ask(self, command: bytes) -> list[bytes]:
        """All payloads of the reply to a command of the proxy's own. ServerError."""
        payloads = [payload async for payload in self.exchange(command)]
        check_error(payloads[-1])
        return payloads

    async def reset(self) -> None:
        """Have the server forget the session; the connection is closed if it does not."""
        try:
            await self.ask(RESET)
        except TROUBLE:
            self.line.abort()
        self.owner, self.settings, self.statements, self.is_dirty = None, {}, {}, False


class Pool:
    """The connections to the server at an address. A permit stands for one that is in use."""

    def __init__(self, address: Address, settings: Settings) -> None:
        self.idle: collections.deque[Link] = collections.deque()
        self._address = address
        self._settings = settings
        self._permits = asyncio.Semaphore(settings.max_connections + faults.on("pool-overshoots"))

    async def take(self, owner: object) -> Link:
        """A connection with nothing of another owner in it. ServerError when there is none."""
        settings = self._settings
        try:
            async with asyncio.timeout(settings.pool_timeout_s):
                await self._permits.acquire()
                try:
                    link = await self._rested(owner) or await self._new()
                except BaseException:
                    self._permits.release()
                    raise
        except TimeoutError:
            said = f"pool timeout: all {settings.max_connections} connections are busy"
            raise ServerError(1040, b"08004", said) from None
        except (OSError, ProtocolError) as error:
            raise ServerError(1429, b"HY000", f"I/O error: {error}") from error
        link.owner = owner
        return link

    def give(self, link: Link) -> None:
        """Take a connection back, or close it."""
        if link.is_in_step:
            link.used_s = self._settings.clock()
            self.idle.append(link)
        else:
            link.line.abort()
            if faults.on("permit-lost"):
                return
        self._permits.release()

    def close(self) -> None:
        """Close the connections that nobody has."""
        while self.idle:
            self.idle.pop().line.abort()

    async def _new(self) -> Link:
        login = self._settings.login
        line, _ = await dial(self._address, login)
        return Link(self, line, login.database.encode(), self._settings.clock())

    async def _rested(self, owner: object) -> Link | None:
        """The fit connection that has rested longest."""
        while self.idle:
            link, is_fit = self.idle.popleft(), False
            try:
                is_fit = await self._made_fit(link, owner)
            except TROUBLE:
                continue
            finally:
                if not is_fit:
                    link.line.abort()
            if is_fit:
                return link
        return None

    async def _made_fit(self, link: Link, owner: object) -> bool:
        settings = self._settings
        rest_s, age_s = settings.clock() - link.used_s, settings.clock() - link.born_s
        if not link.is_in_step or rest_s > settings.idle_s or age_s > settings.lifetime_s:
            return False
        if link.owner not in (None, owner) and (link.is_dirty or settings.reset == "always"):
            if [*link.settings] == [b"timestamp"] and faults.on("timestamp-leaks"):
                return True
            await link.reset()
        elif rest_s >= TRUSTED_S:
            await link.ask(PING)
        return link.is_in_step
