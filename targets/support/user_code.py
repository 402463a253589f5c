"""Locates code that the user names by a path or a module, without importing it."""

from __future__ import annotations

import functools
import hashlib
import os
import pathlib
import re
from collections.abc import Mapping, Sequence
from typing import Final
from urllib.parse import parse_qs, quote, urlencode

from fuzzfarm.targets.support import project_folders

ROOT_MARKERS: Final = project_folders.ROOT_MARKERS
MIRROR: Final = project_folders.MIRROR


def project_root() -> pathlib.Path:
    """Return the nearest folder around the working directory that is a project, or else that
    directory itself.
    """
    return pathlib.Path(project_folders.up_to_root(str(pathlib.Path.cwd()))[-1])


def portable(path: pathlib.Path) -> str:
    """Return a path relative to the project's root, or an absolute one if it lies outside.

    A stored crash then replays from any folder of any clone.
    """
    absolute = pathlib.Path(os.path.abspath(path))  # noqa: PTH100 - it keeps symbolic links
    root = project_root()
    if absolute.is_relative_to(root):
        return str(absolute.relative_to(root))
    mirror = os.environ.get(MIRROR)
    return str(absolute).removeprefix(mirror) if mirror else str(absolute)


def located(text: str) -> pathlib.Path:
    """Return the absolute path for a result of `portable`."""
    return project_root() / relocated(text)


def relocated(word: str) -> str:
    """Return the word, or on a node the path of the copy of the user's file that it names.

    The word is an absolute path, optionally after `--OPTION=` or before `::TEST`.
    """
    mirror = os.environ.get(MIRROR)
    found = re.fullmatch(r"(--?[\w-]+=)?(/.+?)(::.*)?", word) if mirror else None
    if found is None or not os.path.lexists(f"{mirror}{found[2]}"):
        return word
    return f"{found[1] or ''}{mirror}{found[2]}{found[3] or ''}"


def with_options(name: str, options: Mapping[str, Sequence[str]]) -> str:
    """Return the argument of a subject, `NAME?KEY=VALUE&...`. Equal options give equal text."""
    pairs = [(key, value) for key in sorted(options) for value in options[key]]
    query = urlencode(pairs, safe=":/,", quote_via=quote)
    return name.replace("%", "%25").replace("?", "%3F") + (f"?{query}" if query else "")


def split_options(argument: str) -> tuple[str, dict[str, list[str]]]:
    """Return the name and the options in a result of `with_options`."""
    name, _, query = argument.partition("?")
    return name.replace("%3F", "?").replace("%25", "%"), parse_qs(query, keep_blank_values=True)


def corpus_name(readable: str, identity: str) -> str:
    """Return a folder name that shows `readable` and differs for each `identity`."""
    shown = re.sub(r"[^a-z0-9_]+", "_", readable.lower()).strip("_")[-40:]
    return f"{shown}-{hashlib.sha256(os.fsencode(identity)).hexdigest()[:6]}"


def top_level_names(distribution: str) -> set[str]:
    """Return the names for which `distribution_of` may return an installed distribution."""
    import importlib.metadata

    names = {re.sub(r"\W", "_", spelling) for spelling in (distribution, distribution.lower())}
    for found in importlib.metadata.distributions(name=distribution):
        listed = "\n".join(found.read_text(file) or "" for file in ("top_level.txt", "RECORD"))
        names.update(re.findall(r"(?m)^\w+", listed))
    return names


@functools.cache
def distribution_of(module: str) -> str | None:
    """Return the name of the installed distribution that provides a top-level module, if any.

    For a module in a namespace package, give its path, such as `google/cloud/storage`.
    """
    import importlib.metadata

    def provides(found: importlib.metadata.Distribution, path: str) -> bool:
        if path in (found.read_text("top_level.txt") or "").split():
            return True
        record = f"\n{found.read_text('RECORD')}"
        return f"\n{path}/" in record or f"\n{path}." in record

    # Reading every distribution takes long, so one with the module's name is tried first.
    for found in importlib.metadata.distributions(name=module):
        return str(found.name)
    names = (str(it.name) for it in importlib.metadata.distributions() if provides(it, module))
    return min(names, default=None) if "/" in module else next(names, None)
