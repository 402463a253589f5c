"""Adapters: the reference, HAProxy, and a proxy of the user's by its address."""

from __future__ import annotations

import pymysql

from fuzzfarm.targets import attached
from fuzzfarm.targets.errors import FarmError
from fuzzfarm.targets.mysql_proxy.line import Address, Login
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.stands import Haproxy, Place, Reference, Stand
from fuzzfarm.targets.patterns import parse


def reference() -> Rig:
    """The farm's own proxy."""
    return Rig(Reference)


def haproxy() -> Rig:
    """The `haproxy` that the system has."""
    return Rig(Haproxy)


def at_address(address: str) -> Rig:
    """The proxy at `host:port`. FarmError unless the project says what is behind it."""
    entry = attached.at(address, "mysql_proxy")
    if entry is None or not (entry.primary and entry.user and entry.schema):
        raise FarmError(
            f"the proxy at {address} needs a login and a server to compare with: write "
            f'[{attached.TABLE}.NAME] with target = "mysql_proxy", address = "{address}", '
            'primary = "127.0.0.1:3306", schema, user, and password = "VARIABLE"'
        )
    _Theirs(entry)
    return Rig(lambda: _Theirs(entry))


class _Theirs(Stand):
    """A proxy of the user's. FarmError when it, or a server behind it, lets nobody in."""

    def __init__(self, entry: attached.Attached) -> None:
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
        who = {"user": login.user, "password": login.password.encode(), "database": login.database}
        try:
            pymysql.connect(
                host=host, port=port, read_timeout=20, ssl_disabled=True, autocommit=None, **who
            ).close()
        except (pymysql.Error, RuntimeError) as error:
            raise FarmError(
                f"the {role} at {host}:{port} does not let {login.user} in: {error.args[-1]}; "
                f"start it, or correct [{attached.TABLE}.NAME]"
            ) from None


def _address(text: str) -> Address:
    """Host and port. FarmError unless they are on loopback."""
    host, _, port = parse(f"mysql_proxy@tcp://{text}").argument.rpartition(":")
    return host.strip("[]"), int(port)
