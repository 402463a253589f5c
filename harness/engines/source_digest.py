"""Hashes the source files of a subject in a local folder, whose version number does not change with
its code.
"""

from __future__ import annotations

import base64
import contextlib
import functools
import hashlib
import importlib.metadata
import json
import os
import pathlib
import sys
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm import targets
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.foreign_folders import NO_SOURCES, own_files, walk
from fuzzfarm.targets.support.inventory.file_kinds import Kind, is_compiled, kind_of
from fuzzfarm.targets.support.inventory.package_files import Package

DIGITS: Final = 12
"""The number of hexadecimal digits in a digest."""
_TARGETS: Final = pathlib.Path(targets.__file__).resolve().parent
_CODE: Final = (".py", ".pyx", ".so", ".pyd")
_OF_TESTING: Final = frozenset(("tests", "regressions", "rulings.json"))
MOST_DATA_BYTES: Final = 8 << 20
"""The size of the largest data file that is hashed, which happens at the start of each command."""


@functools.cache
def digest(package: str | None, modules: tuple[str, ...], folders: tuple[str, ...]) -> str:
    """Return a digest of the files of `modules`, which are searched for in `folders` and on
    `sys.path`.

    `package` is the distribution that contains the modules. If it was installed from a package
    index, its version identifies the code, and the digest covers only the files that have been
    edited since. If no module is found, the digest covers all code in the folder from which the
    package was installed.
    """
    return of_files(paths_of(package, modules, folders))


def paths_of(
    package: str | None, modules: tuple[str, ...], folders: tuple[str, ...]
) -> Sequence[pathlib.Path]:
    """Return the files and folders that `digest` covers."""
    folder = None if package is None else installed_from(package)
    if package is not None and folder is None:
        return _edited_files(package)
    own = [] if folder is None else [folder, folder / "src"]
    roots = [*own, *map(pathlib.Path, (*folders, *sys.path))]
    found = [path for name in modules for path in _module(name, roots)] or own[:1]
    return _with_local_imports(found, roots)


def _edited_files(package: str) -> list[pathlib.Path]:
    """Return the Python files of a distribution that differ from the installer's record."""
    try:
        files = importlib.metadata.files(package) or []
    except importlib.metadata.PackageNotFoundError:
        return []
    record = next((file for file in files if file.match("*.dist-info/RECORD")), None)
    if record is None:
        return []
    installed_ns = pathlib.Path(record.locate()).stat().st_mtime_ns
    edited = []
    for file in files:
        if file.suffix != ".py" or file.hash is None or file.hash.mode != "sha256":
            continue
        path = pathlib.Path(file.locate())
        with contextlib.suppress(OSError):
            # Installers write the record last, and hashing every file would delay each command.
            if (
                path.stat().st_mtime_ns >= installed_ns
                and _hash_for_record(path) != file.hash.value
            ):
                edited.append(path)
    return edited


def _hash_for_record(path: pathlib.Path) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(path.read_bytes()).digest()).decode().rstrip("=")


def _with_local_imports(
    paths: Sequence[pathlib.Path], roots: Sequence[pathlib.Path]
) -> list[pathlib.Path]:
    """Add the imported code that has no version either, such as a sibling in a workspace."""
    found, seen = [*paths], {FARM, *sys.stdlib_module_names}
    local = [root for root in roots if not root.name.endswith("-packages")]
    for path in found:
        if (
            path.suffix not in ("", ".py")
            or path in roots
            or path.resolve().is_relative_to(_TARGETS)
        ):
            continue
        tops = {name.partition(".")[0] for name in Package(path.stem, path).imports} - seen
        seen |= tops
        for name in sorted(filter(None, tops)):
            others = _module(name, local)
            found += [it for it in others if not any(own.is_relative_to(it) for own in paths)]
    return found


@functools.cache
def of_project(folder: pathlib.Path) -> str:
    """Return a digest of all code below a folder.

    It is cached, because many reproduction attempts are compared with it.
    """
    return of_files([folder])


def of_files(paths: Sequence[pathlib.Path]) -> str:
    """Return a digest of these files and of the code and package data below these folders, or ""
    if there are no files.
    """
    whole, count = hashlib.sha256(), 0
    for path in paths:
        for file in files_in(path):
            content = hashlib.sha256(file.read_bytes()).hexdigest()
            whole.update(f"{file.relative_to(path.parent)} {content}\n".encode())
            count += 1
    return whole.hexdigest()[:DIGITS] if count else ""


def files_in(path: pathlib.Path) -> list[pathlib.Path]:
    """Return a file itself, or the code and the package data below a folder."""
    return sorted((*_files(path), *package_data(path)))


def package_data(path: pathlib.Path) -> list[pathlib.Path]:
    """Return the data files of the Python packages in or below a folder.

    Files that Git ignores and those that triage writes change without a fix, so they are omitted.
    """
    files: list[pathlib.Path] = []
    in_packages: set[pathlib.Path] = set()
    for folder, below, names in walk(path, NO_SOURCES):
        below[:] = [name for name in below if name not in _OF_TESTING]
        if {"runs", "corpus"}.issubset(below):  # a state directory
            below.clear()
        elif "__init__.py" in names or folder.parent in in_packages:
            in_packages.add(folder)
            files += (folder / name for name in names if _is_data(folder / name))
    if files and not path.resolve().is_relative_to(_TARGETS):
        with contextlib.suppress(git.GitError):  # without a repository, nothing is ignored
            if unignored := {path / name for name in git.unignored_files(path)}:
                return sorted(unignored.intersection(files))
    return sorted(files)


def _is_data(file: pathlib.Path) -> bool:
    if file.name.startswith(".") or file.name in _OF_TESTING or file.suffix == ".pyc":
        return False
    if kind_of(file) in (Kind.CODE, Kind.NOTHING) or is_compiled(file):
        return False
    return os.access(file, os.R_OK) and file.is_file() and file.stat().st_size <= MOST_DATA_BYTES


def is_released(package: str) -> bool:
    """Return whether an installed distribution came from a package index."""
    return installed_from(package) is None


def installed_from(package: str) -> pathlib.Path | None:
    """Return the folder from which a distribution was installed.

    Return a nonexistent path if it came from a remote URL, and None if it came from a package index
    or is not installed.
    """
    try:
        distribution = importlib.metadata.distribution(package)
        text = distribution.read_text("direct_url.json")
        url = urllib.parse.urlsplit(str(json.loads(text)["url"])) if text else None
    except (importlib.metadata.PackageNotFoundError, ValueError, KeyError, TypeError):
        return None
    if url is None:
        # setuptools leaves an `.egg-info` folder in the source tree, which has no such file.
        folder = pathlib.Path(str(distribution.locate_file(""))).absolute()
        is_installed = any(part.endswith("-packages") for part in folder.parts)
        return folder if distribution.read_text("SOURCES.txt") and not is_installed else None
    return pathlib.Path(urllib.parse.unquote(url.path) if url.scheme == "file" else "/?")


def _module(name: str, roots: Sequence[pathlib.Path]) -> Iterator[pathlib.Path]:
    """Yield the folder or the files of a module from the first root that has it."""
    for root in roots:
        path = root.joinpath(*name.split("."))
        if path.is_dir():
            yield path
            return
        files = [file for file in path.parent.glob(f"{path.name}.*") if file.suffix in _CODE]
        if files:
            yield from sorted(files)
            return


def _files(path: pathlib.Path) -> Iterator[pathlib.Path]:
    if path.is_file():
        yield path
    yield from own_files(path, _CODE, NO_SOURCES)
