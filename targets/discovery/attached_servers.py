"""Reads the `[tool.fuzzfarm.servers.NAME]` tables, which describe the user's running servers.

A table supplies what an address lacks, such as the database and the login. It also records the
user's consent: the farm may write its own keys or tables to a server that is listed there.
"""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import read

TABLE: Final = "tool.fuzzfarm.servers"
_VARIABLE: Final = re.compile(r"[A-Z]+(?:_[A-Z0-9_]*)?")
"""The usual form of a variable name.

Any other value of `password` may be the password itself, and is never printed.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Attached:
    """The settings of one running server. `password` is the name of an environment variable."""

    name: str
    target: str = ""
    address: str = ""
    database: int = 0
    user: str = ""
    password: str = ""
    schema: str = ""
    """The name of the database on a SQL server."""
    primary: str = ""
    replicas: tuple[str, ...] = ()
    """The addresses of the replicas that a proxy forwards to."""
    connections: int = 0
    """The maximum number of connections from a proxy to each server, or 0 for no limit."""
    sticky_seconds: float = 0.0
    """The seconds after a write for which a proxy avoids replicas, or 0 if it does not guarantee
    that.
    """
    free_memory_mib: int = 0
    """The free memory of a key-value server that does not report it, or 0 if unknown."""

    def secret(self) -> str:
        """Return the password, which is empty if none is configured.

        Raise FarmError if its environment variable is not set.
        """
        if not self.password:
            return ""
        found = os.environ.get(self.password)
        if found is None and not _VARIABLE.fullmatch(self.password):
            raise FarmError(
                f"server {self.name}: `password` is not the name of a variable that is set: "
                "put the password into an environment variable, and write its name there"
            )
        if found is None:
            raise FarmError(
                f"server {self.name}: the environment variable {self.password} is not set: "
                "set it to the server's password"
            )
        return found


def entries(start: pathlib.Path | None = None) -> dict[str, Attached]:
    """Return the servers of the project around `start`. Raise FarmError for a malformed entry."""
    project = find_project(start or pathlib.Path.cwd())
    if project is None:
        return {}
    file, table = project
    servers = table.get("servers", {})
    if not isinstance(servers, Mapping):
        raise FarmError(f"{file}: {TABLE} must be a table: write [{TABLE}.NAME]")
    return {name: _entry(file, name, table_value) for name, table_value in servers.items()}


def at(address: str, target: str) -> Attached | None:
    """Return the project's settings for this target's server at an address, or None.

    `localhost`, `127.0.0.1` and `[::1]` count as the same host. Otherwise a different form of the
    address would reach the same server without its database and login.
    """
    known = [entry for entry in entries().values() if entry.target == target]
    exact = [entry for entry in known if _endpoint(entry.address) == _endpoint(address)]
    alike = [entry for entry in known if _local(entry.address) == _local(address)]
    return next(iter(exact or alike), None)


def named(name: str) -> Attached | None:
    """Return the entry with this name, or None.

    Jobs and crashes record only the address. Raise FarmError if looking up that address would find
    an entry with different settings.
    """
    entry = entries().get(name)
    first = entry and at(entry.address, entry.target)
    if entry and first and dataclasses.replace(first, name=name, address=entry.address) != entry:
        raise FarmError(
            f"[{TABLE}.{name}] has the address of [{TABLE}.{first.name}], whose database and login "
            "would be used: keep one entry for each address"
        )
    return entry


def _endpoint(address: str) -> tuple[str, str]:
    host, _, port = address.rpartition(":")
    return host.strip("[]").lower(), port.lstrip("0")


def _local(address: str) -> tuple[str, str]:
    host, port = _endpoint(address)
    return "localhost" if host in ("127.0.0.1", "::1") else host, port


def _entry(file: pathlib.Path, name: str, table_value: Any) -> Attached:
    where = f"{file}: [{TABLE}.{name}]"
    if isinstance(table_value, Mapping) and not isinstance(table_value.get("password", ""), str):
        raise FarmError(f"{where}: password must be the name of an environment variable, in quotes")
    entry = read(Attached, table_value, where, name=name)
    if not entry.target or not entry.address:
        raise FarmError(
            f"{where} needs a target and an address: "
            'write, for example, target = "kv" and address = "127.0.0.1:6379"'
        )
    return entry
