"""Makes the checkout of another revision use its own code and the working tree's packages."""

from __future__ import annotations

import os
import pathlib
import sys
from typing import Final

DEPENDENCIES: Final = (".venv", "venv", "node_modules", "vendor")
"""The folders of a project that hold its installed packages."""


def link_dependencies(root: pathlib.Path, checkout: pathlib.Path) -> None:
    """Give a revision the installed packages of the working tree, which Git does not have."""
    for name in DEPENDENCIES:
        if (root / name).is_dir() and not os.path.lexists(checkout / name):
            (checkout / name).symlink_to(root / name)


def import_path(root: pathlib.Path, checkout: pathlib.Path) -> str:
    """Return the folders of a revision that must hide an installation of the working tree."""
    imported = (pathlib.Path(it).absolute() for it in sys.path if it)
    own = (it.relative_to(root) for it in imported if it.is_relative_to(root))
    below = [*(str(it) for it in own if not set(it.parts) & set(DEPENDENCIES)), "src", ""]
    return os.pathsep.join(str(checkout / it) for it in below if (checkout / it).is_dir())
