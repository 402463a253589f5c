"""The pool of connections to one server, which sessions borrow and return."""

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
"""The idle time in seconds after which a connection is pinged before it is reused."""
TROUBLE: Final = (OSError, ProtocolError, ServerError)


class Link:
    """One connection to a server, and the known state of its server-side session."""

    def __init__(self, pool: Pool, line: Line, schema: bytes, now_s: float) -> None:
        self.pool = pool
        self.line = line
        self.schema = schema
        """The current schema, or empty if it is unknown."""
        self.born_s = self.used_s = now_s
        self.owner: object = None
        """The state object of the client session that used the connection last."""
        self.settings: dict[bytes, bytes] = {}
        self.statements: dict[int, bytes] = {}
        """The server's four-byte statement ID for each of the client's statement IDs."""
        self.is_dirty = False
        self.reply: Reply | None = None

    @property
    def is_in_step(self) -> bool:
        """Whether the connection is open, with its last reply fully read and no extra bytes
        pending.
        """
        is_quiet = not self.line.unread_bytes or faults.on("surplus-recycled")
        is_over = self.reply is None or self.reply.is_over
        is_open = self.line.is_open or faults.on("dead-recycled")
        return is_open and (is_quiet if is_over else faults.on("half-read-recycled"))

    async def exchange(self, command: bytes) -> AsyncIterator[bytes]:
        """Send a command and yield the payloads of its reply as they arrive."""
        reply = self.reply = Reply(command[:1])
        await self.line.command(command)
        while not reply.is_over:
            payload = await self.line.read()
            reply.feed(payload)
            yield payload

    async def ask(self, command: bytes) -> list[bytes]:
        """Run one of the proxy's own commands and return all reply payloads.

        Raise ServerError if it fails.
        """
        payloads = [payload async for payload in self.exchange(command)]
        check_error(payloads[-1])
        return payloads

    async def reset(self) -> None:
        """Reset the server-side session, or close the connection if that fails."""
        try:
            await self.ask(RESET)
        except TROUBLE:
            self.line.abort()
        self.owner, self.settings, self.statements, self.is_dirty = None, {}, {}, False


class Pool:
    """The connection pool for one server. Each connection in use holds one semaphore permit."""

    def __init__(self, address: Address, settings: Settings) -> None:
        self.idle: collections.deque[Link] = collections.deque()
        self._address = address
        self._settings = settings
        self._permits = asyncio.Semaphore(settings.max_connections + faults.on("pool-overshoots"))

    async def take(self, owner: object) -> Link:
        """Borrow a connection that has no state from another owner.

        Raise ServerError if none is available.
        """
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
            answer = f"pool timeout: all {settings.max_connections} connections are busy"
            raise ServerError(1040, b"08004", answer) from None
        except (OSError, ProtocolError) as error:
            raise ServerError(1429, b"HY000", f"I/O error: {error}") from error
        link.owner = owner
        return link

    def give(self, link: Link) -> None:
        """Return a connection to the pool, or close it if it is out of sync."""
        if link.is_in_step:
            link.used_s = self._settings.clock()
            self.idle.append(link)
        else:
            link.line.abort()
            if faults.on("permit-lost"):
                return
        self._permits.release()

    def close(self) -> None:
        """Close all idle connections."""
        while self.idle:
            self.idle.pop().line.abort()

    async def _new(self) -> Link:
        login = self._settings.login
        line, _ = await dial(self._address, login)
        return Link(self, line, login.database.encode(), self._settings.clock())

    async def _rested(self, owner: object) -> Link | None:
        """Return the usable connection that has been idle longest, or None if there is none."""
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
