"""Connects clients to a proxy that may queue them or turn them away while its pool is full."""

from __future__ import annotations

import asyncio
import itertools
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING

from fuzzfarm.targets.mysql.reference.packets import ProtocolError
from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy import crowds
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.transcript import Entry

if TYPE_CHECKING:
    from fuzzfarm.targets.mysql_proxy.rig import Rig


class Admission:
    """The clients of a rig that are still connecting."""

    def __init__(self, rig: Rig) -> None:
        self.tolerates_drops = False
        """Whether a proxy may silently drop new clients without a declared limit."""
        self._rig = rig
        self._arriving = 0

    async def connect(self, collation: int, first: Sequence[str]) -> Client:
        """Return a new client that has sent the statements in `first`.

        While the pool may be full, a client that is turned away tries again. If that never ends,
        the rig reports the refusal.
        """
        login = self._rig.transcript.add_login()
        if collation != wire.UTF8:
            login.action = f"{login.action} with the collation {collation}"
        self._arriving += 1
        try:
            for attempt in itertools.count(1):
                began_s = time.monotonic()
                try:
                    client = await self._attempt(login, collation, first)
                    break
                except (ServerError, ConnectionError) as error:
                    login.outcome = error
                    if not self._is_turned_away(error, time.monotonic() - began_s):
                        raise
                await asyncio.sleep(min(attempt * 0.005, 0.2))
        finally:
            self._arriving -= 1
            login.is_waiting = False
        login.outcome = client.welcome
        return client

    def _others(self) -> int:
        """Return the number of clients that compete with one that is connecting."""
        return self._arriving - 1 + sum(client.line.is_open for client in self._rig.clients)

    async def _attempt(self, login: Entry, collation: int, first: Sequence[str]) -> Client:
        rig = self._rig
        try:
            client = await rig.stand.endpoints.connect(rig.stand.endpoints.proxy, collation)
        except ProtocolError as error:
            login.outcome = error
            raise
        client.transcript, client.latest = rig.transcript, login
        # Some proxies accept any login, and take a server connection for the first statement.
        may_be_full = rig.server is not None and 0 < rig.capacity <= self._others() + 1
        try:
            for statement in first or (crowds.READ if may_be_full else ()):
                await client.rows(statement)
        except BaseException:
            client.line.abort()
            raise
        if not first:
            client.latest = login
        return client

    def _is_turned_away(self, error: Exception, waited_s: float) -> bool:
        """Return whether a full pool may explain why a new client has failed."""
        if self._rig.server is None or isinstance(error, ConnectionRefusedError):
            return False
        if isinstance(error, ServerError):
            return crowds.means_full(error) or self._others() > 0
        # A silent drop needs a known limit, or else a wait that looks like a pool's timeout.
        is_excused = self.tolerates_drops or waited_s >= crowds.QUIET_S
        return bool(self._rig.capacity) or (self._others() > 0 and is_excused)
