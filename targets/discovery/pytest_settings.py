"""Locates pytest's settings, and recognizes those that may change which tests it selects."""

from __future__ import annotations

import os
import pathlib
import re
from typing import Final

from fuzzfarm.targets.discovery.hypothesis_files import CONFTEST, content_of

_OWN_FILES: Final = ("pytest.toml", ".pytest.toml", "pytest.ini", ".pytest.ini")
FILES: Final = (*_OWN_FILES, "pyproject.toml", "tox.ini", "setup.cfg")
"""The files that may have pytest's settings, in the order in which pytest tries them."""
ROOT_FILES: Final = (*FILES, "setup.py")
"""The files from which pytest derives its root folder."""
_SECTION: Final = re.compile(rb"^\s*\[(?:tool[.:])?pytest\b", re.MULTILINE)
_SELECTS: Final = re.compile(rb"addopts|testpaths|norecursedirs|python_(?:files|classes|functions)")
_NEUTRAL_OPTIONS: Final = re.compile(r"-p ?no:\S+|--(?:color|tb)=\w+|(?<!\S)-(?:[qvx]+|r\w+)(?!\S)")
_HOOKS: Final = re.compile(rb"collect|skip|pytest_(?:plugins|configure|cmdline)|import \*")


def file_in(folder: pathlib.Path) -> pathlib.Path | None:
    """Return the file of a folder that has pytest's settings, if any."""
    for path in (folder / name for name in FILES):
        if path.is_file() and (path.name in _OWN_FILES or _SECTION.search(content_of(path))):
            return path
    return None


def start_of(folder: pathlib.Path, project: pathlib.Path) -> pathlib.Path:
    """Return the folder in which a developer starts pytest to run the tests of `folder`.

    The members of a workspace may each have their own settings.
    """
    around = [path for path in (folder, *folder.parents) if path.is_relative_to(project)]
    roots = (path for path in around if any((path / name).is_file() for name in ROOT_FILES))
    return next(filter(file_in, around), None) or next(roots, project)


def may_select(folder: pathlib.Path) -> bool:
    """Return whether settings or hooks may change the default selection of a folder's tests."""
    options = _NEUTRAL_OPTIONS.sub("", os.environ.get("PYTEST_ADDOPTS", ""))
    if options.strip() or os.environ.get("PYTEST_PLUGINS"):
        return True
    for above in (folder, *folder.parents):
        if _HOOKS.search(content_of(above / CONFTEST)):
            return True
        if file := file_in(above):
            return bool(_SELECTS.search(content_of(file)))
    return False
