"""Keeps the checkout as it was. The gate and later steps would take new files as changes."""

from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
from collections.abc import Iterator, Sequence
from typing import Final

LOCK_FILES: Final = ("uv.lock", "poetry.lock")
INSTALLATION: Final = (*LOCK_FILES, ".eggs", "*.egg-info", "__pycache__")
"""The names of the files and folders that installers leave in a project."""
CACHES: Final = ("__pycache__", ".hypothesis", ".pytest_cache")
"""The names of the folders that imports and tests leave in a project."""


@contextlib.contextmanager
def removing_new(root: pathlib.Path, patterns: Sequence[str]) -> Iterator[None]:
    """Remove the files and folders with such names that appear while the block runs."""
    before = set(_matches(root, patterns))
    try:
        yield
    finally:
        for path in set(_matches(root, patterns)) - before:
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path, ignore_errors=True)
            else:
                path.unlink(missing_ok=True)


def _matches(root: pathlib.Path, patterns: Sequence[str]) -> Iterator[pathlib.Path]:
    """Yield the files and folders with such names, outside hidden folders and environments."""
    for name, folders, files in os.walk(root) if patterns else ():
        paths = [pathlib.Path(name, one) for one in (*folders, *files)]
        yield from (path for path in paths if any(map(path.match, patterns)))
        is_foreign = "pyvenv.cfg" in files or name.endswith("/node_modules")
        folders[:] = [one for one in folders if not (is_foreign or one.startswith("."))]
