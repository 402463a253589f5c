"""Finds the upgrades in a change, and those of them that the working tree has not installed."""

from __future__ import annotations

import collections
import os
import pathlib
from collections.abc import Iterable, Iterator, Sequence

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.checkout import checkout_of
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.dependencies import (
    node_manifests,
    node_packages,
    python_files,
    python_packages,
)
from fuzzfarm.harness.jobs.dependencies.revision import Mismatch, content_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.revisions import revision_builds
from fuzzfarm.harness.revisions.revision_builds import Packages
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.support.python_layout import LOCK_FILES
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import project_root


def of_python(changes: Changes) -> dict[pathlib.Path, pathlib.Path]:
    """Return the changed files that may select other Python packages, each with its project."""
    project = project_root()
    folders = (each for each in (project, *project.parents) if each.is_relative_to(changes.root))
    return {
        file: folder
        for folder in folders
        for file in python_files.files_in(folder)
        if file in changes.files
        and python_files.differ(file, changes.before(file), content_of(file))
    }


def uninstalled(changes: Changes, jobs: Sequence[Job]) -> Iterator[Item]:
    """Yield an item for each file whose new versions these jobs may not have run with.

    The jobs must have been built, because a build may install the packages.
    """
    used = Packages(0)
    for job in jobs:
        used |= revision_builds.packages_of(job.selected)
    project = project_root()
    if Packages.NODE in used:
        for file in changes.files:
            root = file.parent
            if file.name == node_manifests.MANIFEST:
                root = node_manifests.root_of(root, changes.root)
            if root.is_relative_to(project) or project.is_relative_to(root):
                yield from _item(changes, file, _of_node(changes, jobs[0], file))
    if Packages.PYTHON in used:
        files = of_python(changes)
        for file, folder in files.items():
            locks = [each for each in python_files.locks_in(folder) if each in files]
            if file not in locks[1:]:  # those are exports of the first
                yield from _item(changes, file, _of_python(changes, jobs[0], folder, file))


def _of_node(changes: Changes, job: Job, file: pathlib.Path) -> Iterator[Mismatch]:
    if file.name == node_manifests.MANIFEST:
        yield from node_manifests.mismatches(file.parent, changes.root)
    elif file.name in node_manifests.INSTALLERS and file == node_manifests.lock_in(file.parent):
        now = revision_builds.working_copy(job)
        yield from node_packages.mismatches(now, now.checkout / file.relative_to(changes.root))


def _of_python(
    changes: Changes, job: Job, folder: pathlib.Path, file: pathlib.Path
) -> Iterator[Mismatch]:
    if file.name == python_files.MANIFEST:
        yield from python_packages.outside_ranges(file)
        return
    now = revision_builds.working_copy(job)
    copies = (now.checkout / path.relative_to(changes.root) for path in (folder, file))
    requests = python_packages.variants(now, *copies)
    found = {each: python_packages.mismatches(now, each) for each in requests}
    is_certain = all(found.values()) and not python_packages.is_optional(file)
    for request, mismatches in found.items():
        if is_certain:
            yield from mismatches
        elif mismatches:  # a variant that the environment did not have before is not its own
            base = revision_builds.base_of(job, checkout_of(changes))
            former = python_packages.moved(request, now, base)
            earlier = {each.name for each in python_packages.mismatches(base, former)}
            if former.file.exists() or file.name in LOCK_FILES:
                yield from (each for each in mismatches if each.name not in earlier)


def _item(changes: Changes, file: pathlib.Path, found: Iterable[Mismatch]) -> Iterator[Item]:
    """Yield the item for the first mismatch that is about a line which the change has added."""
    name = f"the upgrade in {os.path.relpath(file)}"
    try:
        mismatches = [*found]
    except (OSError, FarmError) as error:
        yield not_tested(Owed.JOB, name, f"it may not be installed, and {error}", NOT_TESTED)
        return
    if not mismatches:
        return
    lines = collections.Counter(content_of(file).splitlines())
    added = b"\n".join(lines - collections.Counter(changes.before(file).splitlines()))
    words = python_files.names_in(added.decode(errors="replace"))
    new = [each for each in mismatches if each.wanted.encode() in added]
    # A line with a range has only the name, and a binary lock file shows nothing.
    new += [each for each in mismatches if each.name in words or b"\0" in added]
    if new:
        reason = (
            f"it asks for {new[0].name} {new[0].wanted}, but {new[0].installed} is installed: "
            "install the project's dependencies, and run the gate again"
        )
        yield not_tested(Owed.JOB, name, reason, NOT_TESTED)
