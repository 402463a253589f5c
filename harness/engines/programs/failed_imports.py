"""Decides whether so much of a package fails to import that a run of it proves little."""

from __future__ import annotations

import collections
import os
import pathlib
import sys

from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls


def problems_of(calls: Calls) -> dict[str, str]:
    """Return the package with the cause and the fix, if most of its modules cannot be imported.

    Private modules count as well, so that a few optional integrations do not outweigh a library.
    """
    api = calls.api
    errors = {
        name: error
        for name, error in api.unimportable.items()
        if not calls.skipped.covers(f"{name}:*")
    }
    if not errors:
        return {}
    own = (module for name, module in [*sys.modules.items()] if api.is_own_module(name))
    files = filter(None, (getattr(module, "__file__", None) for module in own))
    loaded = set(filter(_has_code, map(pathlib.Path, files)))
    counts = collections.Counter[str]()
    for name, error in errors.items():
        counts[error] += len(_files_below(name) - loaded) or 1
    failed = counts.total()
    if failed <= len(loaded):
        return {}
    ((usual, _),) = counts.most_common(1)
    first = next(name for name in errors if errors[name] == usual)
    problem = (
        f"{failed:,} of its {failed + len(loaded):,} modules cannot be imported, such as {first} "
        f"({usual}): {_other_folder(calls.settings.module)}provide the packages and variables "
        "that they need, or add them to `skip`"
    )
    return {calls.settings.module: problem}


def _has_code(file: pathlib.Path) -> bool:
    return file.is_file() and file.stat().st_size > 1


def _folders(package: str) -> list[pathlib.Path]:
    return [*map(pathlib.Path, getattr(sys.modules.get(package), "__path__", ()))]


def _files_below(name: str) -> set[pathlib.Path]:
    """Return the modules that are lost with a subpackage; none for a plain module."""
    parent, _, last = name.rpartition(".")
    files = (file for folder in _folders(parent) for file in (folder / last).rglob("*.py"))
    return set(filter(_has_code, files))


def _other_folder(package: str) -> str:
    """Return the advice for a member of a workspace, which may read files by relative paths."""
    for folder in _folders(package)[:1]:
        roots = [path for path in folder.parents if os.path.lexists(path / "pyproject.toml")]
        if roots[1:] and os.path.lexists(member := roots[0].relative_to(roots[1])):
            return f"run the command in {member}/, "
    return ""
