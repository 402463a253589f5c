"""Prepares every start of pytest on a project's tests, whatever the farm does with them."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.support import bounded_files, farm_packages, hypothesis_setup, stale_bytecode
from fuzzfarm.targets.support.libraries import pytest_internals

_PLUGIN: Final = "schemathesis"
"""The plugin of the extra `api`. It patches Hypothesis so that reports show no values."""
_DECLARATIONS: Final = (
    "pyproject.toml",
    "setup.cfg",
    "setup.py",
    "tox.ini",
    "Pipfile",
    "*requirements*.txt",
    "requirements/*.txt",
)


def prepare(arguments: Sequence[str], plugins: Sequence[object]) -> tuple[list[str], list[object]]:
    """Prepare this process, and return the complete arguments and plugins for `pytest.main`."""
    import pytest

    class Preparation:
        # pytest has installed its import hook by now, and has imported no conftest.py yet.
        @pytest.hookimpl(tryfirst=True)
        def pytest_load_initial_conftests(self) -> None:
            hypothesis_setup.share_unicode_tables()

        # Hypothesis's plugin gathers constants in the same hook.
        @pytest.hookimpl(tryfirst=True)
        def pytest_collection_modifyitems(self) -> None:
            hypothesis_setup.pass_over_own_modules()

    pytest_internals.reject_cached_bytecode(stale_bytecode.is_stale)
    hypothesis_setup.pass_over_own_modules()
    return [*unwanted_plugins(), *arguments], [Preparation(), *plugins]


def unwanted_plugins() -> tuple[str, ...]:
    """Return the pytest options that turn `_PLUGIN` off, unless the project asks for it."""
    if farm_packages.folders():  # the project has its own environment, without the farm's plugins
        return ()
    start = pathlib.Path.cwd()
    for folder in (start, *start.parents):
        files = [file for pattern in _DECLARATIONS for file in folder.glob(pattern)]
        for file in files:
            with contextlib.suppress(OSError, ValueError):
                if _PLUGIN.encode() in bounded_files.content(file).lower():
                    return ()
        if files:
            break
    return ("-p", f"no:{_PLUGIN}")
