"""Decides which code belongs to a project: its own distribution and its local dependencies."""

from __future__ import annotations

import contextlib
import functools
import importlib.metadata
import inspect
import json
import pathlib
import sys
import time
import urllib.parse
from typing import Final

from fuzzfarm.targets.support import bounded_files

TOOLS: Final = frozenset(("fuzzfarm", "atheris", "hypothesis", "pytest", "_pytest", "pluggy", "py"))
"""Packages that run the tests, and are not under test even if they are installed from a folder."""
_INSTALLED: Final = frozenset(("site-packages", "dist-packages", "__pypackages__", ".eggs"))
_NOT_SOURCES: Final = (pathlib.Path(contextlib.__file__).parent, pathlib.Path(sys.prefix, "bring"))
"""The standard library, and the packages that the farm brings into a pinned environment."""
_STARTED_S: Final = time.time()


@functools.cache
def own_modules(root: pathlib.Path) -> tuple[str, ...]:
    """Return the top-level modules of the project in `root`, or none if it is not installed.

    Only the project's own metadata is read. Reading that of all packages takes longer than running
    a small suite.
    """
    name = _name(root)
    if not name:
        return ()
    try:
        found = importlib.metadata.distribution(name)
    except importlib.metadata.PackageNotFoundError:
        return ()
    return _modules(found)


def local_modules() -> tuple[str, ...]:
    """Return the top-level modules that were installed as a copy of a folder on this machine.

    These are path dependencies and members of a workspace whose install is not editable.
    """
    modules: list[str] = []
    for entry in sys.path:
        for path in pathlib.Path(entry).glob("*.dist-info/direct_url.json"):
            with contextlib.suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
                origin = json.loads(path.read_bytes())
                folder = urllib.parse.unquote(urllib.parse.urlsplit(origin["url"]).path)
                # conda's packages name the folder in which they were built, on another machine.
                if not origin["dir_info"].get("editable") and pathlib.Path(folder).is_dir():
                    modules += _modules(importlib.metadata.Distribution.at(path.parent))
    return tuple(module for module in modules if module not in TOOLS)


def is_local_source(path: str) -> bool:
    """Return whether a module's file is in a source folder, as opposed to an installed package.

    Editable installs, PYTHONPATH and a conftest.py put such folders on the module search path.
    Files that the tests generate do not count, as there may be new ones for each test case.
    """
    file = pathlib.Path(path)
    if not _is_source_folder(file.parent):
        return False
    try:
        return file.stat().st_mtime <= _STARTED_S and not _is_installed(file)
    except OSError:  # it is in an archive
        return False


@functools.lru_cache(maxsize=4096)
def _is_source_folder(folder: pathlib.Path) -> bool:
    return _INSTALLED.isdisjoint(folder.parts) and not any(map(folder.is_relative_to, _NOT_SOURCES))


def _is_installed(file: pathlib.Path) -> bool:
    """Return whether a file belongs to a tool, or to a package of `pip install --target`."""
    for entry in map(pathlib.Path, sys.path):
        if file != entry and file.is_relative_to(entry):
            top = _module(file.relative_to(entry))
            if top in TOOLS or top in _installed_in(entry):
                return True
    return False


@functools.cache
def _installed_in(folder: pathlib.Path) -> frozenset[str]:
    found = map(importlib.metadata.Distribution.at, folder.glob("*.dist-info"))
    return frozenset(module for distribution in found for module in _modules(distribution))


def _modules(found: importlib.metadata.Distribution) -> tuple[str, ...]:
    listed = (found.read_text("top_level.txt") or "").split()
    return tuple(listed or dict.fromkeys(filter(None, map(_module, found.files or ()))))


def _module(file: pathlib.PurePath) -> str:
    """Return the top-level module that an installed file belongs to, or an empty string."""
    first = file.parts[0]
    name = first if len(file.parts) > 1 else inspect.getmodulename(first) or ""
    return name if name.isidentifier() else ""  # metadata and scripts are not modules


def _name(root: pathlib.Path) -> str:
    """Return the project name from `pyproject.toml`, or an empty string if there is none."""
    with contextlib.suppress(OSError, ValueError):
        settings = bounded_files.toml_file(root / "pyproject.toml")
        return str(settings.get("project", {}).get("name", ""))
    return ""
