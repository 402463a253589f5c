"""The entries of the setting `write`: which ones name files, and which one to advise."""

from __future__ import annotations

import json
import os
import pathlib
import posix  # the functions of `os` also show private copies
import re
import sys
import traceback
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.harness.sandbox.policy import is_within

WRITE: Final = "write = "
FILE: Final = "file:"
"""The prefix of an entry that names a file although its name has no extension."""
_GENERATED: Final = re.compile(r"\d.*\d.*\d")
"""A name with a time, a process ID or a random number."""
_EXTENSION: Final = re.compile(r"[^/]\.(?!(d|dir|git|cache)$)[A-Za-z]\w*(\.\d+)?$")


def names_file(entry: str) -> bool:
    """Return whether an entry stands for a file if its path does not exist.

    >>> [names_file(it) for it in ("app.log", "file:notes", "out", ".cache", "v1.2", "a.b/")]
    [True, True, False, False, False, False]
    """
    return entry.startswith(FILE) or _EXTENSION.search(entry) is not None


def is_in_calling_code(name: str) -> bool:
    """Return whether a running function or its module has a constant with this file name."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        for value in (*frame.f_code.co_consts, *frame.f_globals.values()):
            # `isinstance` would evaluate a lazy object, such as Django's settings.
            if issubclass(type(value), str | pathlib.PurePath) and name in str(value).split("/"):
                return True
    return False


def _looks_fixed(name: str) -> bool:
    return _GENERATED.search(name) is None


def _holds_only_data(folder: str, project: str) -> bool:
    """Return whether allowing a whole folder would expose neither code nor the home directory."""
    if is_within(project, folder) or is_within(os.path.expanduser("~"), folder):
        return False
    try:
        return not any(name.endswith(".py") for name in posix.listdir(folder))
    except OSError:
        return False


def merged(settings: Iterable[str], entries: Iterable[str], key: str = WRITE) -> str:
    """Return one line with existing entries and those of several lines of advice.

    >>> merged(['write = ["b"]', 'write = ["c"]', 'write = ["b"]'], ["a"])
    'write = ["a", "b", "c"]'
    """
    advised = [entry for line in settings for entry in json.loads(line.removeprefix(key))]
    return key + json.dumps([*dict.fromkeys([*entries, *advised])], ensure_ascii=False)


def setting_for(
    path: str,
    project: str,
    *,
    is_folder: bool = False,
    is_fixed: Callable[[str], bool] = _looks_fixed,
) -> str:
    """Return the narrowest setting that allows this write in the next run too, or "".

    A path in a folder that does not exist yet is allowed by that folder, which holds nothing else.
    So is a new name that may vary, like that of an upload.
    """
    while not posix.access(os.path.dirname(path), os.F_OK):
        path, is_folder = os.path.dirname(path), True
    folder, name = os.path.split(path)
    if not posix.access(path, os.F_OK) and not is_fixed(name):
        # A plain name outside the project or in `.git` is more likely a traversal than an upload.
        is_inside = is_within(folder, project) and "/." not in folder.removeprefix(project)
        if (is_inside or not _looks_fixed(name)) and _holds_only_data(folder, project):
            path, is_folder = folder, True
        elif not _looks_fixed(name):
            return ""
    entry = os.path.relpath(path, project) if is_within(path, project) else path
    if is_folder and names_file(entry):
        entry = f"./{entry}/" if entry.startswith(FILE) else f"{entry}/"
    elif not is_folder and (entry.startswith(FILE) or not names_file(entry)):
        entry = FILE + entry
    return merged((), [entry])
