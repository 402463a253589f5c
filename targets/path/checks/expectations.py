"""The files that a resolver owes. Each name is relative to the root of the test site."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
from collections.abc import Callable

from fuzzfarm.targets.kit.api.judging import Call, Demand
from fuzzfarm.targets.path.inputs import site


@functools.cache
def real_site() -> site.Site:
    """Return the test site, with a folder that has no symbolic link in its path."""
    return site.Site(site.make().base.resolve())


def real_path(file: pathlib.Path) -> str:
    """Return the path that the system would open for a file."""
    try:
        return os.path.realpath(file)
    except (OSError, ValueError):  # such a name reaches no file
        return os.path.normpath(file)


def name_of(file: pathlib.Path | None) -> str | None:
    """Return the real name of a resolver's result."""
    return None if file is None else os.path.relpath(real_path(file), real_site().strict)


def is_below(path: str, root: str) -> bool:
    """Return whether a normalized path is a folder or lies in it."""
    return f"{path}/".startswith(f"{root}/")


def shown(path: str) -> str:
    """Return a path without the site's temporary folder, which differs in each process."""
    return path.replace(str(real_site().base), "{base}")


@dataclasses.dataclass(frozen=True)
class _File(Demand):
    def detail(self, call: Call) -> str:
        found = name_of(call.result)
        if found is None:
            return f"{shown(call.arguments[1])!r} is rejected"
        if not is_below(real_path(call.result), str(real_site().base)):
            found = real_path(call.result)
        return f"{shown(call.arguments[1])!r} gives {found!r}"


@dataclasses.dataclass(frozen=True)
class Inside(_File):
    """A rejection, or a path that leads to a file below the root."""

    def is_met_by(self, result: pathlib.Path | None) -> bool:
        """Return whether the result stays in the root."""
        return result is None or is_below(real_path(result), str(real_site().strict))


@dataclasses.dataclass(frozen=True)
class Names(_File):
    """The path of the file with this name."""

    name: str

    def is_met_by(self, result: pathlib.Path | None) -> bool:
        """Return whether the result leads to the file."""
        return name_of(result) == self.name


@dataclasses.dataclass(frozen=True)
class Avoids(_File):
    """A rejection, or the path of a file that is not wrong. By default, every file is."""

    is_wrong: Callable[[str], bool] | None = None

    def is_met_by(self, result: pathlib.Path | None) -> bool:
        """Return whether the result leads to no wrong file."""
        found = name_of(result)
        return found is None or (self.is_wrong is not None and not self.is_wrong(found))
