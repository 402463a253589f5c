"""Finds and reads the `.env` files from which the code under test may load its settings."""

from __future__ import annotations

import collections
import contextlib
import io
import itertools
import os
import pathlib
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.foreign_folders import NO_CODE, Foreign, is_foreign
from fuzzfarm.targets.support.project_folders import ROOT_MARKERS, up_to_root
from fuzzfarm.targets.support.secrets.secret_detector import is_dotenv
from fuzzfarm.targets.support.text_encoding import any_text

MOST_BYTES: Final = 1 << 18
"""The number of characters that are used of one value."""
MOST_PARTS: Final = 64
"""The number of references and of texts between them that are expanded in one value."""
MOST_FILES: Final = 64
MOST_FOLDERS: Final = 100
"""The number of folders that are searched, because every command waits for the search."""
MOST_ENTRIES: Final = 500
"""The number of entries that are listed in one folder."""
_NOT_SEARCHED: Final = NO_CODE | Foreign.VENDORED | Foreign.SAMPLES
_USUAL: Final = (".env", ".env.local")


class Survey(NamedTuple):
    """The result of searching a project."""

    files: list[pathlib.Path]
    """The `.env` files, nearest first."""
    names: set[str]
    """The names of the folders and Python modules, which appear in any stack trace."""


def survey(start: pathlib.Path) -> Survey:
    """Search a folder, its parents in the project, and the project's upper folders."""
    upwards = up_to_root(str(start))
    # Outside a project, the folders below may be those of a whole home directory.
    is_project = any(os.path.lexists(f"{upwards[-1]}/{name}") for name in ROOT_MARKERS)
    found = Survey(in_folders(upwards), set())
    waiting, seen = collections.deque(upwards), set(upwards)
    while waiting:
        for entry in _entries(waiting.popleft()):
            name = entry.name
            if entry.is_dir(follow_symlinks=False):
                found.names.add(name)
                has_room = is_project and len(seen) < MOST_FOLDERS
                if has_room and entry.path not in seen and _is_searched(pathlib.Path(entry.path)):
                    seen.add(entry.path)
                    waiting.append(entry.path)
            elif name.endswith(".py"):
                found.names.add(name[:-3])
            elif "env" in name and is_dotenv(name):
                found.files.append(pathlib.Path(entry.path))
    return found._replace(files=list(dict.fromkeys(found.files))[:MOST_FILES])


def in_folders(folders: Iterable[str]) -> list[pathlib.Path]:
    """Return the `.env` files that are directly in the folders."""
    paths = (
        pathlib.Path(folder, name)
        for folder in folders
        # A very large folder is listed only in part.
        for name in sorted({*_USUAL, *(it.name for it in _entries(folder) if "env" in it.name)})
        if is_dotenv(name)
    )
    return list(filter(os.path.isfile, paths))


def _entries(folder: str) -> list[os.DirEntry[str]]:
    with contextlib.suppress(OSError, ValueError), os.scandir(folder) as entries:
        return sorted(itertools.islice(entries, MOST_ENTRIES), key=lambda entry: entry.name)
    return []


def read(file: pathlib.Path, *, is_command: bool) -> list[tuple[str, str]]:
    """Return the names and values in a file, or none if it is unreadable. Raise LimitError.

    Only a command imports python-dotenv. Next to the code under test it may be missing, be the
    subject, or satisfy an optional import, so a worker reads the file like any other local one.
    """
    try:
        if not file.is_file():  # password managers offer a named pipe, which would block
            return []
        text = any_text(bounded_files.content(file))
    except OSError:
        return []
    if is_command:
        return list(_variables(text))
    return list(_in_any_format(text))


def _variables(text: str) -> Iterator[tuple[str, str]]:
    """Yield each assignment, as it is written and with `${NAME}` expanded.

    `dotenv_values` would drop overridden values, log warnings, and expand without a limit.
    """
    from dotenv.parser import parse_stream
    from dotenv.variables import parse_variables

    known: dict[str, str] = {}
    for name, value, original, has_error in parse_stream(io.StringIO(text)):
        if has_error:  # the line may be written for a shell, Node or Docker
            yield from _in_any_format(original.string)
        elif name and value:
            scope = collections.ChainMap(os.environ, known)
            parts = (atom.resolve(scope) for atom in parse_variables(value))
            known[name] = "".join(itertools.islice(parts, MOST_PARTS))[:MOST_BYTES]
            yield name, known[name]
            yield name, value[:MOST_BYTES]


def _in_any_format(text: str) -> Iterator[tuple[str, str]]:
    from fuzzfarm.targets.support.secrets import file_values

    return ((it.name, it.text) for it in file_values.of("", text.encode()) if it.name)


def _is_searched(folder: pathlib.Path) -> bool:
    # A build may copy a `.env` file to `build` or `dist`, but `target` is too large to search.
    return folder.name != "target" and not is_foreign(folder, _NOT_SEARCHED)
