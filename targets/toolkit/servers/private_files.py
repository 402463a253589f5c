"""Lets a server in the sandbox write logs and databases that it keeps in the project.

A Python server redirects its writes itself, through a module on its `PYTHONPATH`. Any other server
gets a mirror of the project as its working directory, if the sandbox has kept it from starting.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import shutil
import tempfile
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.support.data_files import MAX_COPIED_BYTES, is_log_or_database
from fuzzfarm.targets.support.removal import remove_tree

SITE_VARIABLE: Final = "FUZZ_SERVER_SITE"
"""The variable in which the sandbox names the folder with that module."""
MAX_ENTRIES: Final = 2000
"""The number of entries after which the folders of a mirror are links, too."""
_LINKED: Final = re.compile(r"\..*|node_modules|target|venv|__pycache__")


def are_needed() -> bool:
    """Return whether this process runs in a sandbox that protects the project."""
    return SITE_VARIABLE in os.environ


def variables(slot: int, others: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that give a Python server new copies, in addition to `others`."""
    folders = (os.environ[SITE_VARIABLE], others.get("PYTHONPATH"))
    return {
        "PYTHONPATH": os.pathsep.join(filter(None, folders)),
        "FUZZ_SERVER_COPIES": str(_emptied(f"copies-{slot:x}")),
    }


def changed_database(slot: int) -> pathlib.Path | None:
    """Return an SQLite database that a Python program has changed only in its private copy."""
    folder = pathlib.Path(tempfile.gettempdir(), f"copies-{slot:x}")
    for copy in filter(pathlib.Path.is_file, folder.rglob("*")):
        original, content = "/" / copy.relative_to(folder), copy.read_bytes()
        is_same = original.is_file() and original.read_bytes() == content
        if content.startswith(b"SQLite format 3") and not is_same:
            return original
    return None


def mirror(slot: int, project: str) -> str:
    """Return a new folder with copies of the project's logs and databases, and links otherwise."""
    root, entries, left_bytes = _emptied(f"project-{slot:x}"), 0, MAX_COPIED_BYTES
    folders = [pathlib.Path(project)]
    for folder in folders:
        (root / folder.relative_to(project)).mkdir()
        with contextlib.suppress(PermissionError):
            for path in folder.iterdir():
                entries += 1
                name = path.relative_to(project)
                is_plain = entries < MAX_ENTRIES and not path.is_symlink()
                is_data = path.is_file() and is_log_or_database(str(name))
                if is_plain and path.is_dir() and not _LINKED.fullmatch(path.name):
                    folders.append(path)
                elif is_data and (size_bytes := path.stat().st_size) <= left_bytes:
                    left_bytes -= size_bytes
                    shutil.copy(path, root / name)
                else:
                    (root / name).symlink_to(path)
    return str(root)


def _emptied(name: str) -> pathlib.Path:
    folder = pathlib.Path(tempfile.gettempdir(), name)
    remove_tree(folder)
    return folder
