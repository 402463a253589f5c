"""Finds the upgrades in a change, and those of them that the working tree has not installed."""

from __future__ import annotations

import collections
import os
import pathlib
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.revisions import revision_builds
from fuzzfarm.harness.revisions.dependencies import node_locks, python_locks, python_packages
from fuzzfarm.harness.revisions.dependencies.revision import Mismatch, content_of
from fuzzfarm.harness.revisions.revision_builds import Packages
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.user_code import project_root


def of_python(changes: Changes) -> list[pathlib.Path]:
    """Return the changed files that ask for other Python packages than on the base."""
    project = project_root()
    folders = (each for each in (project, *project.parents) if each.is_relative_to(changes.root))
    files = (file for folder in folders for file in python_locks.files_in(folder))
    return [
        file
        for file in files
        if file in changes.files
        and python_locks.requirements(file, changes.before(file))
        != python_locks.requirements(file, content_of(file))
    ]


def uninstalled(changes: Changes, jobs: Sequence[Job]) -> Iterator[Item]:
    """Yield an item for each file whose new versions these jobs have not run with.

    The jobs must have been built, because a build may install the packages.
    """
    used = Packages(0)
    for job in jobs:
        used |= revision_builds.packages_of(job.selected)
    project = project_root()
    if Packages.NODE in used:
        for file in changes.files:
            root = file.parent
            if file.name == node_locks.MANIFEST:
                root = node_locks.root_of(root, changes.root)
            if root.is_relative_to(project) or project.is_relative_to(root):
                yield from _item(changes, file, [*node_locks.mismatches(file, changes.root)])
    if Packages.PYTHON in used:
        for file in of_python(changes):
            yield from _item(changes, file, [*_python_mismatches(changes, file)])


def _python_mismatches(changes: Changes, file: pathlib.Path) -> Iterator[Mismatch]:
    installed = python_packages.installed_versions(project_root())
    before = python_locks.requirements(file, changes.before(file))
    for name, wanted in python_locks.requirements(file, content_of(file)).items():
        version = installed.get(name)
        former = before.get(name, wanted)
        if version and not python_locks.is_for_other_environment(file, version, former, wanted):
            for bound in wanted.specifier:
                if not bound.contains(version, prereleases=True):
                    yield Mismatch(name, version, bound.version)


def _item(changes: Changes, file: pathlib.Path, found: Sequence[Mismatch]) -> Iterator[Item]:
    """Yield the item for the first mismatch that is about a line which the change has added."""
    if not found:
        return
    lines = collections.Counter(content_of(file).splitlines())
    added = b"\n".join(lines - collections.Counter(changes.before(file).splitlines()))
    if first := next((each for each in found if each.wanted.encode() in added), None):
        reason = (
            f"it asks for {first.name} {first.wanted}, but {first.installed} is installed: "
            "install the project's dependencies, and run the gate again"
        )
        yield not_tested(Owed.JOB, f"the upgrade in {os.path.relpath(file)}", reason, NOT_TESTED)
