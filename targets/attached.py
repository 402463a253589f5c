"""Servers of the user's that are running: what `[tool.fuzzfarm.servers.NAME]` says of them.

An address cannot say which database may be emptied, nor who asks. The table is the user's consent,
too: what it names may be written to.
"""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.errors import FarmError
from fuzzfarm.targets.project import find_project
from fuzzfarm.targets.tables import read

TABLE: Final = "tool.fuzzfarm.servers"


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

    def secret(self) -> str:
        """The password; empty when none is needed. FarmError when the variable is not set."""
        if not self.password:
            return ""
        found = os.environ.get(self.password)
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
    """Settings of the project for the server at an address, for this target; None: none."""
    for entry in entries().values():
        if entry.target == target and entry.address == address:
            return entry
    return None


def _entry(file: pathlib.Path, name: str, told: Any) -> Attached:
    where = f"{file}: [{TABLE}.{name}]"
    entry = read(Attached, told, where, name=name)
    if not entry.target or not entry.address:
        raise FarmError(f'{where}: write target = "kv" and address = "127.0.0.1:6379"')
    return entry
