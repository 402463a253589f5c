"""A pytest plug-in that keeps old imports such as `targets.kinds` working in a project's tests.

pytest loads it wherever the farm is installed, so it acts only in projects that use the farm.
"""

from __future__ import annotations

import os
import pathlib
import sys
from typing import TYPE_CHECKING

from fuzzfarm.targets.support import bounded_files, old_names

if TYPE_CHECKING:
    import pytest

_ENTRY_POINT = "fuzzfarm"
"""The name under which pytest loads this plug-in automatically."""


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Enable the old import names in any project if the user loads this module with `-p`."""
    if pluginmanager.get_name(sys.modules[__name__]) != _ENTRY_POINT:
        pluginmanager.set_blocked(_ENTRY_POINT)  # pytest rejects a plug-in that has two names
        old_names.serve()


def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Enable the old import names if the tests belong to a project that uses the farm."""
    here = early_config.invocation_params.dir
    arguments = early_config.known_args_namespace.file_or_dir or ["."]
    starts = [early_config.rootpath, *(here / text.partition("::")[0] for text in arguments)]
    paths = [pathlib.Path(os.path.realpath(start)) for start in starts]
    folders = {folder for path in paths for folder in (path, *path.parents)}
    if any(_uses_farm(folder / "pyproject.toml") for folder in folders):
        old_names.serve()


def _uses_farm(file: pathlib.Path) -> bool:
    """Return whether a pyproject.toml has `[tool.fuzzfarm]` or offers targets by entry point."""
    try:
        text = bounded_files.text(file)
        settings = bounded_files.toml_data(text) if "fuzzfarm" in text else {}
        entry_points = settings.get("project", {}).get("entry-points", {})
        return "fuzzfarm" in settings.get("tool", {}) or "fuzzfarm.targets" in entry_points
    except (OSError, ValueError, AttributeError, TypeError):
        return False  # a missing or malformed file must not stop the user's tests
