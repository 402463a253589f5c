"""Describes the subject `server://NAME`, which stands for an entry in the project's settings."""

from __future__ import annotations

import dataclasses
import difflib
from collections.abc import Collection
from typing import Final

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import Described, Subject, Target, spelled
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings, from_record

SUBJECT: Final = "server"
"""The name of the subject in each target that tests the user's servers."""
APPLICATION: Final = "app"
"""The name of the subject that is an entry's `app`."""
_LOOPBACK: Final = ("localhost", "127.0.0.1", "[::1]")

ADDRESS: Final = "HOST:PORT"
"""The `Subject.argument` of a subject that is a server's address."""


def entry_of(subject: Subject) -> ServerSettings | None:
    """Return the settings of a subject that is a configured server, and None for any other."""
    settings = subject.described.settings if subject.described else {}
    return from_record(settings) if SUBJECT in settings else None


def takes_servers(target: Target) -> bool:
    """Return whether a target has the subject `server://NAME`."""
    return SUBJECT in target.subjects and bool(target.subjects[SUBJECT].argument)


def require_target(entry: ServerSettings, names: Collection[str]) -> None:
    """Raise FarmError unless the entry's target is one of these."""
    if entry.target not in names:
        near = difflib.get_close_matches(entry.target.lower(), names, n=1)
        fix = f'write "{near[0]}"' if near else "`fuzz list` shows the targets"
        raise FarmError(f'[{TABLE}.{entry.name}]: target = "{entry.target}" is unknown: {fix}')


def own_selections(names: Collection[str]) -> tuple[str, ...]:
    """Return a selection for each server of the project that the farm starts itself.

    `names` are the known targets. Raise FarmError if an entry has another one.
    """
    started = [entry for entry in attached_servers.entries().values() if not entry.address]
    for entry in started:
        require_target(entry, names)
    return tuple(f"{entry.target}@{entry.name}" for entry in started)


def identity(target: str, spelling: str, subject: Subject) -> tuple[str, ...]:
    """Return a server's name in crash IDs, followed by the names that older crashes have.

    The result is empty if the subject is no server.
    """
    entry = entry_of(subject)
    if entry is None and subject.argument != ADDRESS:
        return ()
    address = entry.address if entry else spelled(spelling).argument
    host, _, port = address.rpartition(":")
    hosts = _LOOPBACK if host in _LOOPBACK else (host,) if host else ()
    entry = entry or attached_servers.at(address, target)
    scheme = "tcp" if subject.described else spelled(spelling).name
    name = f"server {entry.name}" if entry else f"{scheme}://{next(iter(hosts), '')}"
    return (name, *(f"{scheme}://{it}:{port}" for it in hosts))


def entry_named(name: str) -> ServerSettings:
    """Return the settings of a server. Raise FarmError if the project has no such entry."""
    entry = attached_servers.entries().get(name)
    if entry is None:
        raise FarmError(f"there is no server {name}: run this in the project with [{TABLE}.{name}]")
    return entry


def described(subject: Subject, name: str) -> Subject:
    """Complete a target's `server` subject for an entry. Its name goes into crash IDs.

    The adapter receives a record for `toolkit.servers.settings.from_record`.
    """
    entry = entry_named(name)
    if entry.address:
        parse(f"{entry.target}@tcp://{entry.address}")  # this rejects hosts other than loopback
    facts = Described(project=f"server {name}", settings={"server": dataclasses.asdict(entry)})
    changes = subject.changes if entry.address else ""
    return dataclasses.replace(subject, describe=None, described=facts, changes=changes)
