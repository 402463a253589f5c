"""Finds what a project has to fuzz: its own targets and its Hypothesis tests."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.user_code import ROOT_MARKERS

MOST_BYTES: Final = 1 << 20
"""The size above which a file is assumed to hold data rather than tests."""


def own_targets(registry: Registry) -> tuple[str, ...]:
    """Return the names of the targets that are not built in."""
    return tuple(found.name for found in registry.found.values() if not found.built_in)


def own_tests(start: pathlib.Path | None = None) -> tuple[str, ...]:
    """Return the Hypothesis tests of the project around `start`, as pytest arguments.

    `start` defaults to the working directory, and paths are relative to it. The result is the
    project's `tests` setting, or else all test files that import Hypothesis. Raise FarmError if
    that setting is not a list of strings.
    """
    here = (start or pathlib.Path.cwd()).resolve()
    project = find_project(here)
    if project is None:
        is_one = any((here / name).exists() for name in ROOT_MARKERS)
        return tuple(sorted(_named(here, file) for file in _tests(here))) if is_one else ()
    file, table = project
    named = table.get("tests")
    if named is None:
        return tuple(sorted(_named(here, path) for path in _tests(file.parent)))
    if not isinstance(named, list) or not all(isinstance(text, str) and text for text in named):
        raise FarmError(
            f'{file}: tool.fuzzfarm.tests must be a list of test paths, such as ["tests/test_x.py"]'
        )
    return tuple(_named(here, file.parent / text) for text in named)


def _named(here: pathlib.Path, path: pathlib.Path) -> str:
    return os.path.relpath(path, here)


def _tests(project: pathlib.Path) -> Iterator[pathlib.Path]:
    for name, folders, files in os.walk(project):
        folder = pathlib.Path(name)
        # Virtual environments and hidden folders hold the tests of other projects.
        folders[:] = [one for one in folders if not (one[0] == "." or _is_foreign(folder / one))]
        yield from (folder / file for file in files if _is_test(folder / file))


def _is_test(path: pathlib.Path) -> bool:
    named = path.name.startswith("test_") or path.name.endswith("_test.py")
    if path.suffix != ".py" or not named or not path.is_file():
        return False
    if path.stat().st_size > MOST_BYTES:
        return False
    return any(
        b"hypothesis" in line and b"import" in line for line in path.read_bytes().split(b"\n")
    )


def _is_foreign(folder: pathlib.Path) -> bool:
    return folder.name in ("node_modules", "build", "dist") or (folder / "pyvenv.cfg").exists()
