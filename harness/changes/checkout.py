"""The temporary copy of a commit, in which the gate, `fuzz diff` and `--same-as` run the base.

The copy has its submodules and LFS files, and the working tree's local configuration.
It gets no build results, because they would contain the change.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.machinery
import importlib.util
import os
import pathlib
import shutil
import sys
from collections.abc import Collection, Iterable
from typing import NamedTuple

from fuzzfarm.harness.changes import linked_files, local_files
from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.support.home import is_state_directory
from fuzzfarm.targets.support import checkouts, git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.support.user_code import project_root


class Checkout(NamedTuple):
    """A copy of the base. The folder two levels above it is free for temporary files."""

    changes: Changes
    folder: pathlib.Path

    @property
    def project(self) -> pathlib.Path:
        """The project's root in the copy."""
        return self.counterpart(project_root()) or self.folder

    @property
    def scratch(self) -> pathlib.Path:
        """The folder that takes the place of the state directory in the copy's builds."""
        return self.folder.parent.with_name("scratch")

    def counterpart(self, path: str | pathlib.Path) -> pathlib.Path | None:
        """Return the path in the copy for one in the working tree, or None if it lies outside."""
        real = pathlib.Path(path).resolve()
        if not real.is_relative_to(self.changes.root) or "site-packages" in real.parts:
            return None
        return self.folder / real.relative_to(self.changes.root)

    def import_path(self, folders: tuple[str, ...] = ()) -> list[str]:
        """Return the folders of the copy that hide the working tree's code, given some of those."""
        # Other projects of the repository may be installed, too.
        project, top = project_root(), self.changes.root
        installed = (*filter(None, sys.path), *map(str, _package_folders(self.changes)))
        paths = (*folders, f"{project}/src", str(project), *installed, f"{top}/src", str(top))
        paths += tuple(map(str, checkouts.local_projects()))
        copies = filter(None, map(self.counterpart, paths))
        return [*dict.fromkeys(str(copy) for copy in copies if copy.is_dir())]


@functools.cache
def checkout_of(changes: Changes) -> Checkout:
    """Return a copy that lasts as long as this process. Raise FarmError if it is not whole."""
    checkout = sources_of(changes)
    linked_files.add(changes.root, changes.commit, checkout.folder)
    return checkout


@functools.cache
def sources_of(changes: Changes) -> Checkout:
    """Return the copy of `checkout_of`, which may still lack its submodules and LFS files."""
    # Go's cache and the programs that are kept for a commit are valid only for the same path.
    suffix = f"{os.getuid()}-{changes.commit[:8]}"
    folder = own_folder("fuzzfarm-base-", suffix=suffix) / "base" / changes.root.name
    try:
        _export(changes.root, changes.commit, changes.files, folder)
    except git.GitError as error:
        raise FarmError(f"{changes.base} cannot be checked out: {error}") from None
    return Checkout(changes, folder)


@functools.cache
def copy_of_working_tree(root: pathlib.Path) -> pathlib.Path:
    """Return a copy without installed packages and build results, or raise FarmError."""
    folder = own_folder("fuzzfarm-change-").resolve() / root.name
    _clone(root, "HEAD", folder)
    try:
        files = [root / name for name in git.unignored_files(root)]
    except git.GitError as error:
        raise FarmError(f"{root} cannot be copied: {error}") from None
    state = [each for each in root.iterdir() if is_state_directory(each)]
    files = [file for file in files if not any(map(file.is_relative_to, state))]
    _copy_with_folders(root, (*files, *local_files.configuration(root, ())), folder)
    return folder


def _package_folders(change: Changes) -> list[pathlib.Path]:
    """Return the folders around the changed packages that are installed.

    `sys.path` does not show them after a regular installation, or if an import hook finds them.
    """
    folders = set()
    for folder in {it.parent for it in change.files}:
        package = folder
        while package.parent != change.root and (package.parent / "__init__.py").is_file():
            package = package.parent
        is_package = package.name.isidentifier() and (package / "__init__.py").is_file()
        if is_package and package.parent.is_relative_to(change.root) and _is_installed(package):
            folders.add(package.parent)
    return sorted(folders)


def _is_installed(package: pathlib.Path) -> bool:
    """Return whether a folder is a top-level package. `space/json` must not hide another `json`."""
    origin = origin_of(package.name)
    if not origin or package.name in sys.stdlib_module_names:
        return False
    if pathlib.Path(origin).is_relative_to(package):
        return True
    parent = package.parent.name
    return not (parent.isidentifier() and importlib.machinery.PathFinder.find_spec(parent))


def origin_of(top: str) -> str:
    """Return the file that this process would import for a top-level module, or ""."""
    try:
        spec = importlib.util.find_spec(top)
    except (ImportError, ValueError):
        return ""
    return (spec and spec.origin) or ""


def _export(
    root: pathlib.Path, commit: str, changed: Collection[pathlib.Path], folder: pathlib.Path
) -> None:
    """Copy a commit to a new folder, or raise GitError. The repository stays as it is."""
    _clone(root, commit, folder)
    # The repository writes the files, because only it can fetch what a partial clone lacks.
    index = {"GIT_INDEX_FILE": str(folder / ".git" / "index")}
    git.output(root, "read-tree", commit, variables=index)
    git.output(root, "checkout-index", "-a", f"--prefix={folder}/", variables=index)
    for path in local_files.generated(root, changed):
        _copy(path, folder / path.relative_to(root))
    _copy_with_folders(root, local_files.configuration(root, changed), folder)


def _clone(root: pathlib.Path, commit: str, folder: pathlib.Path) -> None:
    """Make an empty folder in which Git knows the commit."""
    with contextlib.suppress(git.GitError):  # only a build that asks for its version needs it
        clone = ("clone", "--quiet", "--no-checkout", "--shared", "--template=", "--")
        git.output(root, *clone, str(root), str(folder))
        git.output(folder, "update-ref", "--no-deref", "HEAD", commit)
    (folder / ".git").mkdir(parents=True, exist_ok=True)  # it marks the root of a project


def _copy_with_folders(
    root: pathlib.Path, paths: Iterable[pathlib.Path], folder: pathlib.Path
) -> None:
    for path in paths:
        copy = folder / path.relative_to(root)
        with contextlib.suppress(OSError):  # the base may have a file of that name
            copy.parent.mkdir(parents=True, exist_ok=True)
        _copy(path, copy)


def _copy(path: pathlib.Path, copy: pathlib.Path) -> None:
    """Copy a file or folder, unless the base has its own or lacks the folder around it."""
    with contextlib.suppress(OSError):  # the base may run without it
        if os.path.lexists(copy) or not copy.parent.is_dir():
            return
        if path.is_dir():
            shutil.copytree(path, copy, True, shutil.ignore_patterns(".git", "__pycache__"))
        else:
            shutil.copy(path, copy)
