"""Provides the release or the Git revision with which a subject is compared."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import sys

from fuzzfarm.harness.changes.changed_files import since
from fuzzfarm.harness.changes.checkout import Checkout, checkout_of
from fuzzfarm.harness.support.home import Home, default_root
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.kinds import Subject


def with_other_release(subject: Subject, home: pathlib.Path | None) -> Subject:
    """Return the subject with the location of `Described.other_release` in its settings.

    Raise FarmError if there is no such revision, and MissingError if a release cannot be installed.
    """
    described = subject.described
    if described is None or not described.other_release:
        return subject
    python, first = sys.executable, []
    if "==" in described.other_release:
        python = release_python(described.other_release, Home(home or default_root()).envs)
    else:
        checkout, packages = _checkout(described.other_release, project_root(), home)
        first = [*checkout.import_path(described.folders), *packages]
    # The working tree comes last, and supplies only a wrapper that the other version lacks.
    found = {"other-python": python, "other-first": first, "other-last": described.folders}
    described = dataclasses.replace(described, settings={**described.settings, **found})
    return dataclasses.replace(subject, described=described)


@functools.cache
def release_python(release: str, envs: pathlib.Path) -> str:
    """Return the interpreter of an environment with `PACKAGE==VERSION`, built if necessary."""
    from fuzzfarm.harness.jobs.environments import prepare  # requirement parsing is slow to import

    package, _, version = release.partition("==")
    return str(prepare(envs, Subject("", release, package), version).python)


@functools.cache
def _checkout(
    name: str, root: pathlib.Path, home: pathlib.Path | None
) -> tuple[Checkout, list[str]]:
    """Return the copy of a revision, and the folders with its own dependencies."""
    # Requirement parsing is slow to import.
    from fuzzfarm.harness.jobs.dependencies import python_packages, revision

    checkout = checkout_of(since(root, name))
    state = Home(home or default_root())
    own = revision.revision_of(root, checkout.project, state, checkout.scratch)
    try:
        return checkout, python_packages.import_path(own)
    except revision.DependencyError as error:
        raise MissingError(f"{name} cannot run: {error}") from None
