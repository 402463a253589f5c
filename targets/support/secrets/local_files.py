"""Decides which files are local: those that Git ignores, and the user's outside the project."""

from __future__ import annotations

import contextlib
import dataclasses
import fnmatch
import functools
import io
import itertools
import json
import os
import pathlib
import re
import stat
import sys
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.support import deadlines, user_cache
from fuzzfarm.targets.support.foreign_folders import is_environment

MOST_BYTES: Final = 32 << 20
"""The number of bytes that are read of one file, and of all tracked files."""
MOST_FILES: Final = 20_000
GIT_LIMIT_S: Final = deadlines.scaled(10.0)
_OF_TOOLS: Final = re.compile(
    r"/(?:(?:site|dist)-packages|node_modules|__pycache__|\.hypothesis|\.pytest_cache|zoneinfo"
    r"|[^/]*\.(?:egg|dist)-info)/|^/(?:proc|sys)/|\.(?:so|o|dylib|whl|egg)$"
)
_SYSTEM: Final = ("/usr/", "/lib", "/etc/", "/private/etc/", "/System/", "/Library/", "/nix/")


@dataclasses.dataclass(frozen=True, slots=True)
class Boundary:
    """The facts that separate local files from others. Workers get them, as they cannot run Git."""

    root: str
    """The real path of the repository, or of the project if there is none."""
    ignored: frozenset[str] = frozenset()
    """The ignored files and folders, relative to `root`."""
    allowed: tuple[str, ...] = ()
    """The setting `ignore`, which has patterns for the names of files, folders and fields."""

    def to_json(self) -> str:
        """Return the form that `from_json` reads."""
        return json.dumps([self.root, sorted(self.ignored), self.allowed])

    def allows(self, name: str) -> bool:
        """Return whether the settings declare that a name holds no secret."""
        return any(fnmatch.fnmatchcase(name, pattern) for pattern in self.allowed)

    def is_local(self, real_path: str) -> bool:
        """Return whether a path without links names a file with the user's own data."""
        path = pathlib.Path(real_path)
        root = pathlib.Path(self.root)
        if is_installed(real_path) or not os.path.isfile(path):  # noqa: PTH113 - it never raises
            return False
        chain = [part for part in (path, *path.parents) if not root.is_relative_to(part)]
        if path.is_relative_to(root):
            if self.ignored.isdisjoint(str(part.relative_to(root)) for part in chain):
                return False
        elif _is_of_system(path) or _is_of_other_package(path, chain):
            return False
        return not any(self.allows(part.name) or _is_of_tool(part) for part in chain)


def _is_of_tool(folder: pathlib.Path) -> bool:
    """Return whether a folder is an environment or a state directory."""
    return is_environment(folder) or _has(folder, ("set-aside",))


def from_json(text: str) -> Boundary:
    """Return the boundary in a result of `Boundary.to_json`."""
    root, ignored, allowed = json.loads(text)
    return Boundary(root, frozenset(ignored), tuple(allowed))


def is_installed(path: str) -> bool:
    """Return whether a path belongs to Python, an installed package or a cache."""
    return path.startswith(_own_folders()) or _OF_TOOLS.search(path) is not None


@functools.cache
def _own_folders() -> tuple[str, ...]:
    folders = [
        pathlib.Path(os.__file__).parent,
        *map(pathlib.Path, sys.modules["fuzzfarm"].__path__),
    ]
    folders += filter(None, [user_cache.folder(), user_cache.portable_folder()])
    return tuple(f"{form}/" for folder in folders for form in (folder, os.path.realpath(folder)))


def _has(folder: pathlib.Path, names: Iterable[str]) -> bool:
    return any(os.path.lexists(folder / name) for name in names)


def _is_of_system(path: pathlib.Path) -> bool:
    return str(path).startswith(_SYSTEM) and bool(path.stat().st_mode & stat.S_IROTH)


def _is_of_other_package(path: pathlib.Path, chain: list[pathlib.Path]) -> bool:
    """Return whether a file is in a package of another project, such as an editable install."""
    if not _has(path.parent, ["__init__.py"]):
        return False
    return any(_has(folder, ("pyproject.toml", "setup.py")) for folder in chain)


def boundary_of(project: pathlib.Path, allowed: tuple[str, ...] = ()) -> Boundary:
    """Return the boundary of the project in a folder. Without Git, `.gitignore` still counts."""
    from fuzzfarm.targets.support import git  # workers do without it

    project = project.resolve()
    root = next((folder for folder in (project, *project.parents) if _has(folder, [".git"])), None)
    with contextlib.suppress(git.GitError):
        if root is not None:
            ignored = git.ignored_paths(root, GIT_LIMIT_S)
            # A repository of the home folder may ignore the whole project.
            if not any(f"{project}/".startswith(f"{root}/{name}/") for name in ignored):
                names = (name for name in ignored if not _OF_TOOLS.search(f"/{name}"))
                return Boundary(str(root), frozenset(names), allowed)
    if not _has(project, [".gitignore"]):
        return Boundary(str(project), allowed=allowed)
    files = _files_below(project)
    rules = (project / name for name in files if name.rpartition("/")[2] == ".gitignore")
    pattern = git.ignore_pattern(content(str(file)).decode(errors="replace") for file in rules)
    names = (name for name in files if pattern.match(f"/{name}"))
    return Boundary(str(project), frozenset(names), allowed)


def _files_below(root: pathlib.Path) -> list[str]:
    def walk() -> Iterator[str]:
        for parent, folders, names in os.walk(root):
            if _OF_TOOLS.search(f"{parent}/") or _is_of_tool(pathlib.Path(parent)):
                folders.clear()
            else:
                folders.sort()
                yield from (os.path.relpath(f"{parent}/{name}", root) for name in sorted(names))

    return list(itertools.islice(walk(), MOST_FILES))


def tracked_files(boundary: Boundary) -> list[str]:
    """Return the files that Git tracks, or without Git the Python files that are not ignored."""
    from fuzzfarm.targets.support import git  # workers do without it

    root = pathlib.Path(boundary.root)
    names = git.output_or_empty(root, "ls-files", "-z").split("\0")[:-1]
    if not names:
        code = (name for name in _files_below(root) if name.endswith(".py"))
        names = [name for name in code if not boundary.is_local(f"{root}/{name}")]
    return [f"{root}/{name}" for name in sorted(names, key=lambda name: not name.endswith(".py"))]


def content(path: str, most_bytes: int = MOST_BYTES) -> bytes:
    """Return the start of a regular file, or nothing for a link, a pipe or an unreadable file."""
    with contextlib.suppress(OSError):
        if stat.S_ISREG((status := os.lstat(path)).st_mode):
            with io.FileIO(path) as file:  # in the sandbox, `open` would read a private copy
                return file.read(min(status.st_size, most_bytes))
    return b""
