"""Finds the entries of the settings that match nothing, where that need not be a mistake.

The code that reads any other setting rejects such an entry.
"""

from __future__ import annotations

import difflib
import glob
import os
import pathlib
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from fuzzfarm.targets.discovery import attached_servers, ignored
from fuzzfarm.targets.discovery.own_code import recognized, selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import Foreign, walk
from fuzzfarm.targets.support.project import find_project


def notices() -> list[str]:
    """Return one line for each such entry of the project around the working directory."""
    file, table = find_project(pathlib.Path.cwd()) or (pathlib.Path(), {})
    root, found = file.parent, []
    for entry in _strings(table.get("ignore")):
        if not _exists(root, entry) and not _is_name(entry, table):
            hint = _hint(root, entry, _names(table), "remove it once the gate's base lacks it too")
            found.append(f"{ignored.SETTING}: {entry!r} matches nothing: {hint}")
    for setting, entry in _paths(table):
        if not _exists(root, entry) and not (setting == "formats" and _is_in_folder(root, entry)):
            hint = _hint(root, entry, (), "correct the path, or remove it")
            found.append(f"`{setting}` in [tool.fuzzfarm]: {entry!r} matches nothing: {hint}")
    for entry in _strings(_table(table.get("distributed")).get("exclude")):
        path = entry.strip("!/")
        is_plain = glob.escape(path) == path  # a pattern such as *.log may be a precaution
        if is_plain and not (_exists(root, path) or _exists(root, f"*/{path}")):
            hint = _hint(root, path, (), "correct the path, or remove it")
            found.append(f"`distributed.exclude`: {entry!r} matches nothing: {hint}")
    return [*found, *_of_servers(table), *_of_secrets(table)]


def _paths(table: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each path that the settings expect to exist, with the name of its setting."""
    builds = _tables(table.get("builds"))
    binaries = [path for build in builds for path in _strings(build.get("binaries"))]
    for setting in ("arguments", "formats"):
        for path in _table(table.get(setting)):
            if not any(ignored.covers(path, it) for it in binaries):  # it is yet to be built
                yield setting, path
    for build in builds:
        yield from (("builds.sources", path) for path in _strings(build.get("sources")))
    for function in _tables(table.get("functions")):
        yield from (("functions.root", path) for path in _strings(function.get("root")))


def _of_servers(table: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line for each name in the `instrument` of a server that is no module here."""
    for name, entry in _table(table.get("servers")).items():
        if "command" not in _table(entry):  # the worker of an application reports them
            continue
        from fuzzfarm.targets.support.source import locating

        for module in _strings(entry.get("instrument")):
            if locating.find(module, locating.search_folders()) is None:
                yield (
                    f"`instrument` of server {name}: {module!r} matches no module in this "
                    "environment: correct it, unless the server has an environment of its own"
                )


def _of_secrets(table: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line for each likely misspelling of a variable.

    Any other entry may be set only in CI, or may be a secret itself, which must not be printed.
    """
    variables = {name.upper() for name in os.environ}
    for key in ("mask", "ignore"):
        entries = {name.upper() for name in _strings(_table(table.get("secrets")).get(key))}
        for entry in sorted(filter(str.isidentifier, entries - variables)):
            for near in difflib.get_close_matches(entry, variables - entries, 1, 0.85):
                yield f"`secrets.{key}`: {entry!r} matches no variable: did you mean {near}?"


def _exists(root: pathlib.Path, pattern: str) -> bool:
    if os.path.lexists(root / pattern):
        return True
    if glob.escape(pattern) == pattern:
        return False
    # `Path.glob` raises for some patterns that a user may write, such as absolute ones.
    if next(glob.iglob(pattern, root_dir=root, recursive=True), None):  # noqa: PTH207
        return True
    # In `ignore`, an asterisk also matches slashes.
    for folder, below, files in walk(root, Foreign.INSTALLED):
        if ".git" in below:
            below.remove(".git")
        here = folder.relative_to(root)
        if any(ignored.covers(pattern, str(here / name)) for name in files):
            return True
    return False


def _names(table: Mapping[str, Any]) -> list[str]:
    """Return the names of the targets, and of the servers, clusters and functions."""
    found = [*discover().found, *(f"cluster@{name}" for name in _table(table.get("clusters")))]
    found += [f"{entry.target}@{entry.name}" for entry in attached_servers.entries().values()]
    return found + [str(function.get("name")) for function in _tables(table.get("functions"))]


def _is_name(entry: str, table: Mapping[str, Any]) -> bool:
    if any(ignored.covers(entry, name) for name in _names(table)):
        return True
    name = entry.removesuffix(":*")
    if name.partition("::")[0].endswith(".py"):
        return pathlib.Path(name.partition("::")[0]).exists()
    try:
        return selections_of(name) != (name,)
    except FarmError:
        return False


def _is_in_folder(root: pathlib.Path, entry: str) -> bool:
    """Return whether `FOLDER:NAME` is a Go function or a cargo-fuzz target."""
    try:
        return ":" in entry and bool(recognized(f"{root}/{entry}"))
    except FarmError:
        return False


def _hint(root: pathlib.Path, entry: str, names: Collection[str], otherwise: str) -> str:
    beside = [os.path.relpath(path, root) for path in (root / entry).parent.glob("*")]
    near = difflib.get_close_matches(entry, [*beside, *names], 1, 0.75)
    return f"did you mean {near[0]}?" if near else otherwise


# The code that uses a setting reports a value of the wrong type.


def _table(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _tables(value: object) -> list[Mapping[str, Any]]:
    return [*map(_table, value)] if isinstance(value, list) else []


def _strings(value: object) -> list[str]:
    values = value if isinstance(value, list) else [value]
    return [text for text in values if isinstance(text, str)]
