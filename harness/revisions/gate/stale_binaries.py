"""Finds the programs and servers that nothing builds, and that are older than the change.

This covers the files that a binary need not name, such as lock files and headers. For all other
sources, `provenance` finds out which binary they belong to.
"""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.engines import server_digest
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.planning import obligations
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.checkouts import DEPENDENCIES
from fuzzfarm.targets.support.inventory.file_kinds import is_compiled
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

_MANIFESTS: Final = ("Cargo.toml", "Cargo.lock", "go.mod", "go.sum")
_NAMED_BY_BINARIES: Final = (".rs", ".go", ".c", ".cc", ".cpp", ".cxx")


def items(selections: Sequence[Selected], changes: Changes) -> Iterator[Item]:
    """Yield an item for each subject without `build` whose binary cannot contain the change."""
    sources = [file for file in changes.files if _is_input(file.relative_to(changes.root))]
    if not sources:
        return
    newest = max(sources, key=_changed_s)
    unbuilt = (item for item in selections if item.command and not builder.own_build(item))
    for item in {(item.found.name, item.subject_name): item for item in unbuilt}.values():
        binaries = _binaries(item)
        # A command may name a third-party binary in addition to the one that was just built.
        if binaries and max(map(_changed_s, binaries)) < _changed_s(newest):
            name = short_form(f"{item.found.name}@{item.subject_name}")
            reason = (
                f"{os.path.relpath(binaries[0])} is older than {os.path.relpath(newest)}: add "
                '`build = "COMMAND"` to its entry in pyproject.toml, or build it before the gate'
            )
            yield obligations.not_tested(Owed.JOB, name, reason, NOT_TESTED)


def _is_input(file: pathlib.PurePath) -> bool:
    if file.suffix in _NAMED_BY_BINARIES or "tests" in file.parts:
        return False
    return is_compiled(file) or file.name in _MANIFESTS


def _binaries(item: Selected) -> list[pathlib.Path]:
    project = item.program.project if item.program else item.entry["project"]
    command = (*item.command, *item.entry.get("sidecar", ()))
    named = server_digest.binaries_of(ServerSettings("", project=project, command=command))
    return [file for file in named if set(file.relative_to(project).parts).isdisjoint(DEPENDENCIES)]


def _changed_s(file: pathlib.Path) -> float:
    """Return the time of a file's last change. A removal shows in the folder that had the file."""
    return next(path for path in (file, *file.parents) if path.exists()).stat().st_mtime
