"""The temporary copy of a commit, in which the gate, `fuzz diff` and `--same-as` run the base.

The copy shares the working tree's unchanged submodules and local configuration (see `local_files`).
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
from collections.abc import Collection
from typing import NamedTuple

from fuzzfarm.harness.changes import local_files
from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.targets.support import checkouts, git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.support.user_code import project_root

_SUBMODULE = "160000 "
"""The mode with which Git lists a submodule."""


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
    """Return a copy that lasts as long as this process. Raise FarmError if Git cannot make one."""
    # Go's cache and the programs that are kept for a commit are valid only for the same path.
    suffix = f"{os.getuid()}-{changes.commit[:8]}"
    folder = own_folder("fuzzfarm-base-", suffix=suffix) / "base" / changes.root.name
    try:
        _export(changes.root, changes.commit, changes.files, folder)
    except git.GitError as error:
        raise FarmError(f"{changes.base} cannot be checked out: {error}") from None
    return Checkout(changes, folder)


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
    with contextlib.suppress(git.GitError):  # only a build that asks for its version needs it
        clone = ("clone", "--quiet", "--no-checkout", "--shared", "--template=", "--")
        git.output(root, *clone, str(root), str(folder))
        git.output(folder, "update-ref", "--no-deref", "HEAD", commit)
    (folder / ".git").mkdir(parents=True, exist_ok=True)  # it marks the root of a project
    # The repository writes the files, because only it can fetch what a partial clone lacks.
    index = {"GIT_INDEX_FILE": str(folder / ".git" / "index")}
    git.output(root, "read-tree", commit, variables=index)
    git.output(root, "checkout-index", "-a", f"--prefix={folder}/", variables=index)
    for path in (*_submodules(root, commit, changed), *local_files.generated(root, changed)):
        _copy(path, folder / path.relative_to(root))
    for path in local_files.configuration(root, changed):
        copy = folder / path.relative_to(root)
        with contextlib.suppress(OSError):  # the base may have a file of that name
            copy.parent.mkdir(parents=True, exist_ok=True)
        _copy(path, copy)


def _submodules(
    root: pathlib.Path, commit: str, changed: Collection[pathlib.Path]
) -> list[pathlib.Path]:
    """Return the submodules that are the same in the base and in the working tree."""
    if not (root / ".gitmodules").exists():
        return []
    entries = git.output_or_empty(root, "ls-tree", "-rz", commit).split("\0")
    paths = (root / it.partition("\t")[2] for it in entries if it.startswith(_SUBMODULE))
    return [path for path in paths if path not in changed]


def _copy(path: pathlib.Path, copy: pathlib.Path) -> None:
    """Copy a file or folder, unless the base has its own or lacks the folder around it."""
    with contextlib.suppress(OSError):  # the base may run without it
        if copy.is_dir():
            copy.rmdir()  # Git leaves an empty folder for a submodule
        if os.path.lexists(copy) or not copy.parent.is_dir():
            return
        if path.is_dir():
            shutil.copytree(path, copy, True, shutil.ignore_patterns(".git", "__pycache__"))
        else:
            shutil.copy(path, copy)
