"""The check `endings`: however a session ends, the pool stays whole and its connections clean.

Each way is repeated more often than the pool has connections, so a connection that is lost or
spoiled each time must reach a later client.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Awaitable, Callable
from typing import Final

from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy import suites
from fuzzfarm.targets.mysql_proxy.client import Client, Ending
from fuzzfarm.targets.mysql_proxy.failures import Evidence
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.toolkit import scenario

POOL: Final = 3
UNDECLARED_POOL: Final = 32
"""The size that is assumed for a pool without the setting `connections`."""
RELEASE_S: Final = 0.002
"""The time that a proxy gets to return a connection to its pool, so that it is used again."""
Activity = Callable[[Rig, Client], Awaitable[None]]


def check(data: bytes, rig: Rig) -> str:
    """End sessions in the way that `data` names. Raise Violation if a later client suffers."""
    name, _ = scenario.read(data, [*Ending])
    ending = Ending(name)
    works = {
        moment: functools.partial(_repeat, rig, activity, ending)
        for moment, activity in _ACTIVITIES.items()
    }
    if ending is not Ending.QUIT:  # these leave no room for a command
        works["within a command"] = functools.partial(_repeat, rig, _send_half, ending)
        works["before the login"] = functools.partial(_abandon_logins, rig, ending)
    parts = [suites.Part(f"endings: {name} {moment}", work) for moment, work in works.items()]
    return f"{suites.run(rig, POOL, parts)}, at each of {len(parts)} moments"


def _require(holds: bool, rig: Rig, problem: str, expected: str) -> None:
    suites.require(holds, rig.place, problem, Evidence(expected))


def _rounds(rig: Rig) -> int:
    return (rig.capacity or UNDECLARED_POOL) + 2


async def _next_client(rig: Rig, number: int) -> Client:
    """Return a new client that has read a value. Anything more could make the proxy reset it."""
    await asyncio.sleep(RELEASE_S)
    client = await rig.connect()
    is_own = await client.rows(f"SELECT {number}") == ((b"%d" % number,),)
    _require(is_own, rig, "a client receives another client's reply", f"({number})")
    is_free = not client.status & wire.IN_TRANSACTION
    _require(is_free, rig, "a client inherits a transaction", "no open transaction")
    return client


async def _repeat(rig: Rig, activity: Activity | None, ending: Ending) -> str:
    for number in range(_rounds(rig)):
        client = await _next_client(rig, number)
        if activity is not None:
            await activity(rig, client)
        await client.end(ending)
    return await _conclude(rig)


async def _abandon_logins(rig: Rig, ending: Ending) -> str:
    for _ in range(_rounds(rig)):
        login = rig.transcript.add_login()
        login.action = "connects, reads the greeting, and leaves"
        line = await wire.greeted(rig.stand.endpoints.proxy)
        login.is_waiting = False
        if ending is Ending.RESET:
            line.abort()
        else:
            line.close()
        await asyncio.sleep(RELEASE_S)
    return await _conclude(rig)


async def _conclude(rig: Rig) -> str:
    await _next_client(rig, _rounds(rig))
    kept = await rig.tables.primary.value(f"v FROM {rig.tables.proxied} WHERE id = 1")
    problem = "an abandoned transaction is committed"
    _require(kept == b"0", rig, problem, "no change of the row on the primary")
    return f"{_rounds(rig)} sessions in a row"


async def _write(rig: Rig, client: Client) -> None:
    await client.rows("BEGIN")
    await client.rows(f"UPDATE {rig.tables.proxied} SET v = v + 1 WHERE id = 1")


async def _prepare(_rig: Rig, client: Client) -> None:
    await client.prepare("SELECT ?")


async def _leave_running(_rig: Rig, client: Client) -> None:
    await client.send(wire.QUERY + b"SELECT SLEEP(0.005), 'late'")


async def _leave_unread(_rig: Rig, client: Client) -> None:
    await client.send(wire.QUERY + b"SELECT REPEAT('x', 300000)")
    await client.read_beginning()


async def _send_half(_rig: Rig, client: Client) -> None:
    await client.send_half()


_ACTIVITIES: Final[dict[str, Activity | None]] = {
    "after a read": None,
    "in a transaction": _write,
    "with a prepared statement": _prepare,
    "before a reply": _leave_running,
    "with an unread result": _leave_unread,
}
"""The last thing that a client does before it leaves."""
