"""Finds and reads the `.env` files from which the code under test may load its settings.

This does not use python-dotenv, because it also runs in workers, which have only the standard
library, and because the files may be written for a shell, Node or Docker instead.
"""

from __future__ import annotations

import collections
import contextlib
import itertools
import os
import pathlib
import re
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.foreign_folders import NO_CODE, Foreign, is_foreign
from fuzzfarm.targets.support.project_folders import ROOT_MARKERS, up_to_root
from fuzzfarm.targets.support.secrets.secret_detector import is_dotenv
from fuzzfarm.targets.support.text_encoding import text_of

MOST_BYTES: Final = 1 << 18
"""The number of characters that are used of one value."""
MOST_FILES: Final = 64
MOST_FOLDERS: Final = 100
"""The number of folders that are searched, because every command waits for the search."""
MOST_ENTRIES: Final = 500
"""The number of entries that are listed in one folder."""
_NOT_SEARCHED: Final = NO_CODE | Foreign.VENDORED | Foreign.SAMPLES
_USUAL: Final = (".env", ".env.local")
_ASSIGNMENT: Final = (
    r"""(?m)^[ \t]*(?:export[ \t]+)?['"]?([\w.-]+)['"]?[ \t]*(?:=|:[ \t])[ \t]*"""
    r"""(?:"((?:\\[\s\S]|[^"\\])*)"|'((?:\\'|[^'])*)'|`([^`]*)`|(.*))"""
)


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


def read(file: pathlib.Path) -> list[tuple[str, str]]:
    """Return the names and values in a file, or none if it is unreadable. Raise LimitError."""
    with contextlib.suppress(OSError):
        if file.is_file():  # password managers offer a named pipe, which would block
            return list(parse(text_of(bounded_files.content(file), "replace")))
    return []


def parse(text: str) -> Iterator[tuple[str, str]]:
    r"""Yield each name with its value. Where loaders disagree about a value, yield each reading.

    >>> list(parse('export A="x y" # note\nB=${A}z\n# C=1'))
    [('A', 'x y'), ('B', 'x yz')]
    """
    known: dict[str, str] = {}

    def expanded(found: re.Match[str]) -> str:
        return os.environ.get(found[1]) or known.get(found[1]) or found[2] or found[0]

    for name, double, single, backticks, bare in re.findall(_ASSIGNMENT, text):
        written = double or single or backticks or re.sub(r"(?:^|\s)#.*", "", bare).strip()
        value = re.sub(r"\$\{(\w+)(?::?-([^}]*))?\}", expanded, written)[:MOST_BYTES]
        known[name] = value if bare else re.sub(r"\\([nrt\\\"'$])", _unescaped, value)
        yield from ((name, reading) for reading in dict.fromkeys((known[name], value)))


def _unescaped(found: re.Match[str]) -> str:
    return {"n": "\n", "r": "\r", "t": "\t"}.get(found[1], found[1])


def _is_searched(folder: pathlib.Path) -> bool:
    # A build may copy a `.env` file to `build` or `dist`, but `target` is too large to search.
    return folder.name != "target" and not is_foreign(folder, _NOT_SEARCHED)
