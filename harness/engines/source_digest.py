"""What code a subject consists of that comes from a folder: no version tells one state of it from
the next, so its files do."""

from __future__ import annotations

import functools
import hashlib
import importlib.metadata
import json
import os
import pathlib
import sys
import urllib.parse
import urllib.request
from collections.abc import Iterator, Sequence
from typing import Final

DIGITS: Final = 12
"""Hexadecimal digits of a digest."""
_CODE: Final = (".py", ".pyx", ".so", ".pyd")
_NO_CODE: Final = frozenset(("__pycache__", "node_modules", "site-packages", "build", "dist"))


@functools.cache
def digest(package: str | None, modules: tuple[str, ...], places: tuple[str, ...]) -> str:
    """Digest of the files of `modules`, which are looked for in `places` and where Python does.

    `package` is the distribution that they belong to. Empty when an index has it: then its version
    says what it is. Without modules, all code of the folder that it was installed from counts.
    """
    folder = None if package is None else _installed_from(package)
    if package is not None and folder is None:
        return ""
    own = [] if folder is None else [folder, folder / "src"]
    roots = [*own, *map(pathlib.Path, (*places, *sys.path))]
    found = [path for name in modules for path in _module(name, roots)] or own[:1]
    return of_files(found)


@functools.cache
def of_project(folder: pathlib.Path) -> str:
    """Digest of all code below a folder, read once: many trials are compared with it."""
    return of_files([folder])


def of_files(paths: Sequence[pathlib.Path]) -> str:
    """Digest of these files, and of the code below these folders; empty when there is none."""
    whole, count = hashlib.sha256(), 0
    for path in paths:
        for file in sorted(_files(path)):
            content = hashlib.sha256(file.read_bytes()).hexdigest()
            whole.update(f"{file.relative_to(path.parent)} {content}\n".encode())
            count += 1
    return whole.hexdigest()[:DIGITS] if count else ""


def _installed_from(package: str) -> pathlib.Path | None:
    """The folder that a distribution was installed from, or one that does not exist where it came
    from another address; None: it came from an index, or is not there."""
    try:
        told = importlib.metadata.distribution(package).read_text("direct_url.json")
        url = urllib.parse.urlsplit(str(json.loads(told)["url"])) if told else None
    except (importlib.metadata.PackageNotFoundError, ValueError, KeyError, TypeError):
        return None
    if url is None:
        return None
    return pathlib.Path(urllib.request.url2pathname(url.path) if url.scheme == "file" else "/?")


def _module(name: str, roots: Sequence[pathlib.Path]) -> Iterator[pathlib.Path]:
    """The file or folder of a module: the first that is found."""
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
    for folder, below, names in os.walk(path, followlinks=False):
        below[:] = [name for name in below if name not in _NO_CODE and not name.startswith(".")]
        yield from (pathlib.Path(folder, name) for name in names if name.endswith(_CODE))
