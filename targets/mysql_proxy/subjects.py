"""Adapters for the reference proxy, HAProxy, and the user's own proxy at an address."""

from __future__ import annotations

import functools
from typing import Final

import pymysql
from pymysql.constants import CR

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.line import Address, Login
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.stands import Haproxy, Place, Reference, Stand
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import liveness
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings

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
    _Theirs(entry, was_up=False)
    return Rig(lambda: _Theirs(entry, was_up=True))


class _Theirs(Stand):
    """The user's own proxy.

    The constructor raises FarmError if it cannot log in to the proxy or a backend server.
    """

    def __init__(self, entry: ServerSettings, *, was_up: bool) -> None:
        """`was_up` means that the job has reached the servers, so a lost one is gone."""
        self._was_up = was_up
        proxy, primary, *replicas = map(_address, (entry.address, entry.primary, *entry.replicas))
        login = Login(entry.user, entry.secret(), entry.schema)
        self.place = Place(proxy, primary, tuple(replicas), login)
        self.pool, self.sticky_s = entry.connections, entry.sticky_seconds
        self.examine()
        self._knock("proxy", proxy)

    def examine(self) -> None:
        self._knock("primary", self.place.primary)
        for replica in self.place.replicas:
            self._knock("replica", replica)

    def _knock(self, role: str, address: Address) -> None:
        (host, port), login = address, self.place.login
        attempt = functools.partial(_log_in, address, login)
        try:
            if self._was_up:
                liveness.patiently(attempt, ConnectionError)
            else:
                attempt()
        except (OSError, pymysql.Error, RuntimeError) as error:
            server = f"the {role} at {host}:{port}"
            if self._was_up and isinstance(error, OSError):
                raise liveness.gone(server, error, Client.last_command) from None
            raise FarmError(
                f"cannot log in to {server} as {login.user}: {error.args[-1]};  "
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
