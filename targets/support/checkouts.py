"""Makes the checkout of another revision use its own code and the working tree's packages."""

from __future__ import annotations

import os
import pathlib
import shutil
import sys
import tempfile
from typing import Final

from fuzzfarm.targets.support import foreign_folders

DEPENDENCIES: Final = (".venv", "venv", "node_modules", "vendor")
"""The folders of a project that hold its installed packages."""


def link_dependencies(root: pathlib.Path, checkout: pathlib.Path) -> None:
    """Give a revision the installed packages of the working tree, which Git does not have."""
    for name in DEPENDENCIES:
        if (root / name).is_dir() and not os.path.lexists(checkout / name):
            (checkout / name).symlink_to(root / name)


def copy_dependencies(checkout: pathlib.Path) -> None:
    """Replace the links of `link_dependencies` with copies, which a build is free to change."""
    for link in (checkout / name for name in DEPENDENCIES):
        if link.is_symlink() and link.is_dir() and link.readlink().is_absolute():
            # A copy that was cut short must not pass for a whole one.
            with tempfile.TemporaryDirectory(dir=checkout) as folder:
                copy = shutil.copytree(link, pathlib.Path(folder, link.name), symlinks=True)
                _redirect_links(copy, link.readlink(), checkout)
                link.unlink()
                copy.rename(link)


def _redirect_links(copy: pathlib.Path, original: pathlib.Path, checkout: pathlib.Path) -> None:
    """Make the links in a copy lead into the checkout wherever they led into the project."""
    root = original.parent
    real = original.resolve()
    leave_out_nothing = foreign_folders.Foreign(0)
    for folder, folders, files in foreign_folders.walk(copy, leave_out_nothing):
        for link in (folder / name for name in (*folders, *files)):
            if not link.is_symlink():
                continue
            target = pathlib.Path(
                os.path.normpath(real / link.parent.relative_to(copy) / link.readlink())
            )
            if target.is_relative_to(real):
                target = checkout / original.name / target.relative_to(real)
            elif target.is_relative_to(root):
                target = checkout / target.relative_to(root)
            link.unlink()
            link.symlink_to(target)


def import_path(root: pathlib.Path, checkout: pathlib.Path) -> str:
    """Return the folders of a revision that must hide an installation of the working tree."""
    imported = (pathlib.Path(it).absolute() for it in sys.path if it)
    own = (it.relative_to(root) for it in imported if it.is_relative_to(root))
    below = [*(str(it) for it in own if not set(it.parts) & set(DEPENDENCIES)), "src", ""]
    return os.pathsep.join(str(checkout / it) for it in below if (checkout / it).is_dir())
