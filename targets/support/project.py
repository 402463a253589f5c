"""The user's project: the folder whose `pyproject.toml` has settings for the farm."""

from __future__ import annotations

import functools
import pathlib
from typing import Any

from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.text_encoding import text_of

SETTINGS = (
    *("targets", "tests", "servers", "nightly", "release", "audit", "apps"),
    *("sandbox", "secrets"),
)
"""Keys of the table `[tool.fuzzfarm]`."""


def find_project(start: pathlib.Path) -> tuple[pathlib.Path, dict[str, Any]] | None:
    """The nearest `pyproject.toml` with a `[tool.fuzzfarm]` table at or above `start`, and that
    table; FarmError when a `pyproject.toml` on the way is no TOML."""
    start = start.resolve()
    for folder in (start, *start.parents):
        file = folder / "pyproject.toml"
        if not file.is_file():
            continue
        try:
            status = file.stat()
            tool = _tools_of(file, (status.st_ino, status.st_mtime_ns, status.st_size))
        except (ValueError, OSError) as error:
            raise FarmError(f"{file} cannot be read: {one_line(error)}: correct it") from error
        table = tool.get("fuzzfarm") if isinstance(tool, dict) else None
        if isinstance(table, dict):
            return file, table
        if table is not None:
            raise FarmError(f"{file}: tool.fuzzfarm must be a table: write [tool.fuzzfarm]")
    return None


@functools.lru_cache(maxsize=16)
def _tools_of(file: pathlib.Path, _state: tuple[int, ...]) -> Any:
    """The `[tool]` table of a TOML file in this state. Each command asks for it several times, and
    to parse a large one takes longer than all else that a short command does."""
    import tomllib

    return tomllib.loads(text_of(file.read_bytes())).get("tool", {})
