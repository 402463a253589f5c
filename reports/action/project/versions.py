"""Chooses the version of Python for the project."""

from __future__ import annotations

import re
from typing import Final

from packaging.specifiers import InvalidSpecifier, SpecifierSet

from fuzzfarm.harness.planning.project_python.interpreter import OLDEST
from fuzzfarm.harness.support.python_layout import ProjectLayout
from fuzzfarm.targets.support.errors import FarmError, MissingError

SUPPORTED: Final = ("3.11", "3.12", "3.13", "3.14")
"""The versions in which all engines work."""
_NUMBER: Final = re.compile(r"(\d+(?:\.\d+)*)(?:\.x)?")


def specifier(request: str) -> SpecifierSet:
    """Parse the input `python-version`, such as `3.12` or `>=3.12`. Raise FarmError if invalid."""
    found = _NUMBER.fullmatch(request)
    try:
        return SpecifierSet(f"=={found[1]}.*" if found else request)
    except InvalidSpecifier:
        raise FarmError(
            f"invalid python-version input {request!r}: write a version in quotes, such as '3.12'"
        ) from None


def satisfies(version: str, request: str) -> bool:
    """Return whether a version fits the input `python-version`, which may be empty."""
    return specifier(request).contains(version)


def choose(layout: ProjectLayout, request: str, usual: str) -> str:
    """Return the Python to request from uv for a new environment.

    `request` is the input `python-version`, and `usual` is the version of the Python on PATH.
    Raise MissingError if only versions are allowed that are too old.
    """
    pinned = layout.pinned_python()
    if request:
        source, allowed = f"the input python-version asks for {request}", specifier(request)
    elif _NUMBER.fullmatch(pinned):
        source, allowed = f".python-version asks for {pinned}", specifier(pinned)
    else:
        allowed = layout.allowed_pythons()
        source = f"the project requires {allowed}"
    if usual.rpartition(".")[0] in SUPPORTED and allowed.contains(usual):
        return usual
    if any(_allows(allowed, minor) for minor in SUPPORTED):
        return str(allowed & f">={SUPPORTED[0]},<={SUPPORTED[-1]}.99")
    if any(_allows(allowed, f"3.{minor}") for minor in range(OLDEST[1], 30)):
        return str(allowed)
    raise too_old(source)


def require_supported(version: str, prefix: str) -> None:
    """Raise MissingError if the farm cannot run in an environment from an earlier step."""
    if tuple(map(int, version.split("."))) < OLDEST:
        raise too_old(f"the project's environment {prefix} has {version}")


def too_old(source: str) -> MissingError:
    """Return the error for a version of Python that the farm cannot run in."""
    return MissingError(
        f"fuzzfarm needs Python {SUPPORTED[0]} or newer, but {source}: "
        f"set the action's input python-version to '{SUPPORTED[1]}', for example"
    )


def _allows(allowed: SpecifierSet, minor: str) -> bool:
    return any(allowed.contains(f"{minor}.{patch}") for patch in range(40))
