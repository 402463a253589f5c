"""Describes the subject `cluster://NAME`, which stands for a table in the project's settings."""

from __future__ import annotations

import dataclasses
import re
from typing import TYPE_CHECKING

from fuzzfarm.targets.discovery import cluster_tables
from fuzzfarm.targets.discovery.cluster_tables import NAME
from fuzzfarm.targets.frontends.cluster import TARGET
from fuzzfarm.targets.frontends.cluster.settings import TABLE, ClusterSettings, from_record
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit.kinds import Described, Inputs, Subject

if TYPE_CHECKING:
    from fuzzfarm.targets.discovery.registry import Registry


def entry_of(subject: Subject) -> ClusterSettings | None:
    """Return the settings of a subject that is a cluster, and None for any other."""
    settings = subject.described.settings if subject.described else {}
    return from_record(settings) if NAME in settings else None


def is_available(registry: Registry) -> bool:
    """Return whether the built-in target is there, which a user's target may have replaced."""
    return NAME in registry.found and registry.found[NAME].built_in


def own_selections() -> tuple[str, ...]:
    """Return a selection for each of the project's clusters. Raise FarmError for a mistake."""
    return tuple(f"{NAME}@{entry_named(name).name}" for name in cluster_tables.tables()[1])


def entry_named(name: str) -> ClusterSettings:
    """Return the settings of a cluster. Raise FarmError if they are missing or have a mistake."""
    from fuzzfarm.targets.frontends.cluster.validation import (
        mistakes,  # most commands never need it
    )

    file, tables = cluster_tables.tables()
    if name not in tables:
        add = (
            f"describe it in [{TABLE}.{name}] in pyproject.toml (see docs/guides/test-a-cluster.md)"
        )
        fix = f"choose from {', '.join(tables)}" if tables else add
        raise FarmError(f"there is no cluster {name}: {fix}")
    where = f"{file}: [{TABLE}.{name}]"
    if not re.fullmatch(r"[A-Za-z0-9_-]+", name):
        raise FarmError(f"{where}: use only letters, digits, - and _ in the name")
    entry = read(ClusterSettings, tables[name], where, name=name, project=str(file.parent))
    if mistake := next(mistakes(entry), None):
        raise FarmError(f"{where}: {mistake}")
    return entry


def described(name: str) -> Subject:
    """Complete the subject for a cluster. Its name goes into crash IDs."""
    entry = entry_named(name)
    facts = Described(
        project=f"cluster {name}",
        settings={NAME: dataclasses.asdict(entry)},
        folders=(entry.project,),
    )
    inputs = Inputs(name, dictionary=None)
    return dataclasses.replace(TARGET.subjects[NAME], describe=None, described=facts, inputs=inputs)
