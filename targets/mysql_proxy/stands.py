"""Proxies with the servers behind them, as the checks meet them."""

from __future__ import annotations

import asyncio
import dataclasses
import os
import sys
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.discovery.requirements import program
from fuzzfarm.targets.mysql_proxy.backends.shared import Backends, backends
from fuzzfarm.targets.mysql_proxy.client import Client, give_way
from fuzzfarm.targets.mysql_proxy.line import HOST, UTF8, Address, Login, dial
from fuzzfarm.targets.mysql_proxy.reference.proxy import Proxy
from fuzzfarm.targets.mysql_proxy.reference.settings import Settings
from fuzzfarm.targets.mysql_proxy.tap import Tap
from fuzzfarm.targets.support import descriptors
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.world.hang_detection import DISTURBED, Undecided
from fuzzfarm.targets.toolkit.world.process import (
    ServerProcess,
    StartError,
    listens,
    python_variables,
)

_HAPROXY: Final = """global
  maxconn 200
  nbthread 1
# Without this section, HAProxy opens a socket to the name server of the machine.
resolvers default
  nameserver unused 127.0.0.1:53
listen mysql
  mode tcp
  bind 127.0.0.1:{}
  timeout connect 1h
  timeout client 1h
  timeout server 1h
  server primary 127.0.0.1:{}
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Place:
    """Where a proxy and its servers listen, and who may use them."""

    proxy: Address
    primary: Address
    replicas: tuple[Address, ...]
    login: Login

    async def connect(self, address: Address, collation: int = UTF8) -> Client:
        """Connect to the proxy or a server with the login and schema. All checks connect here."""
        return Client(*await dial(address, dataclasses.replace(self.login, collation=collation)))


class Stand:
    """A proxy that runs by itself, of which only addresses are known."""

    place: Place
    taps: tuple[Tap, ...] = ()
    """Relays before the primary and each replica; none where the farm cannot come between."""
    pool = 0
    """Connections to each server that it may have; 0: any number."""
    sticky_s = 0.0
    """Seconds after a write until reads go to a replica again; 0: it does not promise that."""
    now_s: float | None = None
    """Time on its clock; None: it has the real one."""
    patience = 10
    """Seconds of silence, beside servers that have nothing to do, after which it hangs."""

    async def open(self) -> None:
        """Start what this process needs for all of its test cases."""

    async def begin(self, pool: int) -> None:
        """Begin a test case, with a pool of this size if it can be told so."""

    async def pause(self, seconds: float) -> None:
        """Let time pass; of real time, enough for a proxy to do what it has put off."""
        await asyncio.sleep(min(seconds / 100, 0.6))

    async def settle(self, clients: int) -> None:  # noqa: ARG002 - only subclasses can count them
        """Let it notice that only so many clients are left."""
        await give_way(4)

    async def end(self) -> None:
        """End a test case."""
        for tap in self.taps:
            await tap.clear()

    def examine(self) -> None:
        """Undecided when something has happened to servers of the farm's."""

    def close(self) -> None:
        """End what `open` has started."""


class OnMariaDB(Stand):
    """A proxy before the farm's servers, with a tap before each."""

    def __init__(self) -> None:
        self._backends = found = backends()
        primary, replica = ((HOST, port) for port in found.ports)
        login = Login(found.name, found.password, found.name)
        self.place = Place(primary, primary, (replica,), login)
        self.taps = (Tap(primary), Tap(replica))
        self._listeners: list[asyncio.Server] = []

    def examine(self) -> None:
        """Undecided when the servers had to be replaced."""
        now = backends()
        if now.pids != self._backends.pids:
            raise Undecided(
                f"given up: MariaDB was {now.trouble or 'killed'}, and started again", DISTURBED
            )

    def close(self) -> None:
        """Stop listening."""
        for listener in self._listeners:
            listener.close()

    async def _listen(self, accept: Callable[[], asyncio.Protocol]) -> Address:
        self._listeners.append(await asyncio.get_running_loop().create_server(accept, HOST, 0))
        return HOST, self._listeners[-1].sockets[0].getsockname()[1]


class Reference(OnMariaDB):
    """The farm's own proxy in this process, a new one for each test case, on a virtual clock."""

    sticky_s = 2.0
    patience = 1
    now_s: float = 0.0

    async def open(self) -> None:
        """Listen for it, and for the taps."""
        primary, replica = [await self._listen(tap.accept) for tap in self.taps]
        self._settings = Settings(
            primary, self.place.login, (replica,), pool_timeout_s=None, clock=lambda: self.now_s
        )
        self._proxy = Proxy(self._settings)
        # Each test case has another proxy, so it is looked up for each connection.
        address = await self._listen(lambda: self._proxy.accept())  # noqa: PLW0108 - late binding
        self.place = dataclasses.replace(self.place, proxy=address)

    async def begin(self, pool: int) -> None:
        """Make a proxy that has seen nothing."""
        self.pool, self.now_s = pool, 0.0
        self._proxy = Proxy(dataclasses.replace(self._settings, max_connections=pool))

    async def pause(self, seconds: float) -> None:
        """Set its clock forward."""
        self.now_s += seconds

    async def settle(self, clients: int) -> None:
        """Wait for the end of the other sessions."""
        while len(self._proxy.sessions) > clients:
            await asyncio.wait(self._proxy.sessions, return_when=asyncio.FIRST_COMPLETED)
        await give_way(4)

    async def end(self) -> None:
        """End the proxy."""
        await self._proxy.close()
        await super().end()


class Haproxy(OnMariaDB):
    """HAProxy in TCP mode, before the primary."""

    _process: ServerProcess | None = None

    async def open(self) -> None:
        """Start it."""
        self._process = haproxy((await self._listen(self.taps[0].accept))[1])
        self.place = dataclasses.replace(self.place, proxy=(HOST, self._process.port), replicas=())

    def close(self) -> None:
        """End it."""
        super().close()
        if self._process is not None:
            self._process.stop()


def haproxy(behind: int) -> ServerProcess:
    """HAProxy before the server at a port of 127.0.0.1. MissingError when it does not start."""
    settings = descriptors.of_memory("haproxy")

    def command(port: int) -> list[str]:
        os.ftruncate(settings, os.pwrite(settings, _HAPROXY.format(port, behind).encode(), 0))
        return [program("haproxy") or "haproxy", "-db", "-f", f"/proc/{os.getpid()}/fd/{settings}"]

    try:
        return ServerProcess(command, listens)
    except (StartError, OSError) as error:
        raise MissingError(f"haproxy does not start: {error}") from error
    finally:
        os.close(settings)


def served(servers: Backends, *words: str) -> ServerProcess:
    """The reference as a program before the primary; `words` are further arguments."""
    command = [sys.executable, "-P", "-m", f"{__package__}.server", str(servers.ports[0]), *words]
    command += ["--user", servers.name, "--schema", servers.name, "--port"]
    variables = {**python_variables(), "MYSQL_PWD": servers.password}
    return ServerProcess(lambda port: [*command, str(port)], listens, variables)
