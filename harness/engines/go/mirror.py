"""Mirrors a repository in a scratch folder, so that a Go test finds its files by relative paths.

Most entries are symbolic links. `filepath.WalkDir` does not follow those, and tests often skip
what is no regular file, so the folders that the tests are likely to read are copied.
"""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import os
import pathlib
import shutil
from collections.abc import Collection
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.go import launching
from fuzzfarm.targets.frontends.gofuzz import source
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings

MOST_ENTRIES: Final = 20_000
MOST_BYTES: Final = 128 << 20
"""The limits for the copies of one mirror. Further files and folders are links."""
LEVELS_ABOVE: Final = 2
"""The number of folders above a module that are mirrored if it is in no repository."""
MOST_ABOVE: Final = 1000
"""The number of entries above which such a folder is taken for a shared one, such as /tmp."""


class Mirror(NamedTuple):
    """The folders of a test binary."""

    package: pathlib.Path
    """The working directory."""
    inputs: pathlib.Path
    """The empty folder from which Go reads inputs, and to which it writes failing ones."""


def create(settings: GoSettings, root: pathlib.Path) -> Mirror:
    """Create the mirror for a Fuzz function below the scratch folder `root`."""
    package, function = pathlib.Path(settings.folder), settings.function
    top = _top(pathlib.Path(settings.module))
    into = root / "tree"
    # A binary without hooks takes its inputs from the package's own folder.
    last = package if settings.has_hooks else package / "testdata" / "fuzz" / function
    way = [it for it in (last, *last.parents) if it.is_relative_to(top)]
    names = source.path_names_in(package) | {"testdata"}
    # Each replay has a mirror, so copying a large corpus for nothing would be slow.
    corpora = None if source.walks_folders(package) else package / "testdata" / "fuzz"
    copier = _Copier(root.resolve(), way, corpora)
    (into / last.relative_to(top)).mkdir(parents=True)
    for folder in way if settings.has_hooks else way[1:]:  # the nearest get the copies
        is_named = folder.is_relative_to(package / "testdata") or (
            folder == package and "." in names
        )
        copier.fill(folder, into / folder.relative_to(top), None if is_named else names)
    inputs = into / last.relative_to(top)
    if settings.has_hooks:
        inputs = launching.inputs_folder(root) / function
        inputs.mkdir(parents=True)
    return Mirror(into / package.relative_to(top), inputs)


def _top(module: pathlib.Path) -> pathlib.Path:
    """Return the root of a module's repository, or else a folder a little above the module."""
    folders = (module, *module.parents)
    if repository := next((it for it in folders if os.path.lexists(it / ".git")), None):
        return repository
    above = itertools.takewhile(_is_small, folders[1:-1][:LEVELS_ABOVE])
    return [module, *above][-1]


def _is_small(folder: pathlib.Path) -> bool:
    with contextlib.suppress(OSError), os.scandir(folder) as entries:
        return next(itertools.islice(entries, MOST_ABOVE, None), None) is None
    return False


@dataclasses.dataclass(slots=True)
class _Copier:
    """The copying for one mirror in `scratch`, in which the folders of `way` already exist."""

    scratch: pathlib.Path
    way: Collection[pathlib.Path]
    shallow: pathlib.Path | None
    """A folder whose entries are all linked."""
    entries: int = 0
    size_bytes: int = 0

    def fill(self, folder: pathlib.Path, into: pathlib.Path, names: Collection[str] | None) -> None:
        """Copy the entries of a folder that have one of `names`, or all, and link the others."""
        try:
            entries = [*os.scandir(folder)]
        except OSError:
            return
        for entry in entries:
            path, copy = pathlib.Path(entry.path), into / entry.name
            # A link to the state directory would make a cycle.
            if entry.is_dir() and (path in self.way or self.scratch.is_relative_to(path)):
                continue
            is_wanted = not entry.name.startswith(".") if names is None else entry.name in names
            is_wanted &= folder != self.shallow
            if not (is_wanted and self._copy(entry, copy)) and not os.path.lexists(copy):
                copy.symlink_to(path)

    def _copy(self, entry: os.DirEntry[str], copy: pathlib.Path) -> bool:
        """Copy a file or a folder, and return False if it is neither or exceeds the limits."""
        self.entries += 1
        if self.entries > MOST_ENTRIES or entry.is_symlink():
            return False
        if entry.is_dir():
            copy.mkdir()
            self.fill(pathlib.Path(entry.path), copy, None)
            return True
        with contextlib.suppress(OSError):
            if entry.is_file() and self.size_bytes + entry.stat().st_size <= MOST_BYTES:
                self.size_bytes += entry.stat().st_size
                shutil.copy(entry.path, copy)
                return True
        return False
