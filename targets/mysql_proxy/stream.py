"""The check `stream`: each reply reaches the right client despite split packets, delays and
disconnects.
"""

from __future__ import annotations

import asyncio
import dataclasses
import re
import typing
from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.mysql.reference.packets import MAX_PAYLOAD
from fuzzfarm.targets.mysql.reference.results import Row
from fuzzfarm.targets.mysql_proxy import crowds, failures, spelling
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Client, give_way
from fuzzfarm.targets.mysql_proxy.rig import Rig, remarked
from fuzzfarm.targets.mysql_proxy.tap import LATE_S, ReplyFault, Way
from fuzzfarm.targets.mysql_proxy.transcript import Answer
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.oracles import Violation

POOL: Final = 2
SMALL: Final = (0, 1, 250, 251, 4000)
SIZES: Final = (*SMALL * 30, *(65535, 65536, 300_000) * 12, MAX_PAYLOAD - 15, MAX_PAYLOAD + 1)
"""Value sizes in bytes.

The last two make a row exactly fill a packet, or start with the EOF byte.
"""
LARGE_BYTES: Final = 1 << 20
STEPS: Final = {
    "one row": "a query with one row",
    "two rows": "a query with two rows",
    "two results": "a query with two results",
    "an error": "a query that fails",
    "in a transaction": "a query in a transaction",
    "long query": "a long query",
}
"""The name in crash keys for each shape of a query."""
SHAPES: Final = tuple(STEPS)
READERS: Final = ("reads", "reads", "reads slowly", "leaves at once", "leaves within the reply")
_MARKER: Final = re.compile(r"mark-\d\d-\d\d")
_LATE_MARKER: Final = "mark-99-00"


@dataclasses.dataclass(frozen=True, slots=True)
class Exchange:
    """One query, the behavior of the client and the server, and the chunk sizes in which they
    send."""

    shape: str
    size: int
    client: str
    server: Way
    percent: int
    cuts: list[int]


def strategy() -> st.SearchStrategy[list[list[Exchange]]]:
    """Return a strategy for the queries of up to five concurrent clients."""
    exchange = st.builds(
        Exchange,
        shape=st.sampled_from(SHAPES),
        size=st.sampled_from(SIZES),
        client=st.sampled_from(READERS),
        server=st.sampled_from(("answers", *typing.get_args(Way))),
        percent=st.integers(0, 99),
        cuts=st.lists(st.integers(1, 40), max_size=3),
    )
    return st.lists(st.lists(exchange, min_size=1, max_size=3), min_size=1, max_size=5)


def check(plan: list[list[Exchange]], rig: Rig) -> None:
    """Raise Violation if a reply is wrong, or if the pool has shrunk or grown afterwards."""
    attempts.record(plan)
    with remarked(), rig.case(POOL, "stream"):
        rig.run(_play(plan, rig))


async def _play(plan: list[list[Exchange]], rig: Rig) -> None:
    most = int(await rig.tables.primary.value("@@max_allowed_packet") or 0) // 2
    plan = [[dataclasses.replace(it, size=min(it.size, most)) for it in own] for own in plan]
    await asyncio.gather(*(_client(rig, number, own) for number, own in enumerate(plan)))
    await rig.leave(*rig.clients)
    stand = rig.stand
    await _require_whole(rig, one_more=bool(stand.pool and stand.taps))
    for tap in stand.taps:
        if tap.most > stand.pool > 0:
            raise Violation(
                "stream: the pool exceeds its connection limit",
                f"{tap.most} connections were open, and the limit is {stand.pool}",
                key="stream: more connections than the pool may have",
            )
        while len(tap.open) > stand.pool:  # the rig reports a hang if this never ends
            await asyncio.sleep(0.001)
        for relay in tap.open:  # close idle connections, as a server would
            relay.end()
    await give_way(4)
    await _require_whole(rig)


async def _require_whole(rig: Rig, *, one_more: bool = False) -> None:
    """Require that the whole pool is usable, with concurrent reads and then concurrent
    transactions.

    With `one_more`, an extra client sends a query meanwhile. That exposes a pool that exceeds its
    size without depending on a race.
    """
    clients = [await rig.connect() for _ in range(min(rig.capacity or POOL, POOL))]
    for client in clients:
        client.label = "a read after the other clients have left"
    await _read_at_once(rig, clients)
    for number, client in enumerate(clients):
        exchange = Exchange("in a transaction", 1, "reads", "answers", 0, [])
        await _exchange(rig, client, f"mark-9{number}-01", exchange)
    if not one_more:
        await rig.leave(*clients)
        return
    late, (text, rows) = await rig.connect(), query("one row", 1, _LATE_MARKER)
    await late.send(wire.QUERY + f"BEGIN; {text}".encode())  # BEGIN needs the busy primary
    await give_way(4)
    await rig.leave(*clients)
    _judge(late, await late.answer(), _LATE_MARKER, rows, is_harmed=False)
    await rig.leave(late)


async def _read_at_once(rig: Rig, clients: list[Client]) -> None:
    """Send one read from each client.

    If there are taps, hold the replies until every query has reached a server; otherwise one
    replica connection could serve them all.
    """
    taps = rig.stand.taps if rig.stand.pool else ()
    markers = [f"mark-9{number}-00" for number in range(len(clients))]
    for tap in taps:
        tap.reply_faults |= {marker.encode(): ReplyFault("answers", (), 0) for marker in markers}
        tap.gate.clear()
    for client, marker in zip(clients, markers, strict=True):
        await client.send(wire.QUERY + query("one row", 1, marker)[0].encode())
    while taps and any(
        all(marker.encode() in tap.reply_faults for tap in taps) for marker in markers
    ):
        await asyncio.sleep(0.001)  # the rig reports a hang if this never ends
    for tap in taps:
        tap.gate.set()
    for client, marker in zip(clients, markers, strict=True):
        rows = query("one row", 1, marker)[1]
        _judge(client, await client.answer(), marker, rows, is_harmed=False)


async def _client(rig: Rig, number: int, exchanges: list[Exchange]) -> None:
    client = await rig.connect()
    for turn, exchange in enumerate(exchanges):
        if not client.line.is_open:
            client = await rig.connect()
        if not await _exchange(rig, client, f"mark-{number:02}-{turn:02}", exchange):
            client.reset()
    client.reset()


async def _exchange(rig: Rig, client: Client, marker: str, exchange: Exchange) -> bool:
    """Send a query and check its reply. Return whether the connection is still usable."""
    way = exchange.server if rig.stand.taps else "answers"
    if way == "says it twice" and exchange.size not in SMALL:
        way = "answers"  # the duplicate would not arrive together with the reply
    for tap in rig.stand.taps:
        tap.reply_faults[marker.encode()] = ReplyFault(way, exchange.cuts, exchange.percent)
    text, rows = query(exchange.shape, exchange.size, marker)
    if exchange.shape == "in a transaction":
        client.label = ""
        if (refusal := (await client.ask(wire.QUERY + b"BEGIN")).error) is not None:
            if _is_crowded_out(rig, refusal):
                return False
            raise refusal
    client.label = _step_of(exchange)
    await client.send(wire.QUERY + text.encode(), exchange.cuts)
    try:
        if exchange.client == "leaves within the reply":
            await client.read_beginning()
        if exchange.client.startswith("leaves"):
            await give_way(4)
            return False
        if exchange.client == "reads slowly":
            client.line.transport.pause_reading()
            await asyncio.sleep(2 * LATE_S)
        answer = await client.answer()
    except wire.Lost:
        if way in ("answers", "is late"):
            raise
        return False
    is_harmed = way in ("dies", "says it twice") or _is_crowded_out(rig, answer.error)
    _judge(client, answer, marker, rows, is_harmed=is_harmed)
    return not is_harmed


def _is_crowded_out(rig: Rig, error: Exception | None) -> bool:
    """Return whether a user's proxy has turned a query away while others may fill its pool."""
    return rig.server is not None and len(rig.clients) > 1 and crowds.means_full(error)


def _step_of(exchange: Exchange) -> str:
    """Return the name of an exchange in crash keys."""
    if exchange.size <= LARGE_BYTES or exchange.shape == "an error":
        return STEPS[exchange.shape]
    return "a query of 16 MiB" if exchange.shape == "long query" else "a row of 16 MiB"


def query(shape: str, size: int, marker: str) -> tuple[str, tuple[Row, ...]]:
    """Return a query with a value of `size` bytes, and its expected rows.

    A query with no expected rows fails with an error that contains its mark.
    """
    value = f"'{'x' * size}'" if shape == "long query" else f"REPEAT('x', {size})"
    one, row = (
        f"SELECT /* {marker} */ {value} AS v, '{marker}' AS m",
        (b"x" * size, marker.encode()),
    )
    if shape == "an error":
        return f"SELECT `{marker}`", ()
    if shape in ("two rows", "two results"):
        between = " UNION ALL " if shape == "two rows" else "; "
        return f"{one}{between}SELECT NULL, '{marker}'", (row, (None, marker.encode()))
    return one, (row,)


def _judge(
    client: Client, answer: Answer, marker: str, rows: tuple[Row, ...], *, is_harmed: bool
) -> None:
    text = f"{answer.error or ''} {[[(cell or b'')[:12] for cell in row] for row in answer.rows]}"
    is_foreign = bool(set(_MARKER.findall(text)) - {marker})
    if is_foreign:
        problem = "a client gets the reply to another query"
    elif not (is_harmed and answer.error) and (answer.rows != rows or marker not in text):
        problem = "a reply is not what the server sent"
    else:
        return
    facts = failures.Evidence(spelling.of_rows(rows) if rows else "an error", client.latest)
    actual = answer.error or answer.rows
    violation = Violation(
        problem, marker, check="stream", expected=rows, actual=actual, facts=facts
    )
    # The query that receives a stray reply has nothing to do with its cause.
    raise violation if is_foreign else failures.at_step(violation, client.latest.step)
