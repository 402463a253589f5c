"""Runs one node of a cluster, with an endpoint for MySQL clients.

    python -m fuzzfarm.targets.sqlite_cluster.server NAME NAME=ADDRESS… --folder FOLDER

The first NAME is the node that this process runs. The remaining arguments list all nodes with their
addresses, which must be in 127.0.0.0/8 or in the documentation range 198.51.100.0/24.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import ipaddress
import logging
import pathlib
import signal
import socket
import sys
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.gossip.reference.node import NodeSettings
from fuzzfarm.targets.sqlite_cluster.endpoint import Session
from fuzzfarm.targets.sqlite_cluster.member import BEGINS, LOG, Machine, Member
from fuzzfarm.targets.sqlite_cluster.queries import Queries
from fuzzfarm.targets.sqlite_cluster.reference import node
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.private_networks import NETWORK
from fuzzfarm.targets.toolkit import faults

MYSQL_PORT: Final = 3306
ALLOWED: Final = (ipaddress.IPv4Network("127.0.0.0/8"), ipaddress.IPv4Network(f"{NETWORK}.0/24"))
"""The addresses of loopback and of the farm's network namespaces. A node accepts any login."""


async def serve(machine: Machine, peers: Mapping[str, str], port: int, *, founds: bool) -> None:
    """Run a node until SIGTERM or SIGINT. `port` is the port for MySQL clients."""
    LOG.info("%s %s", machine.name, BEGINS)
    member = Member(machine, peers, founds=founds)
    queries = Queries(member, machine.folder / "data.db", port)
    program = asyncio.create_task(member.run())
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, program.cancel)
    server = await asyncio.start_server(
        lambda reader, writer: Session(queries, reader, writer).run(), machine.address, port
    )
    LOG.info("%s listens on %s:%d", machine.name, machine.address, port)
    with (
        contextlib.closing(queries),
        contextlib.closing(server),
        contextlib.suppress(asyncio.CancelledError),
    ):
        await program


def read_peers(name: str, words: Sequence[str]) -> dict[str, str]:
    """Parse `NAME=ADDRESS` arguments into a dict.

    Raise FarmError unless they describe a valid cluster that includes `name`.
    """
    peers = {}
    for word in words:
        peer, _, address = word.partition("=")
        try:
            is_own = any(ipaddress.IPv4Address(address) in network for network in ALLOWED)
        except ValueError:
            is_own = False
        if not is_own or not peer.isidentifier():
            raise FarmError(
                f"{word!r} is not a valid node: write NAME=ADDRESS, such as a=127.1.0.1, with an"
                f" address in {ALLOWED[0]} or {ALLOWED[1]}, because nodes accept any login"
            )
        peers[peer] = address
    if name not in peers or len({*peers.values()}) < len(words):
        text = " ".join(words)
        raise FarmError(f"invalid nodes {text}: include {name!r}, and repeat no name or address")
    return peers


def require_free(address: str, port: int) -> None:
    """Raise FarmError if one of the node's ports cannot be bound."""
    gossip = NodeSettings().port
    places = [(socket.SOCK_STREAM, number) for number in (port, node.PORT, gossip + 1)]
    for kind, number in (*places, (socket.SOCK_DGRAM, gossip)):
        with socket.socket(socket.AF_INET, kind) as probe:
            if kind == socket.SOCK_STREAM:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((address, number))
            except OSError as error:
                raise FarmError(
                    f"cannot bind {address}:{number}: {error.strerror}; stop what uses the port,"
                    " or choose another address"
                ) from None


def main(arguments: Sequence[str]) -> int:
    """Run the node. Return the exit code: 0 after a signal to stop, and 2 for a usage error."""
    parser = argparse.ArgumentParser("fuzzfarm.targets.sqlite_cluster.server", description=__doc__)
    parser.add_argument("name", help="run the node with this name")
    parser.add_argument(
        "nodes", nargs="+", metavar="NAME=ADDRESS", help="list all nodes of the cluster"
    )
    parser.add_argument(
        "--folder", type=pathlib.Path, required=True, help="store the node's database here"
    )
    parser.add_argument(
        "--port",
        type=int,
        default=MYSQL_PORT,
        help="serve MySQL clients on this port, the same on all nodes",
    )
    parser.add_argument(
        "--founds", action="store_true", help="start as a voting member of a new cluster"
    )
    parser.add_argument("--fault", default="", help="inject this bug")
    given = parser.parse_args(arguments)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    faults.plant(given.fault)
    try:
        peers = read_peers(given.name, given.nodes)
        require_free(peers[given.name], given.port)
        given.folder.mkdir(parents=True, exist_ok=True)
    except (FarmError, OSError) as error:
        print(error, file=sys.stderr)
        return 2
    machine = Machine(given.name, peers[given.name], given.folder)
    asyncio.run(serve(machine, peers, given.port, founds=given.founds))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
