"""Splits the entry of a server with several ports into one entry for each port."""

from __future__ import annotations

import pathlib
import re
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import as_table, read
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.world.process import free_port

_RESERVED: Final = ("backend", "primary", "replica")
_OF_PROCESS: Final = ("command", "build", "address", "app", "ports", "port", "backend", "setup")
"""The keys that cannot differ between the ports of one server."""
_IDLE: Final = "fuzzfarm"


def entries(whole: ServerSettings, table: dict[str, object], where: str) -> list[ServerSettings]:
    """Return an entry `NAME.PORT` for each port, with the port's keys in place of the server's.

    Raise FarmError if a port is malformed, or if the command does not use it.
    """
    if whole.address or not whole.command:
        raise FarmError(f"{where}: ports need a command: write one entry for each address")
    texts = (*whole.command, *whole.files.values(), *whole.environment.values())
    found = []
    for name, given in whole.ports.items():
        at = f"{where}: ports.{name}"
        if not re.fullmatch(r"[a-z][a-z0-9_]*", name) or name in _RESERVED:
            raise FarmError(f"{at} cannot be a placeholder: choose a name such as http or resp")
        own = {"target": given} if isinstance(given, str) else given
        own = as_table(own, f'{at} must be a target or a table: write {{ target = "kv" }}')
        if shared := [key for key in own if key in _OF_PROCESS]:
            raise FarmError(f"{at} has the key {shared[0]}: move it to the server's own table")
        if not any(f"{{{name}_port}}" in str(it) for it in texts):
            raise FarmError(f"{at} is not used: write {{{name}_port}} in the command or in files")
        known = {"name": f"{whole.name}.{name}", "project": whole.project, "port": name}
        entry = read(ServerSettings, {**table, **own}, at, dashes=False, **known)
        if not entry.target:
            raise FarmError(f'{at} needs a target: write, for example, target = "wire"')
        found.append(entry)
    return found


def placeholders(settings: ServerSettings, port: int) -> dict[str, object]:
    """Return the value of each `{NAME_port}`. `port` is the one that the entry tests."""
    values: dict[str, object] = {f"{settings.port}_port": port} if settings.port else {}
    for name in settings.ports:
        while f"{name}_port" not in values:
            if (other := free_port()) not in values.values():
                values[f"{name}_port"] = other
    return values


def idle_values(settings: ServerSettings, folder: pathlib.Path) -> dict[str, object]:
    """Return values for the placeholders that only the target of another port would fill.

    The root is an empty folder, and nothing listens on the database's port.
    """
    if not settings.ports:
        return {}
    (folder / "root").mkdir()
    values: dict[str, object] = dict.fromkeys(("user", "password", "schema", "key"), _IDLE)
    for role in ("primary", "replica"):
        values |= {f"{role}_host": "127.0.0.1", f"{role}_port": free_port()}
    return {**values, "root": folder / "root"}
