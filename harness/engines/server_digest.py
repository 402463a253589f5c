"""Hashes the code of a server or a program that the farm starts, so that a rebuild is new code."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import hashlib
import itertools
import json
import os
import pathlib
import re
import shutil
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.engines.source_digest import DIGITS, package_data
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.foreign_folders import NO_CODE, walk
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled

MOST_FILES: Final = 5000
"""The number of a project's source files that are hashed."""
_SOURCES: Final = (".py", ".rs", ".go", ".js", ".mjs", ".ts", ".rb", ".php", ".lua", ".java", ".ex")
_OF_PROGRAMS: Final = (*_SOURCES, ".c", ".h", ".cc", ".cpp", ".hpp", ".cjs", "package-lock.json")
_ELF, _SCRIPT = b"\x7fELF", b"#!"
_WORD: Final = re.compile(r"[\w./+-]+")


@functools.cache
def digest(entry: ServerSettings, without: tuple[pathlib.Path, ...] = ()) -> str:
    """Return a digest of a server's settings, its program and the files that its command names.

    If the command runs no binary of the project, as with `python -m` or `cargo run`, the project's
    sources and the data of its Python packages count as well. `without` has the real paths of
    sources to leave out.
    """
    project = pathlib.Path(entry.project)
    files = _named_files(entry, project)
    if not any(_is_built(file, project) for file in files):
        more = (
            *itertools.islice(_sources(project), MOST_FILES),
            *package_data(project)[:MOST_FILES],
        )
        files += (file for file in more if not without or file.resolve() not in without)
    settings = json.dumps([entry.command, entry.files, entry.environment], default=str)
    return of_contents(" ".join((settings, *entry.setup)), files)


@functools.cache
def program_digest(program: ProgramSettings) -> str:
    """Return a digest of a program that has been built, and of the project's sources.

    The sources always count, because a fix may lie in a shared library or in a script.
    """
    return of_contents(json.dumps([program.command, program.build]), program_files(program))


def program_files(program: ProgramSettings) -> list[pathlib.Path]:
    """Return the files that a program's command names, and the project's sources."""
    project = pathlib.Path(program.project)
    files = _named_files(ServerSettings(program.name, command=program.command), project)
    files += itertools.islice(_sources(project, _OF_PROGRAMS), MOST_FILES)
    return files


def of_contents(settings: str, files: Iterable[pathlib.Path]) -> str:
    """Return a digest of a text and of the contents of the readable files."""
    whole = hashlib.sha256(settings.encode())
    for file in dict.fromkeys(files):
        with contextlib.suppress(OSError), file.open("rb") as content:
            whole.update(hashlib.file_digest(content, "sha256").digest())
    return whole.hexdigest()[:DIGITS]


def cluster_digest(entry: ClusterSettings, without: tuple[pathlib.Path, ...] = ()) -> str:
    """Return a digest of a cluster's settings and of the programs that its nodes run."""
    # The project's path differs between checkouts of the same code.
    settings = {"settings": dataclasses.asdict(dataclasses.replace(entry, project=""))}
    del settings["settings"]["build"]  # only its result counts
    return digest.__wrapped__(
        ServerSettings(
            entry.name,
            project=entry.project,
            command=(*entry.command, *(shutil.which(it) or it for it in entry.sidecar)),
            files=settings,
        ),
        without,
    )


def binaries_of(entry: ServerSettings) -> list[pathlib.Path]:
    """Return the project's binaries that a server's command or its scripts name."""
    project = pathlib.Path(entry.project)
    return [file for file in _named_files(entry, project) if _is_built(file, project)]


def _named_files(entry: ServerSettings, project: pathlib.Path) -> list[pathlib.Path]:
    words = [filled(word, {"project": project}) for word in entry.command]
    named = [shutil.which(words[0]) or "", *_WORD.findall(" ".join(words)), *words]
    files = _existing(project, named)
    for script in [it for it in files if _head(it).startswith(_SCRIPT) or it.suffix == ".sh"]:
        words = _WORD.findall(_head(script, 1 << 16).decode(errors="replace"))
        # A script may name logs and data, which change without a rebuild.
        candidates = _existing(project, [*words, *(word.lstrip("/") for word in words)])
        files += [it for it in candidates if _head(it).startswith((_ELF, _SCRIPT))]
    return files


def _existing(project: pathlib.Path, names: list[str]) -> list[pathlib.Path]:
    paths = (project / name for name in dict.fromkeys(names))
    return [path for path in paths if os.path.isfile(path)]  # noqa: PTH113 - never raises


def _is_built(file: pathlib.Path, project: pathlib.Path) -> bool:
    """Return whether a file is a binary in the project, other than an environment's Python."""
    is_own = file.is_relative_to(project) and not file.name.startswith("python")
    return is_own and _head(file) == _ELF


def _head(file: pathlib.Path, size: int = len(_ELF)) -> bytes:
    with contextlib.suppress(OSError), file.open("rb") as content:
        return content.read(size)
    return b""


def _sources(project: pathlib.Path, endings: tuple[str, ...] = _SOURCES) -> Iterator[pathlib.Path]:
    # A server may run from `build` or `dist`. Maven and cargo rewrite `target` in each start.
    for folder, below, names in walk(project, NO_CODE):
        if "target" in below:
            below.remove("target")
        yield from _existing(folder, [name for name in names if name.endswith(endings)])
