"""The suite `integration`, which tests each feature of a proxy against real servers."""

from __future__ import annotations

import asyncio
import time
from typing import Final

from fuzzfarm.targets.mysql.reference.packets import MAX_PAYLOAD
from fuzzfarm.targets.mysql.reference.statements import write_execute
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.session.clients import Clients
from fuzzfarm.targets.mysql_proxy.session.statements import SERVER
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit import machine_load, remarks, scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

POOL: Final = 5
NO_SPLIT: Final = "left out: this proxy does not promise to read from a replica"
_BASIC: Final = (
    "DROP TABLE IF EXISTS {t}_all",
    "CREATE TABLE {t}_all (id INT PRIMARY KEY, s TEXT, d DECIMAL(9,3), b BLOB, t DATE)",
    "INSERT INTO {t}_all VALUES (1, 'é', -1.5, x'00fbfe', '2001-02-03'), (2, '', 0, NULL, NULL)",
    "SELECT * FROM {t}_all ORDER BY id",
    "UPDATE {t}_all SET s = REPEAT('y', 300), d = d * 2",
    "DELETE FROM {t}_all WHERE b IS NULL",
    "SELECT * FROM {t}_all; SELECT COUNT(*) FROM {t}_all",
    "SELECT nothing FROM {t}_all",
    "DROP TABLE {t}_all",
)


def check(data: bytes, rig: Rig) -> str:
    """Run the scenario that `data` names and return its measurements.

    Raise Violation if it fails.
    """
    name, scale = scenario.read(data, SCENARIOS, largest=4.0)
    for _ in range(2):
        try:
            with rig.case(POOL):
                rig.run(rig.tables.renew())
                rig.tables.is_changed = True
                return rig.run(SCENARIOS[name](rig, scale))
        except Undecided as nothing:
            remarks.remark(str(nothing))  # the second attempt decides the result
    raise MissingError("MariaDB was killed or frozen twice in one scenario; find what stops it")


def _require(holds: object, problem: str, seen: object = "", *, key: str = "") -> None:
    if not holds:
        raise Violation(f"integration: {problem}", str(seen), key=f"integration: {key or problem}")


async def _is_primary(rig: Rig, client: Client) -> bool:
    return rig.tables.is_primary(await client.value(f"@@server_id FROM {rig.tables.proxied}"))


async def _queries(rig: Rig, scale: float) -> str:
    twins = await Clients(rig).get(0)
    most = int(await rig.tables.primary.value("@@max_allowed_packet") or 0) // 2
    size = min(int((MAX_PAYLOAD + 1) * scale), most)
    await twins.send(*_BASIC, f"SELECT '{'z' * size}' AS large")
    return f"{len(_BASIC) + 1} replies equal the direct ones, the largest of {size:,} bytes"


async def _split(rig: Rig, _scale: float) -> str:
    window_s = rig.stand.sticky_s
    if not window_s:
        return NO_SPLIT
    client, other, table = await rig.connect(), await rig.connect(), rig.tables.proxied
    _require(not await _is_primary(rig, client), "a first read goes to the primary")
    began_s = time.monotonic()

    async def require_sticky(slept_s: float, otherwise: str) -> None:
        sticks = await _is_primary(rig, client)
        took_s = time.monotonic() - began_s
        if not sticks and rig.stand.now_s is None and took_s >= window_s:
            figures = f"a read came {took_s:.2f} s after the write (window {window_s:g} s)"
            machine_load.Baseline().excuse(took_s - slept_s, window_s - slept_s, figures)
        _require(sticks, otherwise)

    await client.rows(f"INSERT INTO {table} VALUES (4, @@server_id)")
    await require_sticky(0.0, "a read right after a write goes to a replica")
    written = await rig.tables.primary.rows(f"SELECT v FROM {table} WHERE id = 4")
    _require(written == ((rig.tables.ids[0],),), "a write is not on the primary", written)
    _require(
        not await _is_primary(rig, other),
        "one client's write sends other clients' reads to the primary",
        key="a write makes other clients stick",
    )
    await rig.wait(window_s * 0.5)
    await require_sticky(window_s * 0.5, "the sticky window ends early")
    await rig.wait(window_s * 0.6)
    _require(not await _is_primary(rig, client), "the sticky window does not end")
    return (
        f"reads go to the primary 0 s and {window_s / 2:g} s after a write, "
        f"and to a replica before it and after {window_s * 1.1:g} s"
    )


async def _prepared(rig: Rig, scale: float) -> str:
    client, table, times = await rig.connect(), rig.tables.proxied, max(int(20 * scale), 2)
    read = await client.prepare(f"SELECT {SERVER} FROM {table} WHERE id = ?")
    write = await client.prepare(f"INSERT INTO {table} (v) VALUES (? + @@server_id)")
    answers = [await client.ask(write_execute(read, (1,))) for _ in range(times)]
    _require(all(it.rows for it in answers), "a prepared read fails", answers[-1].error)
    on_primary = sum(rig.tables.is_primary(it.rows[0][0]) for it in answers)
    _require(not (rig.stand.sticky_s and on_primary), "a prepared read runs on the primary")
    for _ in range(times):
        await client.ask(write_execute(write, (0,)))
    count = int(await rig.tables.primary.value(f"COUNT(*) FROM {table} WHERE v = @@server_id") or 0)
    _require(count == times, "prepared writes are not on the primary", f"{count} of {times}")
    for number in (read, write):
        await client.send(wire.CLOSE + number.to_bytes(4, "little"))
    _require(
        (await client.ask(write_execute(read, (1,)))).error,
        "a closed statement can still be executed",
        key="a closed statement runs",
    )
    text = f"{times - on_primary} of {times} reads on a replica, {count} writes on the primary"
    compiled = [tap.seen(wire.PREPARE) for tap in rig.stand.taps]
    _require(
        sum(compiled) <= 2,
        "a statement is prepared on more than one connection",
        compiled,
        key="a statement runs elsewhere than it was compiled",
    )
    return f"{text}; prepared {sum(compiled)} times" if compiled else text


async def _pool(rig: Rig, scale: float) -> str:
    async def work(number: int, client: Client) -> bytes | None:
        await client.rows("BEGIN")
        await client.rows(f"INSERT INTO {rig.tables.proxied} (v) VALUES ({number})")
        ((own, connection),) = await client.rows(f"SELECT {number}, CONNECTION_ID()")
        _require(
            own == b"%d" % number,
            "a client receives another client's reply",
            key="a client gets the reply of another",
        )
        await client.rows("COMMIT")
        return connection

    stand, clients = rig.stand, [await rig.connect() for _ in range(max(int(50 * scale), 2 * POOL))]
    used = len(set(await asyncio.gather(*(work(*pair) for pair in enumerate(clients)))))
    text = f"{len(clients)} clients over {used} connections"
    if not stand.pool:
        return f"{text}; the proxy has no configured limit"
    _require(
        used <= stand.pool,
        "the pool exceeds its connection limit",
        text,
        key="more connections than the pool may have",
    )
    if not stand.taps:
        return f"{text} of {stand.pool}"
    resets = stand.taps[0].seen(wire.RESET)
    _require(
        resets >= len(clients) - used,
        "a connection is passed to another client without a reset",
        resets,
        key="a connection changes hands without a reset",
    )
    return f"{text} of {stand.pool}, {resets} resets seen"


async def _isolation(rig: Rig, scale: float) -> str:
    times, connections = max(int(20 * scale), 2), set()
    for _ in range(times):
        client = await rig.connect()
        ((left, connection),) = await client.rows("SELECT @myvar, CONNECTION_ID()")
        _require(
            left is None,
            "a client sees the previous client's variable",
            left,
            key="a client has the variable of the one before it",
        )
        connections.add(connection)
        await client.rows("SET @myvar = 42")
        _require(await client.value("@myvar") == b"42", "a client loses its variable")
        await client.send(wire.QUIT)
        await rig.leave(client)
    return f"NULL for {times} clients in a row, {times - len(connections)} on a reused connection"


async def _transaction(rig: Rig, _scale: float) -> str:
    client, other, table = await rig.connect(), await rig.connect(), rig.tables.proxied
    count, connections = f"COUNT(*) FROM {table} WHERE v = 9", set()
    await client.rows("BEGIN")
    for number in range(1, 6):
        await client.rows(f"INSERT INTO {table} (v) VALUES (9)")
        await other.rows(f"UPDATE {table} SET v = {number} WHERE id = 1")
        _require(
            await other.value(count) == b"0",
            "a client sees another client's uncommitted rows",
            key="another client sees into a transaction",
        )
        await rig.stand.pause(3.0)
        ((*connection, seen),) = await client.rows(f"SELECT @@server_id, CONNECTION_ID(), {count}")
        _require(seen == b"%d" % number, "a transaction does not see its own rows", seen)
        connections.add(tuple(connection))
    _require(
        len(connections) == 1 and rig.tables.is_primary(connection[0]),
        "a transaction does not stay on one connection to the primary",
        connections,
        key="a transaction moves",
    )
    await client.rows("ROLLBACK")
    left = {await one.value(count) for one in (client, other, rig.tables.primary)}
    _require(left == {b"0"}, "a rollback leaves rows", left)
    return (
        f"{2 * number} statements on {len(connections)} connection of the primary; no row is left"
    )


SCENARIOS: Final = {
    "queries": _queries,
    "split": _split,
    "prepared": _prepared,
    "pool": _pool,
    "isolation": _isolation,
    "transaction": _transaction,
}
