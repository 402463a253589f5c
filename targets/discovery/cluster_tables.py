"""Finds the `[tool.fuzzfarm.clusters.NAME]` tables, whose names select the user's clusters."""

from __future__ import annotations

import pathlib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_table

NAME: Final = "cluster"
"""The name of the built-in target and of its subject."""


def tables() -> tuple[pathlib.Path, Mapping[str, Any]]:
    """Return the project's file and its clusters by name. Raise FarmError for a nameless one."""
    file, table = find_project(pathlib.Path.cwd()) or (pathlib.Path("pyproject.toml"), {})
    mistake = f"{file}: each cluster needs a name: write [tool.fuzzfarm.clusters.NAME]"
    clusters = as_table(table.get("clusters", {}), mistake)
    return file, {name: as_table(it, mistake) for name, it in clusters.items()}
