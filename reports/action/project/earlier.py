"""Finds an environment that earlier steps of the job have prepared for the project."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import shutil
import subprocess
import sys
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Final

from packaging.utils import canonicalize_name

from fuzzfarm.harness.planning.project_python.interpreter import PROBE_LIMIT_S
from fuzzfarm.harness.support.python_layout import ProjectLayout
from fuzzfarm.reports.action.project import versions
from fuzzfarm.targets.support.processes import python_children

_SEEDS: Final = frozenset(("pip", "setuptools", "wheel"))
"""The packages of an environment into which nothing has been installed."""
_LIST: Final = """
import sys
sys.path[:] = filter(None, sys.path)
import importlib.metadata, json
found = [
    (one.metadata["Name"], one.version, json.loads(one.read_text("direct_url.json") or "{}"))
    for one in importlib.metadata.distributions()
]
print()
print(json.dumps([sys.executable, "%d.%d.%d" % sys.version_info[:3], sys.prefix, found]))
"""


@dataclasses.dataclass(frozen=True, slots=True)
class InstalledPackages:
    """An interpreter and the distributions that are installed for it."""

    python: str
    version: str
    prefix: str
    packages: Mapping[str, str]
    """The version of each distribution, by normalized name."""
    local: frozenset[str]
    """The distributions that were installed from a folder or a file in the checkout."""
    has_root: bool
    """Whether one of them is the project at the root of the checkout."""


def contents(python: str, layout: ProjectLayout) -> InstalledPackages | None:
    """Return what is installed for an interpreter, or None if it does not run."""
    try:
        python, version, prefix, found = json.loads(_output([python, "-E", "-c", _LIST], layout))
    except ValueError:
        return None
    packages = {str(canonicalize_name(name or "")): number for name, number, _ in found}
    paths = {
        str(canonicalize_name(name or "")): _path(origin["url"])
        for name, _, origin in found
        if origin.get("url", "").startswith("file:")
    }
    root = layout.root.resolve()
    local = frozenset(name for name, path in paths.items() if path.is_relative_to(root))
    # A wheel is the project if it has its name, or if the name is unknown and it was built here.
    is_built = any(paths[name].parent == root / "dist" for name in local)
    has_root = root in paths.values() or (layout.name in paths if layout.name else is_built)
    return InstalledPackages(python, version, prefix, packages, local, has_root)


def find(
    layout: ProjectLayout, request: str, environment: Mapping[str, str]
) -> InstalledPackages | None:
    """Return the first environment that is prepared for the project and has the wanted Python."""
    for python, is_dedicated in _candidates(layout, environment):
        found = contents(python, layout)
        if found is None or not _is_prepared(found, layout, is_dedicated):
            continue
        if versions.satisfies(found.version, request):
            return found
        sys.stderr.write(f"not using {found.prefix}: its Python {found.version} is not {request}\n")
    return None


def _candidates(
    layout: ProjectLayout, environment: Mapping[str, str]
) -> Iterator[tuple[str, bool]]:
    """Yield each interpreter to consider, and whether someone made it for this job's project."""
    is_conda = environment.get("CONDA_DEFAULT_ENV") not in (None, "base")
    names = ("VIRTUAL_ENV", *["CONDA_PREFIX"] * is_conda, "UV_PROJECT_ENVIRONMENT")
    for folder in (*filter(None, map(environment.get, names)), ".venv"):
        yield str(layout.root / folder / "bin" / "python"), True
    poetry = shutil.which("poetry", path=environment.get("PATH"))
    asks_poetry = layout.uses_poetry and poetry
    if asks_poetry and (folder := _output([str(poetry), "env", "info", "--path"], layout)):
        yield f"{folder}/bin/python", True
    if python := shutil.which("python3", path=environment.get("PATH")):
        yield python, False


def _is_prepared(found: InstalledPackages, layout: ProjectLayout, is_dedicated: bool) -> bool:
    """Return whether the project or all its dependencies were installed there.

    An environment may also be empty, or hold only tools such as Poetry and their dependencies.
    """
    if found.has_root or (found.local and not layout.name):
        return True
    wanted = {str(canonicalize_name(one.name)): one.specifier for one in layout.dependencies()}
    if found.packages.keys() <= _SEEDS or not wanted.keys() <= found.packages.keys():
        return False
    if is_dedicated:
        return True
    # The interpreter on PATH may have these packages by chance, which must not override a pin.
    if found.prefix == "/usr" or layout.is_locked:
        return False
    if not wanted:
        return not (layout.is_package or layout.pyproject.keys() - {"tool"} or layout.uses_poetry)
    return all(wanted[name].contains(found.packages[name], prereleases=True) for name in wanted)


def _path(url: str) -> pathlib.Path:
    return pathlib.Path(urllib.parse.unquote(urllib.parse.urlsplit(url).path)).resolve()


def _output(command: list[str], layout: ProjectLayout) -> str:
    """Return the last line that a command prints; an empty string if it fails."""
    try:
        done = python_children.run(command, PROBE_LIMIT_S, cwd=layout.root)
        done.check_returncode(command[0])
    except (OSError, subprocess.SubprocessError):
        return ""
    return done.stdout.strip().rpartition("\n")[2]
