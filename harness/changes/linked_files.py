"""Adds the content that a commit only refers to: its submodules, and its files in Git LFS.

Everything comes from the user's clone, which stays as it is. Nothing is downloaded.
"""

from __future__ import annotations

import hashlib
import os
import pathlib
import re
import shutil
import tempfile
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import MissingError

IN_LFS: Final = ":(attr:filter=lfs)"
"""The pathspec for the files that Git LFS manages."""
_POINTER: Final = re.compile(rb"version \S+\n(?:ext-.*\n)*oid sha256:([0-9a-f]{64})\nsize \d+\n")
_POINTER_BYTES: Final = 1024
_SUBMODULE: Final = "160000 "
"""The mode with which Git lists a submodule."""


class _Copy(NamedTuple):
    """The files of a commit in `folder`. `tree` is the counterpart in the working tree."""

    git_dir: pathlib.Path
    tree: pathlib.Path
    commit: str
    folder: pathlib.Path
    index_file: pathlib.Path

    def git(self, *arguments: str) -> str:
        variables = {"GIT_DIR": self.git_dir, "GIT_WORK_TREE": self.folder}
        variables["GIT_INDEX_FILE"] = self.index_file
        texts = {name: str(path) for name, path in variables.items()}
        return git.output(self.folder, *arguments, variables=texts)


def add(tree: pathlib.Path, commit: str, folder: pathlib.Path) -> None:
    """Complete the files of a commit in `folder`. Raise MissingError if the clone lacks some.

    What the working tree has not fetched either stays absent, unless the two versions differ.
    """
    with tempfile.TemporaryDirectory() as scratch:
        try:
            _complete(_Copy(_git_dir(tree), tree, commit, folder, pathlib.Path(scratch, "index")))
        except (OSError, git.GitError) as error:
            raise MissingError(f"the files of {commit[:12]} cannot be copied: {error}") from None


def _git_dir(tree: pathlib.Path) -> pathlib.Path:
    return pathlib.Path(git.output(tree, "rev-parse", "--absolute-git-dir").rstrip("\n"))


def _complete(copy: _Copy) -> None:
    copy.git("read-tree", copy.commit)
    for name in copy.git("ls-files", "-z", "--", IN_LFS).split("\0")[:-1]:
        _replace_pointer(copy, name)
    for entry in copy.git("ls-files", "-z", "--stage").split("\0"):
        if entry.startswith(_SUBMODULE):
            _add_submodule(copy, entry.partition("\t")[2], entry.split()[1])


def _replace_pointer(copy: _Copy, name: str) -> None:
    file, today = copy.folder / name, copy.tree / name
    pointer = _start_of(file)
    found = _POINTER.fullmatch(pointer)
    if not found or pointer == _start_of(today):
        return
    digest = found[1].decode()
    common = copy.git("rev-parse", "--path-format=absolute", "--git-common-dir").rstrip("\n")
    storage = copy.git("config", "--default=lfs", "lfs.storage").rstrip("\n")
    stored = pathlib.Path(common, storage, "objects", digest[:2], digest[2:4], digest)
    for source in filter(pathlib.Path.is_file, (stored, today)):
        with source.open("rb") as content:
            if hashlib.file_digest(content, "sha256").hexdigest() == digest:
                shutil.copyfile(source, file)
                return
    raise MissingError(
        f"this clone lacks {os.path.relpath(today)} of {copy.commit[:12]}, which is in Git LFS: "
        f"run `git lfs fetch origin {copy.commit}`"
    )


def _start_of(file: pathlib.Path) -> bytes:
    if file.is_symlink() or not file.is_file():
        return b""
    with file.open("rb") as content:
        return content.read(_POINTER_BYTES)


def _add_submodule(parent: _Copy, name: str, commit: str) -> None:
    tree, folder = parent.tree / name, parent.folder / name
    folder.mkdir(parents=True, exist_ok=True)
    if not (tree / ".git").exists():
        in_index = git.output_or_empty(parent.tree, "rev-parse", f":./{name}").strip()
        if in_index == commit:
            return
    elif _is_at(tree, commit):  # a copy also has the results of its build
        ignored = shutil.ignore_patterns(".git", "__pycache__")
        shutil.copytree(tree, folder, symlinks=True, ignore=ignored, dirs_exist_ok=True)
        return
    for git_dir in _clones_of(parent, name):
        copy = parent._replace(git_dir=git_dir, tree=tree, commit=commit, folder=folder)
        try:
            copy.git("read-tree", commit)
        except git.GitError:
            continue
        copy.git("checkout-index", "--all")
        _complete(copy)
        return
    raise MissingError(
        f"this clone lacks commit {commit[:12]} of the submodule {os.path.relpath(tree)}: "
        f"run `git submodule update --init --recursive` once on {parent.commit[:12]}"
    )


def _is_at(tree: pathlib.Path, commit: str) -> bool:
    """Return whether a submodule's folder has exactly the files of a commit."""
    if git.output_or_empty(tree, "rev-parse", "HEAD").strip() != commit:
        return False
    options = ("--porcelain", "--untracked-files=normal", "--ignore-submodules=none")
    lines = git.output(tree, "status", *options).splitlines()
    return all("__pycache__" in line for line in lines)


def _clones_of(parent: _Copy, name: str) -> Iterator[pathlib.Path]:
    """Yield the repositories of a submodule. Git keeps that of one which was moved or removed."""
    if (parent.tree / name / ".git").exists():
        yield _git_dir(parent.tree / name)
    if (parent.folder / ".gitmodules").is_file():
        for setting in parent.git("config", "-z", "--file=.gitmodules", "--list").split("\0"):
            if found := re.fullmatch(rf"submodule\.(.+)\.path\n{re.escape(name)}", setting):
                yield parent.git_dir / "modules" / found[1]
