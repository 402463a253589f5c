"""The further folders of seeds in `[tool.fuzzfarm.seeds]`."""

from __future__ import annotations

import os
import pathlib

from fuzzfarm.targets.discovery.ignored import covers
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_strings, as_table
from fuzzfarm.targets.support.user_code import split_options
from fuzzfarm.targets.toolkit.harvest.folders import TABLE
from fuzzfarm.targets.toolkit.kinds import spelled


def folders_of(selected: Selected) -> tuple[pathlib.Path, ...]:
    """Return the absolute folders for a selection. Raise FarmError if the setting is malformed."""
    file, settings = find_project(pathlib.Path.cwd()) or (pathlib.Path(), {})
    if "seeds" not in settings:
        return ()
    mistake = f'{file}: {TABLE} must list folders: write "fuzz/fuzz_parse.py" = ["tests/data"]'
    table = settings["seeds"]
    table = as_table({"*": table} if isinstance(table, list) else table, mistake)
    target, name = selected.found.name, name_of(selected)
    names = [name, f"{target}:{selected.check_name}", f"{target}@{name}"]
    if (described := selected.subject.described) and described.source:
        names.append(os.path.relpath(described.source, file.parent))
    found = []
    for key, value in table.items():
        folders = as_strings([value] if isinstance(value, str) else value, mistake)
        if "\0" in "".join(folders):
            raise FarmError(mistake)
        # An entry for everything is not meant for the references of the built-in targets.
        if selected.is_users if key in ("*", ".") else any(covers(key, it) for it in names):
            found += [pathlib.Path(os.path.normpath(file.parent / it)) for it in folders]
    return tuple(dict.fromkeys(found))


def require_folders(selected: Selected) -> None:
    """Raise FarmError if a folder for the selection does not exist."""
    for folder in folders_of(selected):
        if not folder.is_dir():
            raise FarmError(
                f"{os.path.relpath(folder)} in [{TABLE}] is not a folder: create it, or correct "
                "the setting"
            )


def name_of(selected: Selected) -> str:
    """Return the key that stands for a selection's harness, function or target."""
    is_named = selected.is_users and selected.subject.described is not None
    return code_name(selected) if is_named else selected.found.name


def code_name(selected: Selected) -> str:
    """Return the name of a described subject, without its options."""
    name, options = split_options(spelled(selected.subject_name).argument)
    return ":".join((name, *options.get("bin", ()), *options.get("func", ())))
