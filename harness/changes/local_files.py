"""Finds the files that Git does not have, and without which a copy of a commit would not run."""

from __future__ import annotations

import itertools
import os
import pathlib
from collections.abc import Collection, Iterator
from typing import Final

from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.checkouts import DEPENDENCIES
from fuzzfarm.targets.support.foreign_folders import is_foreign
from fuzzfarm.targets.support.inventory.file_kinds import is_compiled
from fuzzfarm.targets.support.secrets.secret_detector import is_dotenv

MOST_FILES: Final = 100
"""The number of entries above which an ignored folder holds results, and no configuration."""
MOST_BYTES: Final = 64 << 20
_CONFIGURATION: Final = frozenset(
    (
        "", ".cfg", ".conf", ".crt", ".csv", ".db", ".env", ".ini", ".json", ".key", ".local",
        ".pem", ".properties", ".sqlite", ".sqlite3", ".toml", ".txt", ".xml", ".yaml", ".yml",
    )
)  # fmt: skip
"""The suffixes of files that hold no code. A build result would bring the change into the base."""


def configuration(root: pathlib.Path, changed: Collection[pathlib.Path]) -> Iterator[pathlib.Path]:
    """Yield the local settings, keys and databases of the working tree."""
    yield from (file for file in changed if is_dotenv(file.name))  # it may be merely untracked
    for path in _ignored(root):
        if not path.is_dir():
            if _is_configuration(path):
                yield path
        elif not _is_result(path):
            inside = [*itertools.islice(path.rglob("*"), MOST_FILES + 1)]
            if len(inside) <= MOST_FILES and not any(map(is_compiled, inside)):
                # Flask's folder `instance` has its settings in a Python file.
                yield from (
                    it for it in inside if _is_configuration(it) or it.match("instance/*.py")
                )


def _is_result(folder: pathlib.Path) -> bool:
    """Return whether a tool has made an ignored folder. Caches ignore their own content."""
    if not os.access(folder, os.X_OK) or folder.name in DEPENDENCIES:
        return True
    if folder.name.startswith("."):
        return (folder / ".gitignore").exists()
    return is_foreign(folder)


def _is_configuration(file: pathlib.Path) -> bool:
    if not file.is_file() or file.stat().st_size > MOST_BYTES:
        return False
    is_program = not file.suffix and os.access(file, os.X_OK)
    return is_dotenv(file.name) or (file.suffix.lower() in _CONFIGURATION and not is_program)


def _ignored(root: pathlib.Path) -> list[pathlib.Path]:
    """Return the ignored files and folders, without those inside the folders."""
    options = ("-z", "--others", "--ignored", "--exclude-standard", "--directory")
    names = git.output_or_empty(root, "ls-files", *options).split("\0")[:-1]
    paths = {root / name for name in names}
    return sorted(path for path in paths if paths.isdisjoint(path.parents))


def generated(root: pathlib.Path, changed: Collection[pathlib.Path]) -> list[pathlib.Path]:
    """Return the ignored files and folders that the project's Python code may need to import."""
    is_stale = any(map(is_compiled, changed))

    def is_needed(path: pathlib.Path) -> bool:
        if path.name.startswith(".") or path.name in ("__pycache__", *DEPENDENCIES):
            return False
        if path.suffix == ".so":  # it must not bring the code of the change into the base
            source = path.with_name(f"{path.name.partition('.')[0]}.py")
            return not is_stale and not source.exists() and any(path.parent.glob("*.py"))
        if path.parent == root or not (path.parent / "__init__.py").is_file():
            return path.suffix == ".py"
        if path.is_dir():
            return not any(it.suffix == ".so" and is_stale for it in path.rglob("*"))
        return path.suffix == ".py" or not (is_compiled(path) or os.access(path, os.X_OK))

    return [path for path in _ignored(root) if is_needed(path)]
