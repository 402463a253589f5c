"""Decides in which code two threads can be switched."""

from __future__ import annotations

import enum
import functools
import pathlib
import sys
from collections.abc import Callable
from types import FrameType
from typing import Final, NamedTuple

_NEVER_SWITCHED: Final = frozenset(
    ("fuzzfarm", "atheris", "hypothesis", "coverage", "threading", "importlib")
)
"""The packages that run the test, or that implement the locks."""


class Origin(enum.Enum):
    """The owner of a piece of Python code."""

    PROJECT = enum.auto()
    LIBRARY = enum.auto()
    """An installed package that is not under test, or the standard library."""
    MACHINERY = enum.auto()


class Scope(NamedTuple):
    """The code that has switch points."""

    is_own: Callable[[object], bool]
    """Returns whether the module with this name is under test, wherever it is installed."""
    has_libraries: bool = False

    def origin_of(self, frame: FrameType) -> Origin:
        """Return the owner of the code that a frame runs."""
        module = frame.f_globals.get("__name__")
        if self.is_own(module):
            return Origin.PROJECT
        return _origin_of(str(module), str(frame.f_globals.get("__file__") or ""))

    def covers(self, frame: FrameType) -> bool:
        """Return whether a frame has switch points."""
        origin = self.origin_of(frame)
        return origin is Origin.PROJECT or (origin is Origin.LIBRARY and self.has_libraries)


@functools.cache
def _origin_of(module: str, file: str) -> Origin:
    """Return the owner of a module that is not named as under test.

    Any file that is not installed counts as the project's. Unlike a comparison with the project's
    root, that also holds in the checkout of a base, and for the other members of a workspace.
    """
    package = module.partition(".")[0]
    if package in _NEVER_SWITCHED:
        return Origin.MACHINERY
    if not file or package in sys.stdlib_module_names:
        return Origin.LIBRARY
    folders = pathlib.Path(file).parents
    if any(folder.name in ("site-packages", "dist-packages") for folder in folders):
        return Origin.LIBRARY
    return Origin.PROJECT
