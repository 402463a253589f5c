"""Servers of the user's that are running: what `[tool.fuzzfarm.servers.NAME]` says of them.

An address does not give the database or the login. The table is also the user's consent: the farm
may write its own keys or tables to a server that is named there.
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
"""Usual form of a variable's name. Any other value of `password` may be the password itself."""


@dataclasses.dataclass(frozen=True, slots=True)
class Attached:
    """One running server. `password` is the name of the environment variable that holds it."""

    name: str
    target: str = ""
    address: str = ""
    database: int = 0
    user: str = ""
    password: str = ""
    schema: str = ""
    """Name of the database of a SQL server."""
    primary: str = ""
    replicas: tuple[str, ...] = ()
    """Addresses of the servers behind a proxy."""
    connections: int = 0
    """Connections that a proxy may have to each server; 0: any number."""
    sticky_seconds: float = 0.0
    """Time after a write until a proxy reads from replicas again; 0: it promises none."""
    free_memory_mib: int = 0
    """Free memory of a key-value server that does not report it; 0: unknown."""

    def secret(self) -> str:
        """The password; empty when none is needed. FarmError when the variable is not set."""
        if not self.password:
            return ""
        found = os.environ.get(self.password)
        if found is None and not _VARIABLE.fullmatch(self.password):
            raise FarmError(
                f"server {self.name}: `password` names no variable that is set: "
                "put the password into an environment variable, and write its name there"
            )
        if found is None:
            raise FarmError(
                f"server {self.name} wants the password in the variable {self.password}, "
                "which is not set"
            )
        return found


def entries(start: pathlib.Path | None = None) -> dict[str, Attached]:
    """The servers that the project around `start` names; FarmError when one is malformed."""
    project = find_project(start or pathlib.Path.cwd())
    if project is None:
        return {}
    file, table = project
    servers = table.get("servers", {})
    if not isinstance(servers, Mapping):
        raise FarmError(f"{file}: {TABLE} must be a table: write [{TABLE}.NAME]")
    return {name: _entry(file, name, told) for name, told in servers.items()}


def at(address: str, target: str) -> Attached | None:
    """Return the project's settings for this target's server at an address, or None.

    `localhost`, `127.0.0.1` and `[::1]` find each other's entry. Otherwise another spelling would
    reach the same server without its database and login.
    """
    known = [entry for entry in entries().values() if entry.target == target]
    exact = [entry for entry in known if _endpoint(entry.address) == _endpoint(address)]
    alike = [entry for entry in known if _local(entry.address) == _local(address)]
    return next(iter(exact or alike), None)


def named(name: str) -> Attached | None:
    """Return the entry with this name, or None.

    Jobs and crashes record only the address. Raise FarmError if that leads to other settings.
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


def _entry(file: pathlib.Path, name: str, told: Any) -> Attached:
    where = f"{file}: [{TABLE}.{name}]"
    if isinstance(told, Mapping) and not isinstance(told.get("password", ""), str):
        raise FarmError(f"{where}: password must be the name of an environment variable, in quotes")
    entry = read(Attached, told, where, name=name)
    if not entry.target or not entry.address:
        raise FarmError(f'{where}: write target = "kv" and address = "127.0.0.1:6379"')
    return entry
