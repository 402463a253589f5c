"""Finds the test files that use Hypothesis, without importing them."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.inventory.roles import is_collected, is_foreign

MOST_BYTES: Final = 1 << 20
"""The size above which a file is assumed to hold data rather than tests."""


def tests_in(project: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the test files below a folder that import Hypothesis."""
    for name, folders, files in os.walk(project):
        folder = pathlib.Path(name)
        folders[:] = [one for one in folders if not is_foreign(folder / one)]
        yield from (folder / file for file in files if is_test(folder / file))


def has_tests(folder: pathlib.Path) -> bool:
    """Return whether any test file below a folder imports Hypothesis."""
    return next(tests_in(folder), None) is not None


def is_test(path: pathlib.Path) -> bool:
    """Return whether pytest collects a file by its name, and the file imports Hypothesis."""
    if not is_collected(path) or not path.is_file():
        return False
    if path.stat().st_size > MOST_BYTES:
        return False
    return any(
        b"hypothesis" in line and b"import" in line for line in path.read_bytes().split(b"\n")
    )
