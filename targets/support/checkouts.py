"""Copies installed packages into the checkout of another revision, and finds its own code."""

from __future__ import annotations

import contextlib
import functools
import importlib.metadata
import json
import os
import pathlib
import shutil
import sys
import tempfile
import urllib.parse
from typing import Final

from fuzzfarm.targets.support import foreign_folders

ENVIRONMENTS: Final = (".venv", "venv")
DEPENDENCIES: Final = (*ENVIRONMENTS, "node_modules", "vendor")
"""The folders of a project that hold its installed packages."""


def top_of(folder: pathlib.Path) -> pathlib.Path:
    """Return the top of the repository around a folder, or the folder itself if there is none."""
    folder = folder.resolve()
    return next((each for each in (folder, *folder.parents) if (each / ".git").exists()), folder)


def remove(path: pathlib.Path) -> None:
    """Remove a folder or a link if it exists, but nothing that a link leads to."""
    if path.is_symlink():
        path.unlink()
    shutil.rmtree(path, ignore_errors=True)


def copy_dependencies(tree: pathlib.Path, checkout: pathlib.Path) -> None:
    """Replace a checkout's links to installed packages with copies, which a build may change."""
    for folder, _, _ in foreign_folders.walk(checkout, foreign_folders.NO_SOURCES):
        for link in (folder / name for name in DEPENDENCIES):
            if link.is_symlink() and link.is_dir() and link.readlink().is_absolute():
                copy_packages(link.readlink(), tree, link, checkout)


def copy_packages(
    source: pathlib.Path, source_top: pathlib.Path, target: pathlib.Path, target_top: pathlib.Path
) -> None:
    """Copy installed packages. Links that led into `source_top` then lead into `target_top`."""
    real = source.resolve()
    target.parent.mkdir(parents=True, exist_ok=True)
    # A copy that was cut short must not pass for a whole one.
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".") as scratch:
        copy = shutil.copytree(real, pathlib.Path(scratch, target.name), symlinks=True)
        for link in _links_in(copy):
            below = link.parent.relative_to(copy)
            goal = pathlib.Path(os.path.normpath(real / below / link.readlink()))
            if not (goal.is_relative_to(real) or goal.is_relative_to(source_top)):
                # `npm link` leads back into the project through a global folder.
                goal = goal.resolve() if goal.resolve().is_relative_to(source_top) else goal
            old, new = (real, target) if goal.is_relative_to(real) else (source_top, target_top)
            if goal.is_relative_to(old):
                goal = pathlib.Path(os.path.relpath(new / goal.relative_to(old), target / below))
            link.unlink()
            link.symlink_to(goal)
        remove(target)
        copy.rename(target)


def _links_in(root: pathlib.Path) -> list[pathlib.Path]:
    leave_out_nothing = foreign_folders.Foreign(0)
    return [
        folder / name
        for folder, folders, files in foreign_folders.walk(root, leave_out_nothing)
        for name in (*folders, *files)
        if (folder / name).is_symlink()
    ]


def import_path(root: pathlib.Path, checkout: pathlib.Path) -> list[str]:
    """Return the folders of a revision that must hide an installation of the working tree."""
    tree, top = top_of(root), top_of(checkout)
    imported = [pathlib.Path(folder).absolute() for folder in sys.path if folder]
    own = [folder for folder in imported if folder.is_relative_to(root)]
    folders = (*own, root / "src", root, *imported, *local_projects())
    below = (folder.relative_to(tree) for folder in folders if folder.is_relative_to(tree))
    copies = (top / folder for folder in below if set(folder.parts).isdisjoint(DEPENDENCIES))
    return [*dict.fromkeys(str(copy) for copy in copies if copy.is_dir())]


@functools.cache
def local_projects() -> tuple[pathlib.Path, ...]:
    """Return the source folders of the packages that were installed from a local folder.

    Packages with compiled modules are left out, because their sources alone cannot be imported.
    """
    folders: list[pathlib.Path] = []
    for distribution in importlib.metadata.distributions():
        with contextlib.suppress(ValueError, LookupError, TypeError):
            origin = json.loads(distribution.read_text("direct_url.json") or "")
            if "dir_info" in origin and ".so," not in (distribution.read_text("RECORD") or ""):
                folder = pathlib.Path(urllib.parse.unquote(origin["url"].removeprefix("file://")))
                folders += [folder / "src", folder]
    return tuple(folders)
