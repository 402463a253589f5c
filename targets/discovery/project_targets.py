"""Finds what a project has to fuzz: its own targets and its Hypothesis tests."""

from __future__ import annotations

import difflib
import fnmatch
import os
import pathlib
from collections.abc import Sequence

from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.discovery.hypothesis_files import tests_in
from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.discovery.patterns import is_glob
from fuzzfarm.targets.discovery.registry import Broken, Registry
from fuzzfarm.targets.discovery.server_subjects import takes_servers
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_strings
from fuzzfarm.targets.support.user_code import ROOT_MARKERS


def own_targets(registry: Registry) -> tuple[str, ...]:
    """Return selections for the targets that are not built in."""
    own = [found for found in registry.found.values() if not found.built_in]
    # A target whose only subject is `server://NAME` runs through the project's entries.
    only_served = {
        it.name for it in own if takes_servers(it.target) and len(it.target.subjects) == 1
    }
    return tuple(it.name for it in own if it.name not in only_served)


def broken_targets(registry: Registry, selections: Sequence[str] = ()) -> list[Broken]:
    """Return the targets that cannot be loaded, and that these selections would silently lack.

    No selection stands for the whole project. A target that is named in full raises its error.
    """
    targets = (text.partition("@")[0].partition(":")[0] for text in selections or ("*",))
    globs = [*filter(is_glob, targets)]
    return [
        broken
        for broken in registry.broken
        if broken.is_target
        and any(fnmatch.fnmatchcase(broken.name, glob) for glob in globs)
        and not is_ignored(broken.name)
    ]


def targets_of_own_code(registry: Registry) -> tuple[str, ...]:
    """Return the built-in targets whose default subject is a function or class of the project.

    Raise FarmError if the settings name an unknown target.
    """
    entries = default_subjects.entries()
    known = {*registry.found, *(broken.name for broken in registry.broken)}
    for name in entries.keys() - known:
        near = difflib.get_close_matches(name.lower(), known, n=1)
        fix = f"write {near[0]}" if near else "`fuzz list` shows the targets"
        raise FarmError(f"[{default_subjects.TABLE}]: there is no target {name}: {fix}")
    return tuple(name for name in entries if any(entry.is_code for entry in entries[name]))


def own_tests(start: pathlib.Path | None = None) -> tuple[str, ...]:
    """Return the Hypothesis tests of the project around `start`, as pytest arguments.

    `start` defaults to the working directory, and paths are relative to it. The result is the
    project's `tests` setting, or else all test files that import Hypothesis. Raise FarmError if
    that setting is not a list of strings.
    """
    here = (start or pathlib.Path.cwd()).resolve()
    project = find_project(here)
    if project is None:
        is_one = any((here / name).exists() for name in ROOT_MARKERS)
        return tuple(sorted(_named(here, file) for file in tests_in(here))) if is_one else ()
    file, table = project
    named = table.get("tests")
    if named is None:
        found = (path for path in tests_in(file.parent) if not is_ignored(path))
        return tuple(sorted(_named(here, path) for path in found))
    mistake = 'tool.fuzzfarm.tests must be a list of test paths, such as ["tests/test_x.py"]'
    return tuple(_named(here, file.parent / it) for it in as_strings(named, f"{file}: {mistake}"))


def _named(here: pathlib.Path, path: pathlib.Path) -> str:
    return os.path.relpath(path, here)
