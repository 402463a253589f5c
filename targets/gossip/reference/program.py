"""The reference node as a program, with a client port, and a client for that port.

    python -m fuzzfarm.targets.gossip.reference.program NAME ADDRESS PEERS [BUG]

Each request and each reply is one line of JSON. SIGTERM makes the node leave the cluster.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import functools
import json
import random
import signal
import socket
import sys
import time
from typing import Any, Final

from fuzzfarm.targets.gossip.reference.node import Node, NodeSettings
from fuzzfarm.targets.toolkit import faults

GOSSIP_PORT: Final = 27946
"""The port for datagrams. A system service may listen on the usual one at all addresses."""
CLIENT_PORT: Final = 27948
REPLY_S: Final = 5.0
"""The wall-clock seconds for which a client waits for a reply."""


@dataclasses.dataclass(slots=True)
class ThisHost:
    """The real clocks and randomness of a node."""

    name: str
    address: str
    random: random.Random = dataclasses.field(default_factory=random.Random)

    def time(self) -> float:
        """Return the wall-clock time in seconds since 1970."""
        return time.time()

    def monotonic(self) -> float:
        """Return the time of a monotonic clock in seconds."""
        return time.monotonic()


class NodeClient:
    """A connection to the client port of the node at an IP address."""

    def __init__(self, address: str) -> None:
        with socket.create_connection((address, CLIENT_PORT), REPLY_S) as connection:
            self._stream = connection.makefile("rwb")  # it keeps the socket open

    def read(self, key: str) -> str | None:
        """Return the node's own copy of a value."""
        value: str | None = self._ask("read", key)
        return value

    def write(self, key: str, value: str) -> None:
        """Set a key's value."""
        self._ask("write", key, value)

    def members(self) -> list[str]:
        """Return the names of the members that the node considers alive."""
        return list(self._ask("members"))

    def close(self) -> None:
        """Close the connection."""
        self._stream.close()

    def _ask(self, *request: str) -> Any:
        self._stream.write(_line(request))
        self._stream.flush()
        return json.loads(self._stream.readline())


def _line(value: object) -> bytes:
    return json.dumps(value).encode() + b"\n"


def _reply(node: Node, request: list[str]) -> object:
    match request:
        case ["read", key]:
            found = node.store.get(key)
            return None if found is None else found.decode()
        case ["write", key, value]:
            node.store.set(key, value.encode())
            return None
        case ["members"]:
            return [name for name, is_alive in node.members().items() if is_alive]
    raise ValueError(f"unknown request {request}")


async def _serve(node: Node, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):  # the client has gone
        while line := await reader.readline():
            writer.write(_line(_reply(node, json.loads(line))))
            await writer.drain()


async def _run(name: str, address: str, peers: str) -> None:
    join = tuple(peer for peer in peers.split(",") if peer)
    node = Node(ThisHost(name, address), join, NodeSettings(port=GOSSIP_PORT))
    loop, task = asyncio.get_running_loop(), asyncio.create_task(node.run())
    loop.add_signal_handler(signal.SIGTERM, task.cancel)
    await asyncio.start_server(functools.partial(_serve, node), address, CLIENT_PORT)
    with contextlib.suppress(asyncio.CancelledError):
        await task


def main(name: str, address: str, peers: str, bug: str = "") -> None:
    """Run a node until SIGTERM. `peers` lists IP addresses with commas between them."""
    faults.plant(bug)
    asyncio.run(_run(name, address, peers))


if __name__ == "__main__":
    main(*sys.argv[1:])
