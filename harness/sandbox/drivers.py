"""Checks the connections of compiled database drivers where the kernel cannot.

Such drivers open their sockets in native code, which raises no audit event. The function through
which each one connects is therefore wrapped when its module is imported.
"""

from __future__ import annotations

import functools
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from importlib.machinery import ModuleSpec
from types import MethodType, ModuleType
from typing import Any, Final, NamedTuple

Address = tuple[str, int] | str | None
"""A host and a port, the path of a Unix socket, or None if the arguments do not show them."""
Check = Callable[[str, Address], None]


def _of_libpq(options: Mapping[str, Any]) -> list[Address]:
    def listed(key: str) -> list[str]:
        return str(options.get(key) or os.environ.get(f"PG{key.upper()}", "")).split(",")

    if any(listed("service")):  # a file has the address
        return [None]
    hosts = listed("hostaddr") if any(listed("hostaddr")) else listed("host")
    ports = listed("port") * len(hosts)  # a single port applies to all hosts
    found: list[Address] = []
    for host, port in zip(hosts, ports, strict=False):
        number = int(port or 5432)
        if host.startswith("/"):
            found.append(f"{host}/.s.PGSQL.{number}")
        else:
            found.append((host, number) if host else None)
    return found


def _of_psycopg2(dsn: str, *_rest: Any, **_options: Any) -> list[Address]:
    return _of_libpq(sys.modules["psycopg2._psycopg"].parse_dsn(dsn))


def _of_psycopg(_class: type, conninfo: str = "", **options: Any) -> list[Address]:
    return _of_libpq(sys.modules["psycopg.conninfo"].conninfo_to_dict(conninfo, **options))


def _of_mysql(
    _connection: object, host: str = "", *_rest: Any, port: int = 0, **options: Any
) -> list[Address]:
    if "://" in host:
        return [None]
    if not host or host == "localhost":  # the client library then uses a Unix socket
        return [options.get("unix_socket") or None]
    return [(host, int(port or 3306))]


def _of_connector(connection: Any) -> list[Address]:
    return [connection.unix_socket or (connection.server_host, int(connection.server_port))]


def _of_loop(
    _loop: object, _factory: object, host: str = "", port: int = 0, **_options: Any
) -> list[Address]:
    return [(host, int(port))] if host else []  # without a host, the socket is already connected


def _of_unix_loop(
    _loop: object, _factory: object, path: Any = "", **_options: Any
) -> list[Address]:
    return [os.fsdecode(path)] if path else []


def _unknown(*_arguments: Any, **_options: Any) -> list[Address]:
    return [None]


class Driver(NamedTuple):
    """A function that connects in native code. `addresses` takes that function's arguments."""

    package: str
    module: str
    function: str
    addresses: Callable[..., list[Address]] = _unknown


DRIVERS: Final = (
    Driver("psycopg2", "psycopg2._psycopg", "_connect", _of_psycopg2),
    Driver("psycopg", "psycopg.connection", "Connection.connect", _of_psycopg),
    Driver("psycopg", "psycopg.connection_async", "AsyncConnection.connect", _of_psycopg),
    Driver("mysqlclient", "MySQLdb.connections", "Connection.__init__", _of_mysql),
    Driver("mariadb", "mariadb.connections", "Connection.__init__", _of_mysql),
    Driver("mariadb", "mariadb", "connect", functools.partial(_of_mysql, None)),
    Driver("mariadb", "mariadb", "asyncConnect", functools.partial(_of_mysql, None)),
    Driver(
        "mysql-connector-python",
        "mysql.connector.connection_cext",
        "CMySQLConnection._open_connection",
        _of_connector,
    ),
    Driver("pyodbc", "pyodbc", "connect"),
    Driver("pymssql", "pymssql._pymssql", "connect"),
    Driver("oracledb", "oracledb", "init_oracle_client"),  # it uses Python's sockets until then
    Driver("pylibmc", "pylibmc.client", "Client.__init__"),
    # Asynchronous drivers, such as asyncpg, connect through the event loop.
    Driver("uvloop", "uvloop", "Loop.create_connection", _of_loop),
    Driver("uvloop", "uvloop", "Loop.create_unix_connection", _of_unix_loop),
)
PACKAGES: Final = tuple(dict.fromkeys(driver.package for driver in DRIVERS))
_MODULES: Final = frozenset(driver.module for driver in DRIVERS)


def install(check: Check) -> None:
    """Call `check` before each connection of the drivers that are imported from now on."""
    sys.meta_path.insert(0, _Finder(check))


class _Finder:
    def __init__(self, check: Check) -> None:
        self._check = check
        self._searching: set[str] = set()

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name not in _MODULES or name in self._searching:
            return None
        self._searching.add(name)  # other finders ask all finders, too
        try:
            finders = (finder for finder in sys.meta_path if hasattr(finder, "find_spec"))
            specs = (finder.find_spec(name, path, target) for finder in finders)
            spec = next(filter(None, specs), None)
        finally:
            self._searching.discard(name)
        loader: Any = spec and spec.loader
        if loader is not None:
            loader.exec_module = functools.partial(self._execute, loader.exec_module)
        return spec

    def _execute(self, execute: Callable[[ModuleType], None], module: ModuleType) -> None:
        execute(module)
        for driver in DRIVERS:
            if driver.module == module.__name__:
                _wrap(module, driver, self._check)


def _wrap(module: ModuleType, driver: Driver, check: Check) -> None:
    class_name, _, name = driver.function.rpartition(".")
    owner = getattr(module, class_name, None) if class_name else module
    connect = getattr(owner, name, None)
    if owner is None or connect is None:  # another module has the driver's name
        return
    is_class_method = isinstance(connect, MethodType)
    if is_class_method:
        connect = connect.__func__

    @functools.wraps(connect)
    def checked(*arguments: Any, **options: Any) -> Any:
        try:
            addresses = driver.addresses(*arguments, **options)
        except (TypeError, ValueError, AttributeError):
            addresses = [None]
        for address in addresses:
            check(driver.package, address)
        return connect(*arguments, **options)

    setattr(owner, name, classmethod(checked) if is_class_method else checked)
