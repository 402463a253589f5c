"""Identifies the installed packages with which a replay ran, so that an upgrade is new code."""

from __future__ import annotations

import dataclasses
import functools
import hashlib
import pathlib
import re
import sys
from collections.abc import Iterable, Mapping
from typing import Any, Final

_FARM: Final = "fuzzfarm"
_TOOLS: Final = frozenset((_FARM, "atheris", "hypothesis", "pip", "pytest", "schemathesis", "uv"))
"""The distributions whose upgrade may change what an input means, but fixes no tested code."""
_REQUIREMENT: Final = re.compile(r"^Requires-Dist: *([\w.-]+)(.*)", re.MULTILINE)


@dataclasses.dataclass(frozen=True, slots=True)
class Packages:
    """The versions in one Python environment."""

    environment: str
    """A digest of the environment's location."""
    own: str
    """A digest of the versions of the packages that fuzzfarm does not need."""
    shared: str
    """A digest of the versions of the others, which an upgrade of fuzzfarm may replace."""
    farm: str
    """The version of fuzzfarm, if it is installed in this environment."""
    installed_s: float
    """The time at which the latest package in `own` was installed, in Unix seconds."""

    def differ_from(self, other: Packages | None, other_s: float) -> bool:
        """Return whether a replay at the Unix time `other_s` ran with other versions.

        Older versions of fuzzfarm recorded no packages, so only the time can show a change.
        """
        if other is None:
            return self.installed_s > other_s
        return self.own != other.own or (self.farm == other.farm and self.shared != other.shared)


def from_record(record: Mapping[str, Any] | None) -> Packages | None:
    """Return stored packages, or None if there is no record."""
    if not record:
        return None
    environment, own, shared, farm = (
        str(record[key]) for key in ("environment", "own", "shared", "farm")
    )
    return Packages(environment, own, shared, farm, float(record["installed_s"]))


@functools.cache
def current() -> Packages:
    """Return the packages of this interpreter."""
    return in_folders(sys.prefix, map(pathlib.Path, sys.path))


def in_folders(prefix: str, folders: Iterable[pathlib.Path]) -> Packages:
    """Return the packages on a search path.

    The versions come from the names of folders, because `importlib.metadata` is much slower.
    """
    found: dict[str, pathlib.Path] = {}
    for folder in folders:
        for path in sorted(folder.glob("*-*.*-info")):
            if path.exists():
                found.setdefault(_normalized(path.name.partition("-")[0]), path)
    shared = _needed_by_farm(found) - _TOOLS
    own = found.keys() - shared - _TOOLS
    versions = {name: path.stem.partition("-")[2] for name, path in found.items()}
    return Packages(
        environment=_digest([prefix]),
        own=_digest(f"{name} {versions[name]}" for name in own),
        shared=_digest(f"{name} {versions[name]}" for name in shared),
        farm=versions.get(_FARM, ""),
        installed_s=max((found[name].stat().st_mtime for name in own), default=0.0),
    )


def _needed_by_farm(found: Mapping[str, pathlib.Path]) -> set[str]:
    needed, waiting = set[str](), [_FARM]
    while waiting:
        name = waiting.pop()
        if name in needed or name not in found:
            continue
        needed.add(name)
        try:
            header = (found[name] / "METADATA").read_bytes().partition(b"\n\n")[0]
        except OSError:
            continue
        for required, rest in _REQUIREMENT.findall(header.decode(errors="replace")):
            if name == _FARM or "extra" not in rest:
                waiting.append(_normalized(required))
    return needed


def _normalized(name: str) -> str:
    return re.sub(r"[-_.]+", "_", name).lower()


def _digest(lines: Iterable[str]) -> str:
    return hashlib.sha256("\n".join(sorted(lines)).encode(errors="replace")).hexdigest()[:12]
