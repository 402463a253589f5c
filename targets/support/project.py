"""Finds the user's project: the folder whose `pyproject.toml` has settings for the farm."""

from __future__ import annotations

import functools
import os
import pathlib
from typing import Any

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.project_folders import MIRROR

SETTINGS = (
    "targets", "tests", "servers", "nightly", "release", "audit", "apps",
    "sandbox", "secrets", "functions", "harnesses", "builds", "clusters", "distributed",
    "package", "subjects",
    "arguments", "formats", "seeds", "ignore",
)  # fmt: skip
"""The valid keys of the `[tool.fuzzfarm]` table."""


def find_project(start: pathlib.Path) -> tuple[pathlib.Path, dict[str, Any]] | None:
    """Return the nearest `pyproject.toml` with a `[tool.fuzzfarm]` table, and that table.

    The search goes upwards from `start`. Return None if there is no such file. Raise FarmError if a
    `pyproject.toml` on the way is not valid TOML.
    """
    start = start.resolve()
    for folder in (start, *start.parents):
        if str(folder) == os.environ.get(MIRROR):  # the folders above it are the node's own
            break
        file = folder / "pyproject.toml"
        if not file.is_file():
            continue
        tool = content_of(file).get("tool")
        table = tool.get("fuzzfarm") if isinstance(tool, dict) else None
        if isinstance(table, dict):
            return file, table
        if table is not None:
            raise FarmError(f"{file}: tool.fuzzfarm must be a table: write [tool.fuzzfarm]")
    return None


def content_of(file: pathlib.Path) -> dict[str, Any]:
    """Return the data of a TOML file, which must not be changed. Raise FarmError if invalid."""
    try:
        status = file.stat()
        return _parsed(file, (status.st_ino, status.st_mtime_ns, status.st_size))
    except (ValueError, OSError) as error:
        raise FarmError(f"{file} cannot be read: {one_line(error)}: fix the file") from error


@functools.lru_cache(maxsize=16)
def _parsed(file: pathlib.Path, _state: tuple[int, ...]) -> dict[str, Any]:
    """Return the data of a TOML file. `_state` invalidates the cache on a change.

    Each command needs the data several times, and parsing a large file takes longer than the rest
    of a short command.
    """
    return bounded_files.toml_file(file)
