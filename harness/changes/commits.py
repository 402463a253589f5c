"""Lists the files in which the working tree differs from a commit, and copies that commit."""

from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
from collections.abc import Collection

from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.checkouts import DEPENDENCIES
from fuzzfarm.targets.support.inventory.file_kinds import is_compiled

_SUBMODULE = "160000 "
"""The mode with which Git lists a submodule."""


def changed_files(root: pathlib.Path, commit: str) -> tuple[pathlib.Path, ...]:
    """Return the files that differ from a commit, including untracked ones, or raise GitError."""
    options = ("--name-only", "--no-renames", "--no-ext-diff", "-z")
    differ = git.output(root, "diff", *options, commit, "--").split("\0")
    added = git.output(root, "ls-files", "--others", "--exclude-standard", "-z").split("\0")
    new = [name for name in added if not _is_from_cargo(root, pathlib.Path(name))]
    # Bytecode only mirrors its source, and not every project has it in .gitignore.
    names = {name for name in (*differ, *new) if name and "__pycache__" not in name}
    return tuple(root / name for name in sorted(names))


def _is_from_cargo(root: pathlib.Path, untracked: pathlib.Path) -> bool:
    """Return whether a build wrote the file. cargo-fuzz's .gitignore omits the lock file."""
    if untracked.name == "Cargo.lock":
        return (root / untracked).with_name("Cargo.toml").exists()
    folders = (root / it for it in untracked.parents if it.name == "target")
    return any(
        (it / "CACHEDIR.TAG").exists() or (it.parent / "Cargo.toml").exists() for it in folders
    )


def export(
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
    for path in (*_submodules(root, commit, changed), *generated(root, changed)):
        _copy(path, folder / path.relative_to(root))


def _submodules(
    root: pathlib.Path, commit: str, changed: Collection[pathlib.Path]
) -> list[pathlib.Path]:
    """Return the submodules that are the same in the base and in the working tree."""
    if not (root / ".gitmodules").exists():
        return []
    entries = git.output_or_empty(root, "ls-tree", "-rz", commit).split("\0")
    paths = (root / it.partition("\t")[2] for it in entries if it.startswith(_SUBMODULE))
    return [path for path in paths if path not in changed]


def generated(root: pathlib.Path, changed: Collection[pathlib.Path]) -> list[pathlib.Path]:
    """Return the ignored files and folders that the project's Python code may need to import."""
    options = ("-z", "--others", "--ignored", "--exclude-standard", "--directory")
    names = git.output_or_empty(root, "ls-files", *options).split("\0")[:-1]
    is_stale = any(map(is_compiled, changed))

    def is_needed(path: pathlib.Path) -> bool:
        if path.name.startswith(".") or path.name in ("__pycache__", *DEPENDENCIES):
            return False
        if path.suffix == ".so":  # it must not bring the code of the change into the base
            source = path.with_name(f"{path.name.partition('.')[0]}.py")
            return not is_stale and not source.exists() and any(path.parent.glob("*.py"))
        if path.parent == root or not (path.parent / "__init__.py").is_file():
            return path.suffix == ".py"
        if path.is_dir():
            return not any(it.suffix == ".so" and is_stale for it in path.rglob("*"))
        return path.suffix == ".py" or not (is_compiled(path) or os.access(path, os.X_OK))

    return [path for path in (root / name for name in names) if is_needed(path)]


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
