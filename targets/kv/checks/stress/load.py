"""A load generator that drives many pipelined connections from one thread.

Requests and expected replies are prepared as bytes, so checking a reply is one comparison. The
generator's CPU use shows whether the server or the generator was the bottleneck.
"""

from __future__ import annotations

import contextlib
import dataclasses
import re
import selectors
import socket
import time
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kv.subjects.connections import NumberedConnections
from fuzzfarm.targets.kv.subjects.shared_server import Shared, heed
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Refusal

PATIENCE_S: Final = 30.0
"""The wall-clock seconds without any reply after which the server counts as hung."""
CONNECT_S: Final = 10.0
_READ_BYTES: Final = 1 << 18
_ERROR: Final = re.compile(rb"^-(.+)\r$", re.MULTILINE)
Exchange = tuple[bytes, bytes, int]
"""A batch of encoded commands, the expected reply bytes, and the number of commands."""


@dataclasses.dataclass(frozen=True, slots=True)
class LoadMeasurements:
    """The measurements of one call of `flood`."""

    commands: int
    wall_s: float
    own_s: float
    """The CPU seconds that the load generator used."""

    def __str__(self) -> str:
        rate, share = self.commands / self.wall_s, self.own_s / self.wall_s
        return f"{self.commands:,} commands at {rate:,.0f}/s, load generator {share:.0%} busy"


@dataclasses.dataclass(slots=True)
class _Client:
    connection: socket.socket
    exchanges: Iterator[Exchange]
    expected: bytes = b""
    received: bytearray = dataclasses.field(default_factory=bytearray)


def flood(
    server: NumberedConnections, clients: Sequence[Iterator[Exchange]], what: str
) -> LoadMeasurements:
    """Run the exchanges of all clients concurrently. Raise Violation for a wrong or missing reply.

    `what` names the scenario in the crash key.
    """
    began_s, used_s = time.monotonic(), time.process_time()
    commands = 0
    with selectors.DefaultSelector() as selector, contextlib.ExitStack() as opened:
        for exchanges in clients:
            client = _Client(_connected(server, what), exchanges)
            opened.callback(client.connection.close)
            if count := _next(client):
                commands += count
                selector.register(client.connection, selectors.EVENT_READ, client)
        while selector.get_map():
            ready = selector.select(PATIENCE_S) or _after_extension(selector)
            if not ready:
                raise Violation(f"stress: {what}: no reply in time", f"after {commands} commands")
            for key, _ in ready:
                client = key.data
                if not _is_answered(client, what, is_shared=isinstance(server, Shared)):
                    continue
                count = _next(client)
                commands += count
                if not count:
                    selector.unregister(client.connection)
    return LoadMeasurements(commands, time.monotonic() - began_s, time.process_time() - used_s)


def _after_extension(selector: selectors.BaseSelector) -> list[tuple[selectors.SelectorKey, int]]:
    """Wait as much longer as the load of the machine explains, and return what became ready."""
    return selector.select(machine_load.Baseline().timeout_s(PATIENCE_S) - PATIENCE_S)


def _connected(server: NumberedConnections, what: str) -> socket.socket:
    try:
        return server.connect(CONNECT_S).detach()
    except (Closed, Hung) as error:
        raise Violation(
            f"stress: {what}: the server does not accept a connection",
            str(error),
            key=f"stress: {what}: a client is turned away",
        ) from None


def _next(client: _Client) -> int:
    """Send a client's next batch, and return its number of commands, or 0 if none is left."""
    exchange = next(client.exchanges, None)
    if exchange is None:
        return 0
    request, client.expected, count = exchange
    client.received.clear()
    client.connection.sendall(request)
    return count


def _is_answered(client: _Client, what: str, *, is_shared: bool) -> bool:
    """Receive data and return whether all replies have arrived. Raise Violation if one is wrong."""
    try:
        data = client.connection.recv(_READ_BYTES)
    except OSError as error:
        raise Violation(f"stress: {what}: a connection is lost", str(error)) from None
    if not data:
        raise Violation(f"stress: {what}: a connection is closed")
    received = client.received
    received += data
    if len(received) < len(client.expected):
        return False
    if received != client.expected:
        for line in _ERROR.findall(received) if is_shared else ():
            heed(Refusal(line))
        offset = next(
            (
                at
                for at, pair in enumerate(zip(received, client.expected, strict=False))
                if pair[0] != pair[1]
            ),
            len(client.expected),
        )
        shown = bytes(received[max(0, offset - 20) : offset + 40])
        wanted = client.expected[max(0, offset - 20) : offset + 40]
        raise Violation(
            f"stress: {what}: a reply is wrong",
            "the bytes around the first difference are shown",
            expected=wanted,
            actual=shown,
        )
    return True
