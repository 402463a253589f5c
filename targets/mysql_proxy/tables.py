"""Manages one worker's tables through direct connections to the servers."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import secrets
from typing import Final

from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.support.errors import FarmError

LOCKED: Final = 1205
"""The error code for a lock wait timeout."""
_MAKE: Final = (
    "DROP TABLE IF EXISTS {0}; CREATE TABLE {0} "
    "(id INT PRIMARY KEY AUTO_INCREMENT, v BIGINT NOT NULL DEFAULT 0) ENGINE=InnoDB; "
    "INSERT INTO {0} (id) VALUES (1), (2), (3)"
)


class LockedError(Exception):
    """A transaction locks a table although all clients have left."""


class Tables:
    """Two initially identical tables, one for proxied clients and one for their direct twins.

    A third table holds a marker that shows a replica's progress.
    """

    def __init__(self, primary: Client, replicas: list[Client]) -> None:
        self.primary = primary
        self.replicas = replicas
        self.ids: list[bytes | None] = []
        """The `@@server_id` of the primary and of each replica."""
        self.proxied = self.direct = self._marker_table = ""
        """The names of the three tables."""
        self.is_changed = True

    async def claim(self) -> None:
        """Reserve the lowest table number that no other worker holds, so that later runs reuse the
        tables.
        """
        self.ids = [await server.value("@@server_id") for server in (self.primary, *self.replicas)]
        for number in itertools.count():
            if await self.primary.value(f"GET_LOCK('fuzzfarm_{number}', 0)") == b"1":
                break
        self.proxied, self.direct, self._marker_table = (
            f"fuzzfarm_{number}_{end}" for end in "pdm"
        )
        await self.primary.rows("SET lock_wait_timeout = 10; " + _MAKE.format(self._marker_table))

    async def renew(self) -> None:
        """Reset both tables to their three initial rows on all servers."""
        if self.is_changed:
            await self.change(_MAKE)
            self.is_changed = False

    async def change(self, statements: str) -> None:
        """Run statements on both tables, with `{0}` as the table name.

        No client may have an open transaction.
        """
        self.is_changed = True
        try:
            await self.primary.rows(";".join(map(statements.format, (self.proxied, self.direct))))
        except ServerError as error:
            if error.code != LOCKED:
                raise
            raise LockedError from None
        await self.replicate()

    async def replicate(self) -> None:
        """Wait until the replicas have applied all committed writes."""
        if not self.replicas:
            return
        marker = secrets.randbits(60)
        await self.primary.rows(f"UPDATE {self._marker_table} SET v = {marker} WHERE id = 1")
        for replica in self.replicas:
            for turn in range(500):
                with contextlib.suppress(ServerError):  # the table is not replicated yet
                    if await replica.rows(f"SELECT 1 FROM {self._marker_table} WHERE v = {marker}"):
                        break
                await asyncio.sleep(turn / 4000)
            else:
                raise FarmError("a replica does not catch up; check SHOW REPLICA STATUS on it")

    def is_primary(self, server_id: bytes | None) -> bool:
        """Return whether a server ID is the primary's. Raise FarmError if the ID is unknown."""
        if server_id not in self.ids:
            raise FarmError(
                f"a server with the id {(server_id or b'').decode()} answers through the proxy: "
                "add its address to `replicas` in [tool.fuzzfarm.servers.NAME]"
            )
        return server_id == self.ids[0]
