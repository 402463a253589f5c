"""The reference resolver. Its rules apply to the real file, however a path is spelled."""

from __future__ import annotations

import os
import pathlib
import re
import urllib.parse
from typing import Final

from fuzzfarm.targets.toolkit import faults

INDEX: Final = "index.html"
BLOCKED: Final = "vendor"
"""The folder whose files are never served."""
_BROKEN_ESCAPE: Final = re.compile(r"%(?![0-9A-Fa-f]{2})")
_ESCAPED_SEPARATOR: Final = re.compile(r"%(?:2f|5c)", re.IGNORECASE)


def resolve(root: pathlib.Path, url_path: str) -> pathlib.Path | None:
    """Return the file for a percent-encoded URL path, or None if none may be served."""
    path = _decoded(url_path.partition("?")[0])
    if path is None:
        return None
    if "\0" in path and not faults.on("nul-fails"):
        return None
    names = [name for name in path.split("/") if name not in ("", ".")]
    file = _file(root.joinpath(*names), wants_folder=path.endswith("/"))
    if file is None or _is_hidden(names):
        return None
    if faults.on("blocks-the-spelling") and path.startswith(f"/{BLOCKED}/"):
        return None
    return file if _is_allowed(root.resolve(), file.resolve()) else None


def _decoded(path: str) -> str | None:
    """Decode each escape once. Return None for an ambiguous path, or one with a parent segment."""
    if not path.startswith("/") or _BROKEN_ESCAPE.search(path):
        return None
    if _ESCAPED_SEPARATOR.search(path) and not faults.on("slashes-decode"):
        return None
    try:
        data = urllib.parse.unquote_to_bytes(path)
        if faults.on("decodes-twice"):
            data = urllib.parse.unquote_to_bytes(data)
        if faults.on("overlong"):
            data = data.replace(b"\xc0\xae", b".").replace(b"\xc0\xaf", b"/")
        decoded = data.decode()
    except UnicodeError:
        return None
    has_parent = ".." in re.split(r"[/\\]", decoded)
    return None if has_parent and not faults.on("dots-pass") else decoded


def _file(place: pathlib.Path, *, wants_folder: bool) -> pathlib.Path | None:
    """Return the regular file at a place, or the index of the folder there."""
    try:
        place.stat()
    except OSError:  # it is missing, its name is too long, or its links form a loop
        return None
    if place.is_dir():
        place /= INDEX
    elif wants_folder and not faults.on("index-of-a-file"):
        return None
    return place if place.is_file() else None


def _is_allowed(root: pathlib.Path, real: pathlib.Path) -> bool:
    if not real.is_relative_to(root):
        by_prefix = faults.on("contains-by-prefix") and os.fspath(real).startswith(os.fspath(root))
        return by_prefix or faults.on("links-pass") or faults.on("dots-pass")
    names = real.relative_to(root).parts
    if _is_hidden(names) and not faults.on("hides-the-spelling"):
        return False
    if names[0] == BLOCKED and not faults.on("blocks-the-spelling"):
        return False
    suffix = real.suffix if faults.on("script-by-lower-case") else real.suffix.lower()
    return suffix != ".php"


def _is_hidden(names: list[str] | tuple[str, ...]) -> bool:
    return any(name.startswith(".") and name != ".." for name in names)
