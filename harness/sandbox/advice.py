"""The entries of the setting `write`: which ones name files, and which one to advise."""

from __future__ import annotations

import json
import os
import posix  # the functions of `os` also show private copies
import re
from typing import Final

from fuzzfarm.harness.sandbox.policy import is_within

FILE: Final = "file:"
"""The prefix of an entry that names a file although its name has no extension."""
_EXTENSION: Final = re.compile(r"[^/]\.(?!(d|dir|git|cache)$)[A-Za-z]\w*(\.\d+)?$")


def names_file(entry: str) -> bool:
    """Return whether an entry stands for a file if its path does not exist.

    >>> [names_file(it) for it in ("app.log", "file:notes", "out", ".cache", "v1.2", "a.b/")]
    [True, True, False, False, False, False]
    """
    return entry.startswith(FILE) or _EXTENSION.search(entry) is not None


def setting_for(path: str, project: str, *, is_folder: bool = False) -> str:
    """Return the narrowest setting that allows a file to be written, or a folder to be created.

    A file in a folder that does not exist yet is allowed by that folder, which holds nothing else.
    """
    if not posix.access(os.path.dirname(path), os.F_OK):
        path, is_folder = os.path.dirname(path), True
    entry = os.path.relpath(path, project) if is_within(path, project) else path
    if is_folder and names_file(entry):
        entry = f"./{entry}/" if entry.startswith(FILE) else f"{entry}/"
    elif not is_folder and (entry.startswith(FILE) or not names_file(entry)):
        entry = FILE + entry
    return f"write = [{json.dumps(entry, ensure_ascii=False)}]"
