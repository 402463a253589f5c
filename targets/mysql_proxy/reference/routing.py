"""Chooses the server connection for each command, and decides how long a session keeps it."""

from __future__ import annotations

import contextlib
import itertools
import math
from collections.abc import AsyncIterator

from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy.line import CLOSE, IN_TRANSACTION, Lost
from fuzzfarm.targets.mysql_proxy.reference.classify import Effect
from fuzzfarm.targets.mysql_proxy.reference.pool import Link, Pool
from fuzzfarm.targets.mysql_proxy.reference.settings import Settings
from fuzzfarm.targets.mysql_proxy.reference.state import State
from fuzzfarm.targets.mysql_proxy.reference.statistics import Statistics
from fuzzfarm.targets.toolkit import faults


class Shared:
    """The state that all sessions of a proxy share."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.primary = Pool(settings.primary, settings)
        self.pools = [self.primary, *(Pool(address, settings) for address in settings.replicas)]
        self.readers = itertools.cycle(self.pools[1:] or self.pools)
        self.statistics = Statistics()
        self.version = b""
        """The primary's version string, which the proxy uses in its own greeting."""
        self.prepared: set[bytes] = set()
        """The statements prepared so far, recorded only for the injected bug `cached-unpinned`."""


class Router:
    """The routing state of one client session."""

    def __init__(self, shared: Shared, state: State) -> None:
        self.state = state
        self.kept: Link | None = None
        """The connection to the primary that the session keeps while its state is bound to it."""
        self.sticky_until_s = -math.inf
        self._shared = shared

    @contextlib.asynccontextmanager
    async def link_for(self, effect: Effect) -> AsyncIterator[Link]:
        """Provide a server connection that has the session's state.

        Raise ServerError if none is available, and Lost if the state was lost with its connection.
        """
        state = self.state
        link = self.kept
        if link is None or self._strays(effect):
            link = await self._take(effect)
        try:
            if not link.is_in_step:
                raise Lost
            if link is not self.kept:
                await state.move_to(link, is_replica=link.pool is not self._shared.primary)
            link.is_dirty |= not effect.reads
            state.has_written |= effect.writes
            await state.pin_for(effect, link)
            yield link
            if state.has_written and (effect.writes or not faults.on("commit-not-sticky")):
                settings = self._shared.settings
                self.sticky_until_s = max(self.sticky_until_s, settings.clock() + settings.sticky_s)
            if state.has_written and not state.is_bound and link.is_in_step:
                state.has_written = False
                await state.save_insert_id(link)
        finally:
            if self.kept in (None, link):
                self.kept = link if state.is_bound else None
            if link is not self.kept:
                link.pool.give(link)

    def close(self, number: int) -> None:
        """Close a prepared statement on each connection that has it."""
        self.state.statements.pop(number, None)
        for link in (self.kept, *(link for pool in self._shared.pools for link in pool.idle)):
            if link and link.owner is self.state and number in link.statements and link.is_in_step:
                link.line.sequence = 0
                link.line.transport.write(link.line.framed(CLOSE + link.statements.pop(number)))
                if faults.on("closed-on-one"):
                    return

    async def let_go(self) -> None:
        """Return the kept connection to the pool.

        It is reset at once, because other clients may be waiting for its locks.
        """
        link, self.kept = self.kept, None
        if link is None:
            return
        link.schema = b""  # a pinning statement may have changed the schema
        try:
            if faults.on("never-reset"):
                link.is_dirty = False
            elif link.is_in_step:
                await link.reset()
        finally:
            link.pool.give(link)

    async def _take(self, effect: Effect) -> Link:
        shared = self._shared
        if effect.reads and shared.settings.clock() >= self.sticky_until_s:
            reader = next(shared.readers)
            if reader is not shared.primary:
                with contextlib.suppress(ServerError):  # the primary can answer any read
                    return await reader.take(self.state)
        return await shared.primary.take(self.state)

    def _strays(self, effect: Effect) -> bool:
        """Return whether an injected bug routes this read away from the kept connection."""
        state = self.state
        fault = "snapshot-torn" if state.status & IN_TRANSACTION else "autocommit-unseen"
        return faults.on(fault) and effect.reads and not (state.is_pinned or state.has_written)
