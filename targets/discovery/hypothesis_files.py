"""Finds the test files that use Hypothesis, without importing them."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterator
from typing import Final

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
    named = path.name.startswith("test_") or path.name.endswith("_test.py")
    if path.suffix != ".py" or not named or not path.is_file():
        return False
    if path.stat().st_size > MOST_BYTES:
        return False
    return any(
        b"hypothesis" in line and b"import" in line for line in path.read_bytes().split(b"\n")
    )


def is_foreign(folder: pathlib.Path) -> bool:
    """Return whether a folder is hidden, or holds build results or the code of other projects."""
    names = ("node_modules", "site-packages", "build", "dist", "__pycache__")
    mark = "CACHEDIR.TAG" if folder.name == "target" else "pyvenv.cfg"  # cargo writes the former
    # ClusterFuzzLite keeps harnesses in `.clusterfuzzlite`, and some projects in `.oss-fuzz`.
    has_harnesses = "fuzz" in folder.name and folder.name not in (".fuzz", ".fuzzfarm")
    is_hidden = folder.name[0] == "." and not (has_harnesses and not (folder / "runs").is_dir())
    return is_hidden or folder.name in names or (folder / mark).exists()
