"""Writes the statements that create the part of the test site that some paths touch."""

from __future__ import annotations

import os
import pathlib
import re
import urllib.parse
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.path.inputs.site import Site
from fuzzfarm.targets.toolkit.literals import literal

MOST_ENTRIES: Final = 12
_SEPARATOR: Final = re.compile(r"[/\\]")


def statements(site: Site, paths: Iterable[str], results: Iterable[str]) -> list[str]:
    """Return the code that makes `root`, and the entries on the way to URL paths and files."""
    entries: dict[pathlib.Path, None] = {}
    for path in paths:
        once = urllib.parse.unquote(path)
        for spelling in (path, once, urllib.parse.unquote(once)):
            entries |= dict.fromkeys(_visited(site.strict, _SEPARATOR.split(spelling)))
    for result in results:
        entries |= dict.fromkeys(_visited(site.base, os.path.relpath(result, site.base).split("/")))
    inside = [entry for entry in entries if site.base in entry.parents and entry != site.strict]
    lines = [f"root = tmp_path / {literal(site.strict.name)}", "root.mkdir()"]
    return lines + [_creation(entry, site) for entry in sorted(inside[:MOST_ENTRIES])]


def _visited(folder: pathlib.Path, names: Iterable[str], links: int = 4) -> Iterator[pathlib.Path]:
    """Yield the existing entries that a walk from a folder meets, each after its parent."""
    for name in names:
        entry = folder.parent if name == ".." else folder / name
        if not os.path.lexists(entry):
            continue  # a resolver may remove this name with a later `..`
        yield entry
        if entry.is_symlink() and links:
            yield from _visited(folder, entry.readlink().parts, links - 1)
        if os.path.isdir(entry):  # noqa: PTH112 - `Path.is_dir` raises for a loop of links
            folder = entry.resolve()


def _creation(entry: pathlib.Path, site: Site) -> str:
    if site.strict in entry.parents:
        place = f"(root / {literal(str(entry.relative_to(site.strict)))})"
    else:
        place = f"(tmp_path / {literal(str(entry.relative_to(site.base)))})"
    if entry.is_symlink():
        return f"{place}.symlink_to({literal(str(entry.readlink()))})"
    return f"{place}.mkdir()" if entry.is_dir() else f"{place}.touch()"
