"""Finds the `[tool.fuzzfarm.clusters.NAME]` tables, whose names select the user's clusters."""

from __future__ import annotations

import pathlib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project

NAME: Final = "cluster"
"""The name of the built-in target and of its subject."""


def tables() -> tuple[pathlib.Path, Mapping[str, Any]]:
    """Return the project's file and its clusters by name. Raise FarmError for a nameless one."""
    file, table = find_project(pathlib.Path.cwd()) or (pathlib.Path("pyproject.toml"), {})
    clusters = table.get("clusters", {})
    if not isinstance(clusters, Mapping) or not all(type(it) is dict for it in clusters.values()):
        raise FarmError(f"{file}: each cluster needs a name: write [tool.fuzzfarm.clusters.NAME]")
    return file, clusters
