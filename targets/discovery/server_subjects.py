"""Describes the subject `server://NAME`, which stands for an entry in the project's settings."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import Described, Subject
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings

SUBJECT: Final = "server"
"""The name of the subject in each target that tests the user's servers."""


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
    facts = Described(project=f"server {name}", settings={"server": dataclasses.asdict(entry)})
    changes = subject.changes if entry.address else ""
    return dataclasses.replace(subject, describe=None, described=facts, changes=changes)
