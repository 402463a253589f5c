"""Reads the setting `ignore`, which names what the project leaves out on purpose."""

from __future__ import annotations

import fnmatch
import os
import pathlib

from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_strings

SETTING = "`ignore` in [tool.fuzzfarm]"


def is_ignored(name: str | pathlib.Path) -> bool:
    """Return whether the setting covers a path, or a name such as `lib:parse` or `wire@mine`.

    Raise FarmError if the setting is not a list of strings.
    """
    file, table = find_project(pathlib.Path.cwd()) or (pathlib.Path(), {})
    patterns = as_strings(
        table.get("ignore", []),
        f'{file}: tool.fuzzfarm.ignore must be a list of paths and names, such as ["vendor"]',
    )
    if isinstance(name, pathlib.Path) and patterns:
        name = os.path.relpath(name.parent.resolve() / name.name, file.parent)
    return any(covers(pattern, str(name)) for pattern in patterns)


def covers(pattern: str, name: str) -> bool:
    """Return whether one entry covers a name, or a path that is relative to the settings."""
    start = pattern.removeprefix("./").rstrip("/")
    return any(fnmatch.fnmatchcase(name.removeprefix("./"), start + end) for end in ("", "[/:]*"))
