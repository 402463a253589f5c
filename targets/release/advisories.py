"""Reads vulnerability advisories in OSV format and matches them against package versions."""

from __future__ import annotations

import json
import pathlib
import zipfile
from collections.abc import Iterator, Mapping
from typing import Any

from packaging.utils import canonicalize_name
from packaging.version import InvalidVersion, Version

from fuzzfarm.targets.support.errors import FarmError

Advisory = Mapping[str, Any]


def read(source: pathlib.Path) -> list[Advisory]:
    """Read the advisories in a file, a folder or a zip archive as published by osv.dev.

    Raise FarmError if they cannot be read or there are none.
    """
    try:
        found = [json.loads(text) for text in _texts(source)]
    except (OSError, ValueError, zipfile.BadZipFile) as error:
        raise FarmError(f"the advisories in {source} cannot be read: {error}") from error
    if not found:
        raise FarmError(f"{source} contains no advisories: provide JSON files in OSV format")
    return found


def _texts(source: pathlib.Path) -> Iterator[bytes]:
    if source.suffix == ".zip":
        with zipfile.ZipFile(source) as archive:
            yield from (archive.read(name) for name in archive.namelist() if name.endswith(".json"))
    else:
        files = sorted(source.rglob("*.json")) if source.is_dir() else [source]
        yield from (file.read_bytes() for file in files)


def affecting(advisories: list[Advisory], name: str, version: str) -> list[str]:
    """Return the IDs of the advisories that affect this version of a distribution."""
    return [
        str(one.get("id", "?"))
        for one in advisories
        if not one.get("withdrawn")
        and any(_is_affected(affected, name, version) for affected in one.get("affected", ()))
    ]


def _is_affected(affected: Mapping[str, Any], name: str, version: str) -> bool:
    package = affected.get("package", {})
    if package.get("ecosystem") != "PyPI":
        return False
    if canonicalize_name(str(package.get("name", ""))) != canonicalize_name(name):
        return False
    if version in affected.get("versions", ()):
        return True
    ranges = (one for one in affected.get("ranges", ()) if one.get("type") == "ECOSYSTEM")
    return any(_is_within(one.get("events", ()), Version(version)) for one in ranges)


def _is_within(events: list[Mapping[str, str]], version: Version) -> bool:
    """Return whether the last range event up to `version` marks it as affected.

    The events may be in any order.
    """
    affected, last = False, Version("0.dev0")
    for event in events:
        for kind, text in event.items():
            try:
                at = Version("0.dev0") if text == "0" else Version(text)
            except InvalidVersion:
                continue
            if kind == "last_affected":
                if at < version and at >= last:
                    affected, last = False, at
            elif at <= version and at >= last:
                affected, last = kind == "introduced", at
    return affected
