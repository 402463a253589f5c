"""Keeps a pytest plugin that came with one of the farm's extras out of a project's tests."""

from __future__ import annotations

import contextlib
import pathlib
from typing import Final

from fuzzfarm.targets.support import farm_packages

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


def unwanted() -> tuple[str, ...]:
    """Return the pytest options that turn the plugin off, unless the project asks for it."""
    if farm_packages.folders():  # the project has its own environment, without the farm's plugins
        return ()
    start = pathlib.Path.cwd()
    for folder in (start, *start.parents):
        files = [file for pattern in _DECLARATIONS for file in folder.glob(pattern)]
        for file in files:
            with contextlib.suppress(OSError):
                if _PLUGIN.encode() in file.read_bytes().lower():
                    return ()
        if files:
            break
    return ("-p", f"no:{_PLUGIN}")
