"""The distribution that a project is itself, where it is installed."""

from __future__ import annotations

import contextlib
import functools
import importlib.metadata
import inspect
import pathlib
import tomllib

from fuzzfarm.targets.saved import text_of


@functools.cache
def own_modules(root: pathlib.Path) -> tuple[str, ...]:
    """Names of the top-level modules that the project in this folder has installed; () for none.

    Only its own metadata are read: those of all packages take longer than a small suite.
    """
    name = _name(root)
    if not name:
        return ()
    try:
        found = importlib.metadata.distribution(name)
    except importlib.metadata.PackageNotFoundError:
        return ()
    told = (found.read_text("top_level.txt") or "").split()
    return tuple(told or dict.fromkeys(filter(None, map(_module, found.files or ()))))


def _module(file: pathlib.PurePath) -> str:
    """Name of the top-level module that an installed file belongs to; empty: none."""
    first = file.parts[0]
    name = first if len(file.parts) > 1 else inspect.getmodulename(first) or ""
    return name if name.isidentifier() else ""  # beside modules there are metadata, and programs


def _name(root: pathlib.Path) -> str:
    """The name in `pyproject.toml`; empty when there is none."""
    with contextlib.suppress(OSError, ValueError):
        text = text_of((root / "pyproject.toml").read_bytes())
        return str(tomllib.loads(text).get("project", {}).get("name", ""))
    return ""
