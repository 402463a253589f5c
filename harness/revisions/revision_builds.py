"""Gives another revision its dependencies, and keeps its builds away from the working tree.

The gate, `fuzz diff` and `triage bisect` all prepare their checkouts here.
"""

from __future__ import annotations

import contextlib
import enum
import os
from collections.abc import Iterator, Mapping

from fuzzfarm.harness.changes.checkout import Checkout, copy_of_working_tree
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.dependencies import (
    compiled_packages,
    node_packages,
    python_packages,
)
from fuzzfarm.harness.jobs.dependencies.revision import (
    DependencyError,
    Revision,
    confinement,
    revision_of,
)
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.support.home import Home, default_root
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support import checkouts
from fuzzfarm.targets.support.errors import one_line
from fuzzfarm.targets.support.user_code import project_root


class Packages(enum.Flag):
    """The kinds of dependencies that a target may use."""

    PYTHON = enum.auto()
    NODE = enum.auto()
    COMPILED = enum.auto()
    """Go modules, crates, and whatever else lies in `vendor`."""
    NODE_WORKSPACE = enum.auto()
    """The built workspace packages in the project's folder, if no `build` makes them."""


def packages_of(selected: Selected) -> Packages:
    """Return the dependencies that a target needs. Those of other languages are not installed."""
    if builder.is_compiled_by_engine(selected):
        return Packages.COMPILED
    if not selected.command:
        return Packages.PYTHON
    found = Packages.NODE | Packages.COMPILED
    if selected.program is None:
        found |= Packages.PYTHON
    return found if builder.own_build(selected) else found | Packages.NODE_WORKSPACE


def base_of(job: Job, checkout: Checkout) -> Revision:
    """Return the revision in which the base of a change runs a job."""
    home = Home(job.home or default_root())
    return revision_of(project_root(), checkout.project, home, checkout.scratch)


def working_copy(job: Job) -> Revision:
    """Return a copy of the working tree, in which the package managers of a job may be asked."""
    root = project_root()
    copy = copy_of_working_tree(checkouts.top_of(root))
    project = copy / root.resolve().relative_to(checkouts.top_of(root))
    return revision_of(root, project, Home(job.home or default_root()), copy.with_name(".logs"))


def python_folders(job: Job, checkout: Checkout) -> list[str]:
    """Return the folders with the base's own versions of Python packages, or raise BuildError."""
    return python_packages.import_path(base_of(job, checkout))


@contextlib.contextmanager
def entered(revision: Revision, packages: Packages) -> Iterator[None]:
    """Give a revision its own dependencies, and confine the builds of this block.

    Raise DependencyError if they cannot be installed, and BuildTimeoutError at the deadline.
    """
    root = revision.today(revision.project)
    with environment(confinement(root, revision.project) | compiled_packages.variables(revision)):
        try:
            _provide(revision, packages)
        except OSError as error:
            raise DependencyError(f"its dependencies cannot be copied: {one_line(error)}") from None
        folders = python_packages.import_path(revision) if Packages.PYTHON in packages else []
        if folders:  # otherwise it would come first, and it may hold the working tree's versions
            folders.append(early_start.ROOT)
        if packages != Packages.COMPILED:
            folders += checkouts.import_path(root, revision.project)
        folders += filter(None, [os.environ.get("PYTHONPATH")])
        with environment({"PYTHONPATH": os.pathsep.join(folders)} if folders else {}):
            yield


def _provide(revision: Revision, packages: Packages) -> None:
    if Packages.COMPILED in packages:
        compiled_packages.provide(revision)
    if Packages.NODE in packages:
        node_packages.provide(revision, has_build=Packages.NODE_WORKSPACE not in packages)
    # A test in Python may start a tool of another language, and a command may name `.venv`.
    names = checkouts.DEPENDENCIES if packages == Packages.PYTHON else checkouts.ENVIRONMENTS
    for folder in revision.around_project():
        for link in (folder / name for name in names):
            if revision.today(link).is_dir() and not os.path.lexists(link):
                link.symlink_to(revision.today(link))


@contextlib.contextmanager
def environment(changed: Mapping[str, str]) -> Iterator[None]:
    """Set environment variables for the duration of a block."""
    before = {name: os.environ[name] for name in changed if name in os.environ}
    os.environ.update(changed)
    try:
        yield
    finally:
        for name in changed:
            del os.environ[name]
        os.environ.update(before)
