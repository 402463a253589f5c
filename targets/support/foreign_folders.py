"""Decides which folders of a project hold none of its own files, and walks past them."""

from __future__ import annotations

import enum
import os
import pathlib
from collections.abc import Iterator
from typing import Final


class Foreign(enum.Flag):
    """The reasons to leave a folder out. Each search names those that apply to it."""

    HIDDEN = enum.auto()
    HIDDEN_HARNESSES = enum.auto()
    """A hidden folder for fuzzing, such as `.clusterfuzzlite` or `.oss-fuzz`."""
    INSTALLED = enum.auto()
    """A virtual or conda environment, or the packages that an installer has fetched."""
    BYTECODE = enum.auto()
    BUILT = enum.auto()
    """The results of a build, or a cache."""
    VENDORED = enum.auto()
    """Copies of other projects."""
    SAMPLES = enum.auto()
    """The inputs of tests and fuzzers."""


USUAL: Final = Foreign.HIDDEN | Foreign.INSTALLED | Foreign.BYTECODE | Foreign.BUILT
"""The folders in which nobody looks for code, tests or harnesses."""
NO_SOURCES: Final = USUAL | Foreign.HIDDEN_HARNESSES
"""The folders that hold no sources of the code under test."""
NO_CODE: Final = NO_SOURCES & ~Foreign.BUILT
"""The folders that hold neither those sources nor anything that is built from them."""
_BY_NAME: Final = {
    "site-packages": Foreign.INSTALLED,
    "dist-packages": Foreign.INSTALLED,
    "node_modules": Foreign.INSTALLED,
    "__pycache__": Foreign.BYTECODE,
    "vendor": Foreign.VENDORED,
    "testdata": Foreign.SAMPLES,
    "corpus": Foreign.SAMPLES,
}


def walk(
    root: pathlib.Path, reasons: Foreign = USUAL
) -> Iterator[tuple[pathlib.Path, list[str], list[str]]]:
    """Walk like `os.walk`, in sorted order, without the folders that are foreign for these reasons.

    The root is never left out. The caller may remove further names from the list of folders.
    """
    for parent, below, names in os.walk(root):
        folder = pathlib.Path(parent)
        below[:] = sorted(name for name in below if not is_foreign(folder / name, reasons))
        yield folder, below, sorted(names)


def own_files(
    root: pathlib.Path, suffix: str | tuple[str, ...] = "", reasons: Foreign = USUAL
) -> Iterator[pathlib.Path]:
    """Yield the files of `walk` whose names end with a suffix."""
    for folder, _, names in walk(root, reasons):
        yield from (folder / name for name in names if name.endswith(suffix))


def is_foreign(folder: pathlib.Path, reasons: Foreign = USUAL) -> bool:
    """Return whether one of these reasons applies to a folder."""
    name = folder.name
    if name in _BY_NAME and _BY_NAME[name] in reasons:
        return True
    if name.startswith(".") and _kind_of_hidden(folder) in reasons:
        return True
    if Foreign.INSTALLED in reasons and is_environment(folder):
        return True
    return Foreign.BUILT in reasons and _is_built(folder)


def is_environment(folder: pathlib.Path) -> bool:
    """Return whether a folder is a virtual environment or a conda environment."""
    return _has(folder, "pyvenv.cfg") or _has(folder, "conda-meta")


def is_cache(folder: pathlib.Path) -> bool:
    """Return whether a tool, such as cargo or Meson, has marked a folder as one it can rebuild."""
    return _has(folder, "CACHEDIR.TAG")


def is_cargo_output(folder: pathlib.Path) -> bool:
    """Return whether a folder is cargo's `target`, which cargo marks only if it creates it."""
    return folder.name == "target" and (is_cache(folder) or _has(folder.parent, "Cargo.toml"))


def _is_built(folder: pathlib.Path) -> bool:
    if folder.name in ("build", "dist"):
        return not _has(folder, "__init__.py")  # both are also ordinary names for a package
    return is_cache(folder) or is_cargo_output(folder)


def _kind_of_hidden(folder: pathlib.Path) -> Foreign:
    is_our_state = folder.name in (".fuzz", ".fuzzfarm") or _has(folder, "runs")
    if "fuzz" in folder.name and not is_our_state:
        return Foreign.HIDDEN_HARNESSES
    return Foreign.HIDDEN


def _has(folder: pathlib.Path, name: str) -> bool:
    # Unlike `Path.exists`, this does not raise for an unreadable folder.
    return os.path.lexists(f"{folder}/{name}")
