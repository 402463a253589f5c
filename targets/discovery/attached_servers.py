"""Reads the `[tool.fuzzfarm.servers.NAME]` tables, which describe the user's servers.

A table holds the command that starts a server, or the address and login of a running one. It also
records the user's consent: the farm may write its own keys or tables to a server that is listed.
"""

from __future__ import annotations

import dataclasses
import pathlib
import re
from collections.abc import Mapping
from typing import Any

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_table, read
from fuzzfarm.targets.toolkit import injection
from fuzzfarm.targets.toolkit.servers import ports
from fuzzfarm.targets.toolkit.servers.settings import POSTGRESQL, TABLE, ServerSettings


def entries(start: pathlib.Path | None = None) -> dict[str, ServerSettings]:
    """Return the servers of the project around `start`. Raise FarmError for a malformed entry."""
    found = (entry for table in _tables(start) for entry in _read(*table))
    return {entry.name: entry for entry in found}


def of_target(target: str) -> list[ServerSettings]:
    """Return the servers of one target. Raise FarmError only for a malformed entry of its own."""
    found: list[ServerSettings] = []
    for file, name, table in _tables(None):
        try:
            found += (entry for entry in _read(file, name, table) if entry.target == target)
        except FarmError:
            if isinstance(table, Mapping) and table.get("target") == target:
                raise
    return found


def _tables(start: pathlib.Path | None) -> list[tuple[pathlib.Path, str, Any]]:
    """Return the file, the name and the unread table of each server."""
    project = find_project(start or pathlib.Path.cwd())
    if project is None:
        return []
    file, table = project
    mistake = f"{file}: {TABLE} must be a table: write [{TABLE}.NAME]"
    return [(file, *item) for item in as_table(table.get("servers", {}), mistake).items()]


def port_for(name: str, target: str) -> ServerSettings | None:
    """Return the entry for the port of the server `name` that a target tests, or None.

    Raise FarmError if the server has several ports, and not exactly one of them has this target.
    """
    own = [it for it in entries().values() if it.port and it.name == f"{name}.{it.port}"]
    fitting = [it for it in own if it.target == target] or own
    if len(fitting) > 1:
        choices = ", ".join(f"{target}@{it.name}" for it in fitting)
        raise FarmError(f"server {name} has several ports: select one of {choices}")
    return next(iter(fitting), None)


def at(address: str, target: str) -> ServerSettings | None:
    """Return the project's settings for this target's server at an address, or None.

    `localhost`, `127.0.0.1` and `[::1]` count as the same host. Otherwise a different form of the
    address would reach the same server without its database and login.
    """
    known = [entry for entry in entries().values() if entry.target == target and entry.address]
    exact = [entry for entry in known if _endpoint(entry.address) == _endpoint(address)]
    alike = [entry for entry in known if _local(entry.address) == _local(address)]
    return next(iter(exact or alike), None)


def named(name: str) -> ServerSettings | None:
    """Return the entry with this name, or None.

    Jobs and crashes record only the address. Raise FarmError if looking up that address would find
    an entry with different settings.
    """
    entry = entries().get(name)
    first = entry and entry.address and at(entry.address, entry.target)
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


def _read(file: pathlib.Path, name: str, table_value: Any) -> list[ServerSettings]:
    where = f"{file}: [{TABLE}.{name}]"
    if isinstance(table_value, Mapping) and not isinstance(table_value.get("password", ""), str):
        raise FarmError(f"{where}: password must be the name of an environment variable, in quotes")
    if isinstance(table_value, Mapping) and isinstance(table_value.get("backend"), str):
        if (table_value["backend"],) != POSTGRESQL:
            raise FarmError(
                f'{where}: backend = {table_value["backend"]!r} is unknown: write "postgresql", or '
                'a command such as ["redis-server", "--port", "{backend_port}", "--dir", "{dir}"]'
            )
        table_value = {**table_value, "backend": [*POSTGRESQL]}
    entry = read(ServerSettings, table_value, where, name=name, project=str(file.parent), port="")
    found = ports.entries(entry, dict(table_value), where) if entry.ports else [entry]
    return [_checked(it, where) for it in found]


def _checked(entry: ServerSettings, where: str) -> ServerSettings:
    if entry.app:
        if entry.command or entry.address or entry.target not in ("", "api"):
            raise FarmError(
                f"{where}: only the target api calls an app, and it needs no command or address: "
                "keep either app or those keys"
            )
        entry = dataclasses.replace(entry, target="api")
    if message := injection.unknown_kind(it for it in entry.no_detect if it != injection.ALL):
        raise FarmError(f"{where}: no_detect: {message}")
    if not entry.target or not (entry.address or entry.command or entry.app):
        raise FarmError(
            f"{where} needs a target and an address or a command: write, for example, "
            'target = "kv" and address = "127.0.0.1:6379", or command = ["./server", "{port}"]'
        )
    if entry.address and not re.fullmatch(r".+:\d{1,5}", entry.address):
        raise FarmError(f'{where}: address must be HOST:PORT, such as "127.0.0.1:6379"')
    if entry.start_seconds <= 0 or entry.memory_mib <= 0 or entry.late_seconds < 0:
        raise FarmError(f"{where}: start_seconds, late_seconds and memory_mib must be positive")
    if any(name.startswith("/") or ".." in name.split("/") for name in entry.files):
        raise FarmError(f"{where}: files are written into {{dir}}: use relative names without ..")
    if any("\0" in word for word in (*entry.command, *entry.backend, *entry.setup)):
        raise FarmError(f"{where}: a command has a NUL character: remove it")
    if entry.address and entry.command:
        raise FarmError(
            f"{where} has an address and a command: keep the command if the farm should start the "
            "server, and the address if you start it"
        )
    _check_prerequisites(entry, where)
    return entry


def _check_prerequisites(entry: ServerSettings, where: str) -> None:
    if entry.build and not entry.command:
        raise FarmError(f"{where}: build runs only for a server with a command: remove it")
    if entry.coverage and not entry.build:
        raise FarmError(f"{where}: coverage changes how `build` compiles: add that command")
    if entry.address and entry.setup:
        raise FarmError(f"{where}: setup does not run for a server at an address: remove it")
    for name in ("backend_url", "backend_password"):
        if entry.mentions(name) and entry.backend != POSTGRESQL:
            raise FarmError(f'{where}: {{{name}}} has no value: write backend = "postgresql"')
    if entry.app and entry.mentions("backend_port") and not entry.backend:
        raise FarmError(
            f'{where}: {{backend_port}} has no value: add a backend, such as "postgresql"'
        )
