"""The suite `integration`, which tests each feature of a proxy against real servers."""

from __future__ import annotations

import functools
import time
from typing import Final

from fuzzfarm.targets.mysql.reference.packets import MAX_PAYLOAD
from fuzzfarm.targets.mysql.reference.statements import write_execute
from fuzzfarm.targets.mysql_proxy import crowds, rules, suites
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.failures import Evidence
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.session.clients import Clients
from fuzzfarm.targets.mysql_proxy.session.statements import SERVER
from fuzzfarm.targets.mysql_proxy.transcript import Answer
from fuzzfarm.targets.toolkit import machine_load, scenario
from fuzzfarm.targets.toolkit.rules import Rule

POOL: Final = 5
NO_SPLIT: Final = "left out: this proxy does not promise to read from a replica"
ONE_CLIENT: Final = "a second client is left out, because the pool has one connection"
_BASIC: Final = (
    "DROP TABLE IF EXISTS {t}_all",
    "CREATE TABLE {t}_all (id INT PRIMARY KEY, s TEXT, d DECIMAL(9,3), b BLOB, t DATE)",
    "INSERT INTO {t}_all VALUES (1, 'é', -1.5, x'00fbfe', '2001-02-03'), (2, '', 0, NULL, NULL)",
    "SELECT * FROM {t}_all ORDER BY id",
    "UPDATE {t}_all SET s = REPEAT('y', 300), d = d * 2",
    "DELETE FROM {t}_all WHERE b IS NULL",
    "SELECT * FROM {t}_all",
    "DROP TABLE {t}_all",
)
_CAUSES: Final = {
    "split": "a replica",
    "prepared": "a prepared statement",
    "pool": "many clients",
    "isolation": "a user variable",
    "transaction": "a transaction",
}
"""The phrases by which the findings of a scenario are grouped."""


def check(data: bytes, rig: Rig) -> str:
    """Run the scenario that `data` names and return its measurements.

    Raise Violation if it fails.
    """
    name, scale = scenario.read(data, SCENARIOS, largest=4.0)
    works = (functools.partial(work, rig, scale) for work in SCENARIOS[name])
    parts = (suites.Part(f"integration: {name}", work, _CAUSES.get(name, "")) for work in works)
    return suites.run(rig, POOL, parts)


def _require(
    holds: object, problem: str, expected: str, *, key: str = "", rule: Rule = rules.TRANSPARENT
) -> None:
    suites.require(holds, "integration", problem, Evidence(expected, rule=rule), key)


def _require_server(
    rig: Rig, is_primary: bool, problem: str, *, on_primary: bool = False, key: str = ""
) -> None:
    """Raise Violation unless the last read has run on a replica, or `on_primary`."""
    primary = (rig.tables.ids[0] or b"").decode()
    expected = f"the primary's ID, {primary}" if on_primary else f"a replica's ID, not {primary}"
    _require(is_primary == on_primary, problem, expected, key=key, rule=rules.ROUTING)


def _times(scale: float) -> int:
    return max(int(20 * scale), 2)


async def _compare(rig: Rig, *texts: str) -> None:
    clients = Clients(rig)
    try:
        await (await clients.get(0)).send(*texts)
    finally:
        for difference in clients.shared.differences:
            with scenario.separately():
                raise difference


async def _basic_queries(rig: Rig, _scale: float) -> str:
    await _compare(rig, *_BASIC)
    return f"{len(_BASIC)} replies equal the direct ones"


async def _two_results(rig: Rig, _scale: float) -> str:
    await _compare(rig, "SELECT * FROM {t} ORDER BY id; SELECT COUNT(*) FROM {t}", "SELECT 1")
    return ""


async def _failing_query(rig: Rig, _scale: float) -> str:
    await _compare(rig, "SELECT nothing FROM {t}", "SELECT 1")
    return ""


async def _large_query(rig: Rig, scale: float) -> str:
    most = int(await rig.tables.primary.value("@@max_allowed_packet") or 0) // 2
    size = min(int((MAX_PAYLOAD + 1) * scale), most)
    await _compare(rig, f"SELECT '{'z' * size}' AS large")
    return f"so do two results, an error, and {size:,} bytes"


async def _is_primary(rig: Rig, client: Client) -> bool:
    return rig.tables.is_primary(await client.value(f"@@server_id FROM {rig.tables.proxied}"))


async def _writer(rig: Rig) -> Client:
    client = await rig.connect()
    await client.rows(f"INSERT INTO {rig.tables.proxied} VALUES (4, @@server_id)")
    return client


async def _splits(rig: Rig) -> bool:
    """Return whether a first read goes to a replica. Without that, no later one says anything."""
    if not rig.stand.sticky_s:
        return False
    client = await rig.connect()
    is_primary = await _is_primary(rig, client)
    await rig.leave(client)
    return not is_primary


async def _first_read(rig: Rig, _scale: float) -> str:
    if not rig.stand.sticky_s:
        return NO_SPLIT
    is_primary = await _is_primary(rig, await rig.connect())
    _require_server(rig, is_primary, "a first read goes to the primary")
    return "a first read goes to a replica"


async def _write(rig: Rig, _scale: float) -> str:
    if rig.stand.sticky_s:
        await _writer(rig)
        table = rig.tables.proxied
        count = await rig.value_on_primary(f"COUNT(*) FROM {table} WHERE v = @@server_id")
        _require(count == b"1", "a write is not on the primary", "1", rule=rules.ROUTING)
    return ""


async def _sticky_window(rig: Rig, _scale: float) -> str:
    window_s = rig.stand.sticky_s
    if not window_s:
        return NO_SPLIT
    began_s = time.monotonic()
    client = await _writer(rig)
    for slept_s, problem in (
        (0.0, "a read right after a write goes to a replica"),
        (window_s / 2, "the sticky window ends early"),
    ):
        await rig.wait(slept_s)
        sticks = await _is_primary(rig, client)
        took_s = time.monotonic() - began_s
        if not sticks and rig.stand.now_s is None and took_s >= window_s:
            figures = f"a read came {took_s:.2f} s after the write (window {window_s:g} s)"
            machine_load.Baseline().excuse(took_s - slept_s, window_s - slept_s, figures)
        _require_server(rig, sticks, problem, on_primary=True)
    return f"reads go to the primary 0 s and {window_s / 2:g} s after a write"


async def _after_sticky_window(rig: Rig, _scale: float) -> str:
    if not await _splits(rig):
        return ""
    client = await _writer(rig)
    await rig.wait(waited_s := rig.stand.sticky_s * 1.1)
    _require_server(rig, await _is_primary(rig, client), "the sticky window does not end")
    return f"they go to a replica after {waited_s:g} s"


async def _read_of_other_client(rig: Rig, _scale: float) -> str:
    if not await _splits(rig):
        return ""
    if rig.capacity == 1:
        return ONE_CLIENT
    await _writer(rig)
    _require_server(
        rig,
        await _is_primary(rig, await rig.connect()),
        "one client's write sends other clients' reads to the primary",
        key="a write makes other clients stick",
    )
    return ""


async def _execute_read(client: Client, statement: int) -> Answer:
    return await client.ask(write_execute(statement, (1,)))


async def _prepare_read(rig: Rig) -> tuple[Client, int]:
    client = await rig.connect()
    return client, await client.prepare(f"SELECT {SERVER} FROM {rig.tables.proxied} WHERE id = ?")


async def _prepared_reads(rig: Rig, scale: float) -> str:
    client, read = await _prepare_read(rig)
    for _ in range(_times(scale)):
        _require((await _execute_read(client, read)).rows, "a prepared read fails", "one row")
    _require(
        sum(tap.seen(wire.PREPARE) for tap in rig.stand.taps) <= 1,
        "a statement is prepared on more than one connection",
        "one COM_STMT_PREPARE at the servers",
        key="a statement runs elsewhere than it was compiled",
    )
    return f"{_times(scale)} reads"


async def _prepared_routing(rig: Rig, scale: float) -> str:
    if not await _splits(rig):
        return ""
    client, read = await _prepare_read(rig)
    for _ in range(_times(scale)):
        if rows := (await _execute_read(client, read)).rows:  # another part judges a failed read
            is_primary = rig.tables.is_primary(rows[0][0])
            _require_server(rig, is_primary, "a prepared read runs on the primary")
    return "none of them on the primary"


async def _prepared_writes(rig: Rig, scale: float) -> str:
    client, table, times = await rig.connect(), rig.tables.proxied, _times(scale)
    write = await client.prepare(f"INSERT INTO {table} (v) VALUES (? + @@server_id)")
    for done in range(1, times + 1):
        await client.ask(write_execute(write, (0,)))
        count = await rig.value_on_primary(f"COUNT(*) FROM {table} WHERE v = @@server_id")
        problem = "prepared writes are not on the primary"
        _require(count == b"%d" % done, problem, f"{done}")
    return f"{times} writes on the primary"


async def _closed_statement(rig: Rig, _scale: float) -> str:
    client, read = await _prepare_read(rig)
    await client.send(wire.CLOSE + read.to_bytes(4, "little"))
    _require(
        (await _execute_read(client, read)).error,
        "a closed statement can still be executed",
        "an error",
        key="a closed statement runs",
    )
    return ""


def _crowd(scale: float) -> int:
    return max(int(50 * scale), 2 * POOL)


async def _many_clients(rig: Rig, scale: float) -> str:
    connections = set()

    async def work(number: int, client: Client) -> None:
        await client.rows(f"INSERT INTO {rig.tables.proxied} (v) VALUES ({number})")
        own, *connection = await client.row(f"{number}, CONNECTION_ID()")
        _require(
            own == b"%d" % number,
            "a client receives another client's reply",
            f"{number}",
            key="a client gets the reply of another",
        )
        connections.update(connection)
        await client.rows("COMMIT")

    count = _crowd(scale)
    await crowds.serve(rig, count, crowds.TRANSACTION, work)
    text = f"{count} clients over {len(connections)} connections"
    if not (rig.stand.pool and rig.stand.taps):
        return text
    resets = rig.stand.taps[0].seen(wire.RESET)
    _require(
        resets >= count - len(connections),
        "a connection is passed to another client without a reset",
        "COM_RESET_CONNECTION between two clients",
        key="a connection changes hands without a reset",
        rule=rules.POOL,
    )
    return f"{text}, {resets} resets seen"


async def _pool_limit(rig: Rig, _scale: float) -> str:
    """Count open transactions, because a proxy may replace its connections as often as it likes."""
    limit = rig.stand.pool
    if not limit:
        return "the proxy has no configured limit"
    served = await crowds.serve(rig, limit + 2, ("BEGIN", "SELECT CONNECTION_ID()"))
    connections = {
        answer.rows
        for answer in (entry.outcome for entry in served)
        if isinstance(answer, Answer) and answer.results[0].status & wire.IN_TRANSACTION
    }
    text = f"{len(connections)} server connections were in a transaction at once"
    rig.transcript.add_remark(text)
    _require(
        len(connections) <= limit,
        "the pool exceeds its connection limit",
        f"at most {limit}",
        key="more connections than the pool may have",
        rule=rules.POOL,
    )
    return f"{text}, of {limit}"


async def _next_client(rig: Rig, scale: float) -> str:
    times, connections = max(_times(scale), rig.capacity + 2), set()
    for _ in range(times):
        client = await rig.connect()
        left, *connection = await client.row("@myvar, CONNECTION_ID()")
        _require(
            left is None,
            "a client sees the previous client's variable",
            "NULL",
            key="a client has the variable of the one before it",
        )
        connections.update(connection)
        await client.rows("SET @myvar = 42")
        await client.send(wire.QUIT)
        await rig.leave(client)
    return f"NULL for {times} clients in a row, {times - len(connections)} on a reused connection"


async def _own_variable(rig: Rig, scale: float) -> str:
    client = await rig.connect()
    await client.rows("SET @own = 42")
    for _ in range(_times(scale)):
        _require(await client.value("@own") == b"42", "a client loses its variable", "42")
    return ""


def _inserted(rig: Rig) -> str:
    return f"COUNT(*) FROM {rig.tables.proxied} WHERE v = 9"


async def _in_transaction(rig: Rig) -> tuple[Client, Client | None]:
    """Return a client that has inserted a row in a transaction, and another one if that fits."""
    client = await rig.connect()
    await client.rows("BEGIN")
    await client.rows(f"INSERT INTO {rig.tables.proxied} (v) VALUES (9)")
    return client, None if rig.capacity == 1 else await rig.connect()


async def _disturb(rig: Rig, other: Client | None) -> None:
    """Let another client take any connection that the proxy has released, and let time pass."""
    if other is not None:
        await other.rows(f"UPDATE {rig.tables.proxied} SET v = v + 1 WHERE id = 1")
    await rig.stand.pause(3.0)


async def _uncommitted_rows(rig: Rig, _scale: float) -> str:
    _, other = await _in_transaction(rig)
    if other is None:
        return ONE_CLIENT
    for _ in range(5):
        await _disturb(rig, other)
        _require(
            await other.value(_inserted(rig)) == b"0",
            "a client sees another client's uncommitted rows",
            "0",
            key="another client sees into a transaction",
        )
    return ""


async def _own_rows(rig: Rig, _scale: float) -> str:
    client, other = await _in_transaction(rig)
    for number in range(1, 6):
        await _disturb(rig, other)
        seen = await client.value(_inserted(rig))
        _require(seen == b"%d" % number, "a transaction does not see its own rows", f"{number}")
        await client.rows(f"INSERT INTO {rig.tables.proxied} (v) VALUES (9)")
    return ""


async def _one_connection(rig: Rig, _scale: float) -> str:
    (client, other), connections = await _in_transaction(rig), set()
    for _ in range(5):
        await _disturb(rig, other)
        connections.add(row := await client.row("@@server_id, CONNECTION_ID()"))
        _require(
            len(connections) == 1 and rig.tables.is_primary(row[0]),
            "a transaction does not stay on one connection to the primary",
            "the primary's ID, and always the same connection",
            key="a transaction moves",
        )
    return "a transaction stays on 1 connection of the primary"


async def _rollback(rig: Rig, _scale: float) -> str:
    client, other = await _in_transaction(rig)
    await _disturb(rig, other)
    await client.rows("ROLLBACK")
    readers = [reader.value for reader in (client, other) if reader is not None]
    for read in (*readers, rig.value_on_primary):
        _require(await read(_inserted(rig)) == b"0", "a rollback leaves rows", "0")
    return "no row is left"


SCENARIOS: Final = {
    "queries": (_basic_queries, _two_results, _failing_query, _large_query),
    "split": (_first_read, _read_of_other_client, _write, _sticky_window, _after_sticky_window),
    "prepared": (_prepared_reads, _prepared_routing, _prepared_writes, _closed_statement),
    "pool": (_many_clients, _pool_limit),
    "isolation": (_next_client, _own_variable),
    "transaction": (_uncommitted_rows, _own_rows, _one_connection, _rollback),
}
"""The independent parts of each scenario."""
