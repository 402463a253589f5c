"""The top level of the reference proxy, which runs one task for each client."""

from __future__ import annotations

import asyncio

from fuzzfarm.targets.mysql_proxy.line import Line
from fuzzfarm.targets.mysql_proxy.reference.routing import Shared
from fuzzfarm.targets.mysql_proxy.reference.session import Session
from fuzzfarm.targets.mysql_proxy.reference.settings import Settings


class Proxy:
    """A proxy whose `accept` method is the protocol factory for an asyncio server."""

    def __init__(self, settings: Settings) -> None:
        self.shared = Shared(settings)
        self.sessions: set[asyncio.Task[None]] = set()

    def accept(self) -> Line:
        """Return the proxy's end of a new client connection."""
        return Line(self._begin)

    async def close(self) -> None:
        """Close all connections to clients and servers."""
        await asyncio.sleep(0)  # a task that has not started would not close its connection
        for session in self.sessions:
            session.cancel()
        await asyncio.gather(*self.sessions, return_exceptions=True)
        for pool in self.shared.pools:
            pool.close()

    def _begin(self, client: Line) -> None:
        session = asyncio.create_task(Session(self.shared, client).serve())
        self.sessions.add(session)
        session.add_done_callback(self._end)

    def _end(self, session: asyncio.Task[None]) -> None:
        self.sessions.discard(session)
        if not session.cancelled():
            session.result()  # report a bug now rather than at garbage collection
