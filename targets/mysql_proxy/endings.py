"""The check `endings`: however a session ends, the pool stays whole and its connections clean.

Each way is repeated more often than the pool has connections, so a connection that is lost or
spoiled each time must reach a later client.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Awaitable, Callable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.mysql.reference.packets import ProtocolError
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy import suites
from fuzzfarm.targets.mysql_proxy.client import Client, Ending
from fuzzfarm.targets.mysql_proxy.failures import UNREAD, Evidence
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.toolkit import scenario

POOL: Final = 3
UNDECLARED_POOL: Final = 32
"""The size that is assumed for a pool without the setting `connections`."""
RELEASE_S: Final = 0.002
"""The time that a proxy gets to return a connection to its pool, so that it is used again."""
Activity = Callable[[Rig, Client], Awaitable[None]]


class _Moment(NamedTuple):
    """A point at which sessions end."""

    name: str
    repeat: Callable[[Rig, Ending], Awaitable[None]]
    cause: str = ""
    """The phrase by which its findings are grouped."""
    allows_command: bool = True


def check(data: bytes, rig: Rig) -> str:
    """End sessions in the way that `data` names. Raise Violation if a later client suffers."""
    name, _ = scenario.read(data, [*Ending])
    ending = Ending(name)
    moments = [it for it in _MOMENTS if it.allows_command or ending is not Ending.QUIT]
    passed: list[_Moment] = []

    async def work(moment: _Moment) -> str:
        await moment.repeat(rig, ending)
        await _next_client(rig, _rounds(rig))
        kept = await rig.value_on_primary(f"v FROM {rig.tables.proxied} WHERE id = 1")
        problem = "an abandoned transaction is committed"
        _require(kept == b"0", rig, problem, "0")
        passed.append(moment)
        return f"{_rounds(rig)} sessions in a row, at each of {len(moments)} moments"

    def parts() -> Iterator[suites.Part]:
        for moment in moments:
            # If the ending does harm even after a read, the moment is not the cause.
            cause = moment.cause if moments[0] in passed else f"a session that ends by {name}"
            yield suites.Part(
                f"endings: {name} {moment.name}", functools.partial(work, moment), cause
            )

    return suites.run(rig, POOL, parts())


def _require(holds: bool, rig: Rig, problem: str, expected: str) -> None:
    suites.require(holds, rig.place, problem, Evidence(expected))


def _rounds(rig: Rig) -> int:
    return (rig.capacity or UNDECLARED_POOL) + 2


async def _next_client(rig: Rig, number: int) -> Client:
    """Return a new client that has read a value. Anything more could make the proxy reset it."""
    await asyncio.sleep(RELEASE_S)
    client = await rig.connect()
    try:
        is_own = await client.rows(f"SELECT {number}") == ((b"%d" % number,),)
    except ProtocolError:  # it depends on timing whether a stray reply arrives whole
        is_own = False
    _require(is_own, rig, "a client receives another client's reply", f"({number})")
    is_free = not client.status & wire.IN_TRANSACTION
    _require(is_free, rig, "a client inherits a transaction", "no open transaction")
    return client


async def _repeat(activity: Activity | None, rig: Rig, ending: Ending) -> None:
    for number in range(_rounds(rig)):
        client = await _next_client(rig, number)
        if activity is not None:
            await activity(rig, client)
        await client.end(ending)


async def _abandon_logins(rig: Rig, ending: Ending) -> None:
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


_MOMENTS: Final = (
    _Moment("after a read", functools.partial(_repeat, None)),
    _Moment("in a transaction", functools.partial(_repeat, _write), "an abandoned transaction"),
    _Moment("with a statement", functools.partial(_repeat, _prepare), "an abandoned statement"),
    _Moment("before a reply", functools.partial(_repeat, _leave_running), UNREAD),
    _Moment("with an unread result", functools.partial(_repeat, _leave_unread), UNREAD),
    _Moment("within a command", functools.partial(_repeat, _send_half), "half a packet", False),
    _Moment("before the login", _abandon_logins, "an abandoned login", False),
)
