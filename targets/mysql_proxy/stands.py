"""Test setups ("stands") that each consist of a proxy and its backend servers."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.discovery.requirements import program
from fuzzfarm.targets.mysql_proxy.backends.shared import Backends, backends
from fuzzfarm.targets.mysql_proxy.client import Client, give_way
from fuzzfarm.targets.mysql_proxy.line import HOST, UTF8, Address, Login, dial
from fuzzfarm.targets.mysql_proxy.reference.proxy import Proxy
from fuzzfarm.targets.mysql_proxy.reference.settings import Settings
from fuzzfarm.targets.mysql_proxy.tap import Tap
from fuzzfarm.targets.support.processes.python_children import module_command, python_variables
from fuzzfarm.targets.toolkit.servers.launcher import Launched
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.world.hang_detection import DISTURBED, Undecided

_HAPROXY: Final = """global
  maxconn 200
  nbthread 1
# Without this section, HAProxy opens a socket to the name server of the machine.
resolvers default
  nameserver unused 127.0.0.1:53
listen mysql
  mode tcp
  bind 127.0.0.1:{port}
  timeout connect 1h
  timeout client 1h
  timeout server 1h
  server primary 127.0.0.1:{primary_port}
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Endpoints:
    """The addresses of a proxy and its servers, and the login for all of them."""

    proxy: Address
    primary: Address
    replicas: tuple[Address, ...]
    login: Login

    async def connect(self, address: Address, collation: int = UTF8) -> Client:
        """Connect to the proxy or a server with the login and schema. All checks connect here."""
        return Client(*await dial(address, dataclasses.replace(self.login, collation=collation)))


class Stand:
    """The base test setup: an external proxy of which only the addresses are known."""

    endpoints: Endpoints
    taps: tuple[Tap, ...] = ()
    """The relays in front of the primary and each replica; empty if fuzzfarm cannot intercept that
    traffic.
    """
    pool = 0
    """The proxy's maximum number of connections to each server, or 0 for no limit."""
    sticky_s = 0.0
    """The seconds after a write until reads return to a replica, or 0 if the proxy does not promise
    that.
    """
    now_s: float | None = None
    """The time on the proxy's virtual clock, or None if it uses real time."""
    patience = 10
    """The number of seconds without traffic after which the proxy counts as hung if the servers are
    idle.
    """
    shares_pool = False
    """Whether other workers use the same proxy, and so its pool."""

    def watch(self) -> contextlib.AbstractContextManager[None]:
        """Return the context of one test case, which reports the death of a user's proxy."""
        return contextlib.nullcontext()

    async def open(self) -> None:
        """Start the resources that all test cases in this process share."""

    async def begin(self, pool: int) -> None:
        """Begin a test case, with a pool of `pool` connections if the proxy is configurable."""

    async def pause(self, seconds: float) -> None:
        """Let time pass. With a real clock, sleep only long enough for the proxy to finish deferred
        work.
        """
        await asyncio.sleep(min(seconds / 100, 0.6))

    async def settle(self, clients: int) -> None:  # noqa: ARG002 - only subclasses can count them
        """Wait for the proxy to notice that only `clients` clients remain."""
        await give_way(4)

    async def end(self) -> None:
        """End a test case."""
        for tap in self.taps:
            await tap.clear()

    def examine(self) -> None:
        """Raise Undecided if fuzzfarm's own servers have failed."""

    def close(self) -> None:
        """Stop the resources that `open` started."""


class OnMariaDB(Stand):
    """A proxy in front of fuzzfarm's own MariaDB servers, with a tap (a relay) in front of each
    server.
    """

    def __init__(self) -> None:
        self._backends = found = backends()
        primary, replica = ((HOST, port) for port in found.ports)
        login = Login(found.name, found.password, found.name)
        self.endpoints = Endpoints(primary, primary, (replica,), login)
        self.taps = (Tap(primary), Tap(replica))
        self._listeners: list[asyncio.Server] = []

    def examine(self) -> None:
        """Raise Undecided if the servers had to be restarted."""
        now = backends()
        if now.pids != self._backends.pids:
            raise Undecided(
                f"test case skipped: MariaDB was {now.trouble or 'killed'} and had to be restarted",
                DISTURBED,
            )

    def close(self) -> None:
        """Stop listening."""
        for listener in self._listeners:
            listener.close()

    async def _listen(self, accept: Callable[[], asyncio.Protocol]) -> Address:
        self._listeners.append(await asyncio.get_running_loop().create_server(accept, HOST, 0))
        return HOST, self._listeners[-1].sockets[0].getsockname()[1]


class Reference(OnMariaDB):
    """The reference proxy, which runs in this process on a virtual clock and is recreated for each
    test case.
    """

    sticky_s = 2.0
    patience = 1
    now_s: float = 0.0

    async def open(self) -> None:
        """Start listening for connections to the proxy and to the taps."""
        primary, replica = [await self._listen(tap.accept) for tap in self.taps]
        self._settings = Settings(
            primary, self.endpoints.login, (replica,), pool_timeout_s=None, clock=lambda: self.now_s
        )
        self._proxy = Proxy(self._settings)
        # Each test case has a new proxy, so it is looked up for each connection.
        address = await self._listen(lambda: self._proxy.accept())  # noqa: PLW0108 - late binding
        self.endpoints = dataclasses.replace(self.endpoints, proxy=address)

    async def begin(self, pool: int) -> None:
        """Create a fresh proxy."""
        self.pool = pool
        self.now_s = 0.0
        self._proxy = Proxy(dataclasses.replace(self._settings, max_connections=pool))

    async def pause(self, seconds: float) -> None:
        """Advance the proxy's virtual clock."""
        self.now_s += seconds

    async def settle(self, clients: int) -> None:
        """Wait until the sessions of the disconnected clients have ended."""
        while len(self._proxy.sessions) > clients:
            await asyncio.wait(self._proxy.sessions, return_when=asyncio.FIRST_COMPLETED)
        await give_way(4)

    async def end(self) -> None:
        """Shut down the proxy and end the test case."""
        await self._proxy.close()
        await super().end()


class Haproxy(OnMariaDB):
    """HAProxy in TCP mode, in front of the primary."""

    _server: Launched | None = None

    async def open(self) -> None:
        """Start HAProxy."""
        self._server = haproxy((await self._listen(self.taps[0].accept))[1])
        self.endpoints = dataclasses.replace(
            self.endpoints, proxy=self._server.address, replicas=()
        )

    def close(self) -> None:
        """Stop HAProxy."""
        super().close()
        if self._server is not None:
            self._server.stop()


def haproxy(behind: int) -> Launched:
    """Return HAProxy in front of a server port on 127.0.0.1. It starts on first use."""
    command = (program("haproxy") or "haproxy", "-db", "-f", "{dir}/haproxy.cfg")
    settings = ServerSettings(
        "haproxy", command=command, files={"haproxy.cfg": _HAPROXY}, late_seconds=0.0
    )
    return Launched(settings, prepare=lambda _folder: {"primary_port": behind})


def served(servers: Backends, *words: str) -> Launched:
    """Return the reference proxy as a process in front of the primary. It starts on first use.

    `words` are additional arguments.
    """
    command = module_command(f"{__package__}.server", str(servers.ports[0]), *words)
    command += ("--user", servers.name, "--schema", servers.name, "--port", "{port}")
    variables = {**python_variables(), "MYSQL_PWD": servers.password}
    return Launched(ServerSettings("reference", command=command, environment=variables))
