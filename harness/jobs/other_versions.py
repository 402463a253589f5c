"""Provides the release or the Git revision with which a subject is compared."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import sys
from typing import NamedTuple

from fuzzfarm.harness.changes import commits
from fuzzfarm.harness.home import Home, default_root
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.kinds import Subject


class Checkout(NamedTuple):
    """A copy of one commit, which lasts as long as this process."""

    repository: pathlib.Path
    commit: str
    folder: pathlib.Path
    changed: tuple[pathlib.Path, ...]
    """The files of the working tree that differ from it."""

    def counterpart(self, path: str | pathlib.Path) -> pathlib.Path | None:
        """Return the path in the copy for one in the working tree, or None if it lies outside."""
        real = pathlib.Path(path).resolve()
        if not real.is_relative_to(self.repository) or "site-packages" in real.parts:
            return None
        return self.folder / real.relative_to(self.repository)

    def import_path(self, folders: tuple[str, ...]) -> list[str]:
        """Return the folders of the copy that hide the working tree's code, given some of those."""
        root = project_root()
        found = map(self.counterpart, [*folders, str(root), f"{root}/src", *filter(None, sys.path)])
        return [*dict.fromkeys(str(it) for it in found if it and it.is_dir())]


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
        first = checkout_of(described.other_release, project_root()).import_path(described.folders)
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
def checkout_of(revision: str, start: pathlib.Path) -> Checkout:
    """Copy a revision of the repository around `start`. Raise FarmError if there is none."""
    advice = "name a branch, tag or commit, or a release as PACKAGE==VERSION"
    top = git.output_or_empty(start, "rev-parse", "--show-toplevel").rstrip("\n")
    if not top:
        raise FarmError(f"{revision}: {start} is not in a Git repository: {advice}")
    named = ("--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}")
    if not (commit := git.output_or_empty(start, "rev-parse", *named).strip()):
        raise FarmError(f"{revision} is not a revision of {top}: fetch it, or {advice}")
    repository = pathlib.Path(top).resolve()
    folder = own_folder("fuzzfarm-revision-") / repository.name
    try:
        changed = commits.changed_files(repository, commit)
        commits.export(repository, commit, changed, folder)
    except git.GitError as error:
        raise FarmError(f"{revision} cannot be checked out: {error}") from None
    return Checkout(repository, commit, folder, changed)
