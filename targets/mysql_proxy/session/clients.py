"""Manages the clients of one test case, and the actions that involve all of them."""

from __future__ import annotations

import collections
from typing import Final

from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Ending, give_way
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.session import statements as answer
from fuzzfarm.targets.mysql_proxy.session.twins import Prepared, Shared, Twins
from fuzzfarm.targets.toolkit.oracles import Violation

COUNT: Final = 3
"""The number of concurrent clients.

It is also the pool size, so each client can keep a connection.
"""
WAYS: Final = ("without a word", "by QUIT", "within a command", "before its reply", "by closing")
"""The ways in which a client can disconnect."""
COLLATIONS: Final = {"utf8mb4": wire.UTF8, "latin1": 8}


class Clients:
    """The numbered client pairs. Each pair connects when it is first used."""

    def __init__(self, rig: Rig) -> None:
        self._rig = rig
        self._there: dict[int, Twins] = {}
        self.shared = Shared()
        self._unclosed: collections.Counter[str] = collections.Counter()
        """The number of open prepared statements for each SQL text."""
        self._columns = 0

    async def get(self, number: int, names: str = "utf8mb4") -> Twins:
        """Return the pair with this number.

        If the pool has fewer connections, several numbers share a pair.
        """
        rig, number = self._rig, number % (self._rig.capacity or COUNT)
        if number not in self._there:
            collation = COLLATIONS[names]
            sides = await rig.connect(collation), await rig.connect_directly(collation)
            self._there[number] = Twins(rig, number + 1, sides, self.shared)
        return self._there[number]

    async def leave(self, twins: Twins, way: str) -> None:
        """Disconnect both clients of a pair.

        The proxied client does so in the given way from `WAYS`.
        """
        self._there = {number: it for number, it in self._there.items() if it is not twins}
        client = twins.sides[0]
        if way == "by QUIT":
            await client.send(wire.QUIT)
        elif way == "within a command":
            await client.send_half()
        elif way == "by closing":
            await client.end(Ending.CLOSE)
        elif way == "before its reply":
            await client.send(wire.QUERY + b"SELECT REPEAT('x', 100000)")
        await give_way(4)
        await self._rig.leave(*twins.sides)

    async def replace(self, number: int, way: str = WAYS[0], names: str = "utf8mb4") -> Twins:
        """Disconnect the pair with this number, if there is one, and return a new pair."""
        if there := self._there.get(number % (self._rig.capacity or COUNT)):
            await self.leave(there, way)
        return await self.get(number, names)

    async def pause(self, seconds: float) -> None:
        """Wait for the replicas to catch up, and then let `seconds` pass."""
        if self.shared.writers:
            await self._rig.tables.replicate()
            self.shared.writers.clear()
        if seconds and self._rig.stand.now_s is not None:
            self._rig.transcript.add_remark(f"{seconds:g} s later")
        await self._rig.stand.pause(seconds)

    async def widen(self) -> None:
        """Add a column to both tables, unless an open transaction could block the ALTER TABLE."""
        for twins in self._there.values():
            await twins.send("DO 0")  # refreshes the status, which errors lack
            if twins.sides[1].status & 3 != wire.AUTOCOMMIT:
                return
        self._columns += 1
        change = f"ALTER TABLE {{0}} ADD c{self._columns} INT DEFAULT 5"
        self._rig.transcript.add_remark(
            f"on the primary: {change.format(self._rig.tables.proxied)}"
        )
        await self._rig.tables.change(change)

    async def prepare(self, twins: Twins, text: str) -> Prepared | None:
        """Prepare a statement for a pair. Return None if it is rejected."""
        self._unclosed[twins.spelled(text)] += 1
        return await twins.prepare(text)

    async def close(self, twins: Twins, statement: Prepared) -> None:
        """Close a statement.

        Raise Violation if it stays open on a server after all clients have closed it.
        """
        text = twins.spelled(statement.text)
        self._unclosed[text] -= statement.is_open
        await twins.close(statement)
        await give_way()
        relays = [relay for tap in self._rig.stand.taps for relay in tap.open]
        if not self._unclosed[text] and any(
            text.encode() in it.statements.values() for it in relays
        ):
            raise Violation("session: a closed statement stays open on a server", statement.text)

    async def look_back(self) -> None:
        """After a pause, compare the complete session state of each pair, and then that of new
        pairs, which together get the connections that the old ones have used.
        """
        await self.pause(3.0)
        there = [*self._there.values()]
        for twins in there:
            await twins.send(answer.SETTINGS_SEEN, answer.ROWS)
            for statement in twins.prepared:
                await twins.execute(statement)
        for twins in reversed(there):
            await twins.send(*answer.STATE_SEEN)
            await self.leave(twins, WAYS[0])
        await (await self.get(0)).send(answer.SETTINGS_SEEN, *answer.STATE_SEEN, answer.ROWS)
        for number in range(1, min(self._rig.capacity or COUNT, COUNT)):
            await (await self.get(number)).send(answer.SETTINGS_SEEN)
