"""Imports by names of packages that the farm's rooms once had: `targets.kinds` and the like.

Whoever wrote them goes on with them. A package or folder of that name which is somebody else's
always wins, also if it holds only a part: `targets.kinds` is the farm's where their `targets` has
no `kinds`.
"""

from __future__ import annotations

import importlib
import importlib.util
import os
import sys
import types
from collections.abc import Iterable, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from typing import Any, Final

from fuzzfarm.targets.support.moved import current_name

ROOMS: Final = ("targets", "corpus", "harness", "triage", "reports")
_FARM: Final = __name__.partition(".")[0]
_PLACE: Final = __file__.removesuffix("/targets/support/old_names.py")


class _Finder:
    """Stands first among the finders, and has an answer only where no other has a better one."""

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: types.ModuleType | None = None
    ) -> ModuleSpec | None:
        """The farm's module for one of the old names; None: the others decide."""
        room = name.partition(".")[0]
        if room not in ROOMS:
            return None
        found = next(
            filter(None, (self._asked(each, name, path, target) for each in _finders())), None
        )
        if found is not None and not _is_ours(found, room):
            return None
        if path is None:  # in a checkout, the rooms themselves are on the way
            found = PathFinder.find_spec(name, [entry for entry in sys.path if not _is_farm(entry)])
            if found is not None:
                return found
        today = current_name(f"{_FARM}.{name}")
        known = importlib.util.find_spec(today)
        if known is None:
            return None
        loader: Any = _Loader(today)  # no subclass: importlib.abc takes long to import
        return ModuleSpec(name, loader, is_package=known.submodule_search_locations is not None)

    @staticmethod
    def _asked(
        finder: object, name: str, path: Sequence[str] | None, target: types.ModuleType | None
    ) -> ModuleSpec | None:
        find = getattr(finder, "find_spec", None)
        found: ModuleSpec | None = None if find is None else find(name, path, target)
        return found


class _Loader:
    """Gives the module that is there already, under its name of today."""

    def __init__(self, today: str) -> None:
        self._today = today
        self._spec: ModuleSpec | None = None

    def create_module(self, spec: ModuleSpec) -> types.ModuleType:
        """The farm's module; Python is about to give it another `__spec__`."""
        del spec
        module = importlib.import_module(self._today)
        self._spec = module.__spec__
        return module

    def exec_module(self, module: types.ModuleType) -> None:
        """Do nothing: the module has run already."""
        module.__spec__ = self._spec


def serve() -> None:
    """Have the old names imported from now on in this process."""
    if not any(isinstance(finder, _Finder) for finder in sys.meta_path):
        sys.meta_path.insert(0, _Finder())


def _finders() -> Iterable[object]:
    return [finder for finder in sys.meta_path if not isinstance(finder, _Finder)]


def _is_ours(spec: ModuleSpec, room: str) -> bool:
    """Whether a module lies in this room of the farm, by whatever way."""
    places = [spec.origin] if spec.has_location else [*(spec.submodule_search_locations or ())]
    own = os.path.realpath(f"{_PLACE}/{room}")
    return any(f"{os.path.realpath(place or '')}/".startswith(f"{own}/") for place in places)


def _is_farm(entry: str) -> bool:
    """Whether the rooms can be found from this entry of `sys.path`: it is the farm's checkout."""
    return os.path.exists(f"{entry or '.'}/{_FARM}/{ROOMS[0]}")  # noqa: PTH110 - as above
