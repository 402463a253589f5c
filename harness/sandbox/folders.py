"""The scratch and temporary folders of a child process and of its forks.

The scratch folder is the working directory of the code under test. It holds a symbolic link to each
entry of the real working directory, so relative paths can be read as before, while new files stay
in the scratch folder. The folders above it are mirrored in the same way, for paths such as `../x`.
"""

from __future__ import annotations

import contextlib
import importlib.machinery
import itertools
import os
import pathlib
import sys
from collections.abc import Iterable
from types import ModuleType
from typing import Final

from fuzzfarm.harness.sandbox.policy import SHARED, Policy, is_within
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.toolkit.world.process import SHARED_VARIABLE

MAX_LINKS: Final = 20_000
"""The maximum number of entries in a project folder that is mirrored."""
MAX_LINKS_OUTSIDE: Final = 256
"""The maximum number of entries in a mirrored folder above the project, such as a crowded /tmp."""


def of_process(root: str, pid: int) -> pathlib.Path:
    """Return the folder that holds all folders of a child process and of its forks."""
    return pathlib.Path(root, f"{pid:x}")  # short, because a socket's path has at most 107 bytes


class Folders:
    """The folders of this process. `mirrored` is false if the working directory is writable."""

    def __init__(self, policy: Policy, *, mirrored: bool) -> None:
        self._policy = policy
        self._pid = os.getpid()
        self.base = of_process(policy.root, self._pid)
        self.temporary = self.base / "t"
        self.temporary.mkdir(parents=True, exist_ok=True)
        self._view = f"{self.base}/view"
        self._first = pathlib.Path(self._view + policy.start)
        """The scratch folder in which the code under test is loaded."""
        self._links = self._mirror() if mirrored else None
        self._scratch = self._first

    def enter(self) -> None:
        """Start using the folders, before the code under test is loaded."""
        os.environ[SHARED_VARIABLE] = f"{self._policy.root}/{SHARED}"
        _use_temporary(self.temporary)
        if self._links is not None:
            sys.path_hooks.insert(0, self._finder)
            if not self._policy.loads_in_start:
                os.chdir(self._first)

    def separate(self) -> None:
        """Give this process its own folders, if it is a fork of the one that loaded the code."""
        pid = os.getpid()
        if pid != self._pid:
            self._temporary_of(pid).mkdir(parents=True, exist_ok=True)
            _use_temporary(self._temporary_of(pid))
        # Code that chose its own working directory keeps it.
        with contextlib.suppress(OSError):
            if self._links is None or str(pathlib.Path.cwd()) not in self._usual():
                return
            # Files that were created at import may be open or in use by a server, so forks share
            # the folder that has them.
            if pid != self._pid and _names(self._first, MAX_LINKS) == self._links:
                _link(self._scratch_of(pid), self._policy.start, self._links)
                self._scratch = self._scratch_of(pid)
            os.chdir(self._scratch)

    def discard(self, pid: int) -> None:
        """Remove the folders of a fork that has ended, or the files that this process has made."""
        remove_tree(self._temporary_of(pid))
        remove_tree(self._scratch_of(pid))
        remove_tree(self.copies_of(pid))
        if pid == self._pid and self._links is not None:
            for name in (_names(self._first, MAX_LINKS) or self._links) - self._links:
                with contextlib.suppress(IsADirectoryError):
                    (self._first / name).unlink()
                remove_tree(self._first / name)

    def copies_of(self, pid: int) -> pathlib.Path:
        """Return the folder for the private copies of this process or of a fork."""
        return self.base / f"copies-{pid:x}"

    @property
    def is_fork(self) -> bool:
        """Whether this process is a fork of the one that loaded the code."""
        return os.getpid() != self._pid

    @property
    def owns_scratch(self) -> bool:
        """Whether no other worker uses the scratch folder of this one."""
        return not self.is_fork or self._scratch != self._first

    def mirrored(self, path: str) -> str:
        """Return the path that one in the scratch folder would have without the sandbox."""
        for scratch in map(str, (self._scratch, self._first)):
            if is_within(path, scratch):
                return self._policy.start + path[len(scratch) :]
        return path

    def original(self, path: str) -> str:
        """Return the real path that a mirrored one stands for; any other path is returned as it is.

        A new file in a scratch folder stands for itself.
        """
        if not is_within(path, self._view) and not is_within(path, str(self._scratch)):
            return path
        for scratch in map(str, (self._scratch, self._first)):
            if is_within(path, scratch):
                name = path[len(scratch) + 1 :]
                is_ours = not name or name in (self._links or ())
                return str(pathlib.PurePath(self._policy.start, name)) if is_ours else path
        return path.removeprefix(self._view) or "/"

    def _usual(self) -> tuple[str, str]:
        return self._policy.start, str(self._first)

    def _temporary_of(self, pid: int) -> pathlib.Path:
        return self.temporary / f"{pid:x}"

    def _scratch_of(self, pid: int) -> pathlib.Path:
        return self._first.with_name(f"{self._first.name[:200]}.{pid:x}")

    def _mirror(self) -> frozenset[str] | None:
        """Make the scratch folder and return the names of its links; None if there are too many."""
        start = pathlib.Path(self._policy.start)
        names = _names(start, MAX_LINKS)
        if names is None:
            return None
        _link(self._first, str(start), names)
        for folder in start.parents:
            limit = MAX_LINKS if is_within(str(folder), self._policy.project) else MAX_LINKS_OUTSIDE
            _link(pathlib.Path(f"{self._view}{folder}"), str(folder), _names(folder, limit) or ())
        return names

    def _finder(self, entry: str) -> importlib.machinery.FileFinder:
        """Return a finder for a mirrored entry of `sys.path`; raise ImportError for any other."""
        path = pathlib.Path(entry).absolute()
        if not path.is_relative_to(self.base) or not path.is_dir():
            raise ImportError(entry)
        resolved = str(path.resolve())
        return _OriginalsFirst(resolved, self.original(resolved))


class _OriginalsFirst(importlib.machinery.FileFinder):
    """A finder that imports modules by their real paths, which tracebacks and crash IDs use."""

    def __init__(self, path: str, real: str) -> None:
        machinery = importlib.machinery
        loaders = (
            (machinery.ExtensionFileLoader, machinery.EXTENSION_SUFFIXES),
            (machinery.SourceFileLoader, machinery.SOURCE_SUFFIXES),
            (machinery.SourcelessFileLoader, machinery.BYTECODE_SUFFIXES),
        )
        super().__init__(path, *loaders)
        self._real = machinery.FileFinder(real, *loaders)

    def find_spec(
        self, fullname: str, target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """Find a module in the real folder, or else among the files that the code created."""
        return self._real.find_spec(fullname, target) or super().find_spec(fullname, target)


def _names(folder: pathlib.Path, limit: int) -> frozenset[str] | None:
    """Return the names in a folder; None if it has more than `limit` or cannot be listed."""
    try:
        with os.scandir(folder) as entries:
            names = frozenset(entry.name for entry in itertools.islice(entries, limit + 1))
    except OSError:
        return None
    return names if len(names) <= limit else None


def _link(mirror: pathlib.Path, original: str, names: Iterable[str]) -> None:
    mirror.mkdir(parents=True, exist_ok=True)
    for name in names:
        with contextlib.suppress(FileExistsError):  # the folder that leads to the scratch folder
            (mirror / name).symlink_to(f"{original.rstrip('/')}/{name}")


def _use_temporary(folder: pathlib.Path) -> None:
    for name in ("TMPDIR", *(name for name in ("TEMP", "TMP") if name in os.environ)):
        os.environ[name] = str(folder)
    tempfile = sys.modules.get("tempfile")
    if tempfile is not None:
        vars(tempfile)["tempdir"] = None  # it has cached the previous folder
