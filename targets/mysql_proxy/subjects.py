"""Adapters for the reference proxy, HAProxy, and the user's own proxy."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from collections.abc import Mapping
from typing import Any, Final

import pymysql
from pymysql.constants import CR

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.requirements import program
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.line import Address, Login
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.stands import Endpoints, Haproxy, OnMariaDB, Reference, Stand
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.servers import liveness
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings, from_record
from fuzzfarm.targets.toolkit.servers.usage import watched

_LOST: Final = (CR.CR_CONN_HOST_ERROR, CR.CR_SERVER_GONE_ERROR, CR.CR_SERVER_LOST)
"""The client error codes which mean that the server is unreachable."""


def reference() -> Rig:
    """Return the subject for the reference proxy."""
    return Rig(Reference)


def haproxy() -> Rig:
    """Return the subject for the installed `haproxy`."""
    return Rig(Haproxy)


def at_address(address: str) -> Rig:
    """Return the subject for the proxy at `host:port`.

    Raise FarmError unless its primary and login are configured.
    """
    entry = attached_servers.at(address, "mysql_proxy")
    if entry is None or not (entry.primary and entry.user and entry.schema):
        raise FarmError(
            f"the proxy at {address} needs a login and a server to compare with: write "
            f'[{TABLE}.NAME] with target = "mysql_proxy", address = "{address}", '
            'primary = "127.0.0.1:3306", schema, user, and password = "VARIABLE"'
        )
    return _of_entry(entry)


def server(record: Mapping[str, Any]) -> Rig:
    """Return the subject for an entry in the project's settings. Raise FarmError if it is wrong."""
    entry = from_record(record)
    if entry.command and not entry.primary:
        _require_private_servers(entry)
        proxy = _Backed(entry)
        return Rig(lambda: _OnPrivateServers(proxy), proxy.server)
    if not (entry.primary and entry.user and entry.schema):
        raise FarmError(
            f"the proxy {entry.name} needs a login and a server to compare with: in "
            f'[{TABLE}.{entry.name}], write primary = "127.0.0.1:3306", schema, user, and '
            'password = "VARIABLE"'
        )
    return _of_entry(entry)


def _of_entry(entry: ServerSettings) -> Rig:
    proxy = _Backed(entry)
    _Theirs(proxy, was_up=False)
    return Rig(lambda: _Theirs(proxy, was_up=True), proxy.server)


def _require_private_servers(entry: ServerSettings) -> None:
    where = f"[{TABLE}.{entry.name}]"
    if not entry.mentions("primary_port"):
        raise FarmError(
            f"{where} does not give the proxy a server: use {{primary_port}} in its command or "
            'files for a private MariaDB, or write primary = "127.0.0.1:3306" for your own'
        )
    if entry.replicas or entry.user or entry.schema or entry.password:
        raise FarmError(
            f"{where} has a login or replicas, but no primary: add primary, or remove them and use "
            "{user}, {password}, {schema} and {replica_port} of the private MariaDB"
        )
    if program("mariadbd") is None:
        raise MissingError(
            f"{where} has no primary, so it needs MariaDB: run 'apt install mariadb-server'"
        )


class _Backed:
    """The user's proxy, and the placeholders that describe its servers to its command."""

    def __init__(self, entry: ServerSettings) -> None:
        self.entry = entry
        self._values: dict[str, object] = {}
        self.server = open_server(entry, prepare=lambda _folder: self._values)

    def before(self, endpoints: Endpoints) -> Endpoints:
        """Return `endpoints` with the proxy's address. Start the proxy if it has a command."""
        login = endpoints.login
        self._values = {"user": login.user, "password": login.password, "schema": login.database}
        for role, (host, port) in zip(
            ("primary", "replica"), (endpoints.primary, *endpoints.replicas), strict=False
        ):
            self._values |= {f"{role}_host": host, f"{role}_port": port}
        return dataclasses.replace(endpoints, proxy=self.server.address)


class _OnPrivateServers(OnMariaDB):
    """The user's proxy, started by its command in front of fuzzfarm's own MariaDB servers.

    There are no taps, because they run only during a test case, while a proxy may connect to its
    servers at any time.
    """

    def __init__(self, proxy: _Backed) -> None:
        super().__init__()
        self._proxy, entry = proxy, proxy.entry
        self.taps = ()
        self.pool, self.sticky_s = entry.connections, entry.sticky_seconds
        if not entry.mentions("replica_port"):
            self.endpoints = dataclasses.replace(self.endpoints, replicas=())
        self.endpoints = proxy.before(self.endpoints)
        _knock("proxy", self.endpoints.proxy, self.endpoints.login, was_up=False)

    def watch(self) -> contextlib.AbstractContextManager[None]:
        return watched(self._proxy.server)

    def close(self) -> None:
        self._proxy.server.stop()


class _Theirs(Stand):
    """The user's own proxy.

    The constructor raises FarmError if it cannot log in to the proxy or a backend server.
    """

    def __init__(self, proxy: _Backed, *, was_up: bool) -> None:
        """`was_up` means that the job has reached the servers, so a lost one is gone."""
        self._proxy, self._was_up, entry = proxy, was_up, proxy.entry
        primary, *replicas = map(_address, (entry.primary, *entry.replicas))
        login = Login(entry.user, entry.secret(), entry.schema)
        address = _address(entry.address) if entry.address else primary
        self.endpoints = Endpoints(address, primary, tuple(replicas), login)
        self.pool, self.sticky_s = entry.connections, entry.sticky_seconds
        self.shares_pool = not entry.command
        self.examine()
        if entry.address:
            _knock("proxy", address, login, was_up=was_up)
        elif was_up:  # not sooner, because each forked worker needs its own proxy
            self.endpoints = proxy.before(self.endpoints)
            _knock("proxy", self.endpoints.proxy, login, was_up=False)

    def watch(self) -> contextlib.AbstractContextManager[None]:
        return watched(self._proxy.server)

    def examine(self) -> None:
        _knock("primary", self.endpoints.primary, self.endpoints.login, was_up=self._was_up)
        for replica in self.endpoints.replicas:
            _knock("replica", replica, self.endpoints.login, was_up=self._was_up)

    def close(self) -> None:
        self._proxy.server.stop()


def _knock(role: str, address: Address, login: Login, *, was_up: bool) -> None:
    """Log in once. Raise FarmError if that fails, or ServerGoneError if the server `was_up`."""
    attempt = functools.partial(_log_in, address, login)
    try:
        if was_up:
            liveness.patiently(attempt, ConnectionError)
        else:
            attempt()
    except (OSError, pymysql.Error, RuntimeError) as error:
        name = f"the {role} at {address[0]}:{address[1]}"
        if was_up and isinstance(error, OSError):
            raise liveness.gone(name, error, Client.last_command) from None
        raise FarmError(
            f"cannot log in to {name} as {login.user}: {error.args[-1]}; "
            f"start it, or correct [{TABLE}.NAME]"
        ) from None


def _log_in(address: Address, login: Login) -> None:
    """Log in and leave. Raise TimeoutError or ConnectionError if no server is reached."""
    host, port = address
    who = {"user": login.user, "password": login.password.encode(), "database": login.database}
    try:
        pymysql.connect(
            host=host, port=port, read_timeout=20, ssl_disabled=True, autocommit=None, **who
        ).close()
    except pymysql.OperationalError as error:
        if error.args[0] not in _LOST:
            raise
        kind = TimeoutError if isinstance(error.__context__, TimeoutError) else ConnectionError
        raise kind(error.args[-1]) from None


def _address(text: str) -> Address:
    """Return the host and port of an address. Raise FarmError unless it is a loopback address."""
    host, _, port = parse(f"mysql_proxy@tcp://{text}").argument.rpartition(":")
    return host.strip("[]"), int(port)
