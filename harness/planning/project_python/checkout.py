"""Keeps the checkout as it was. The gate and later steps would take new files as changes."""

from __future__ import annotations

import contextlib
import pathlib
import shutil
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.support.python_layout import LOCK_FILES
from fuzzfarm.targets.support.foreign_folders import NO_CODE, walk

INSTALLATION: Final = (*LOCK_FILES, ".eggs", ".pdm-python", "*.egg-info", "__pycache__")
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
    for folder, _, _ in walk(root, NO_CODE) if patterns else ():
        # The walk does not list the foreign folders themselves, which may have such a name.
        yield from (path for path in folder.iterdir() if any(map(path.match, patterns)))
