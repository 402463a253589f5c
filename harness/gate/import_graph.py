"""All files of a project that code may import, directly or through others."""

from __future__ import annotations

import dataclasses
import importlib.machinery
import importlib.util
import os
import pathlib
import pkgutil
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.gate.imports import defining_module, imports_of, parents
from fuzzfarm.targets.discovery.registry import FARM

FOREIGN: Final = frozenset(("site-packages", "dist-packages", "node_modules", "__pycache__"))
"""Folders within a project whose code is not its own."""
_SUFFIXES: Final = tuple(importlib.machinery.SOURCE_SUFFIXES)


@dataclasses.dataclass(frozen=True, slots=True)
class Reach:
    """Code that may be imported: `files` of the project, and folders that are `packages` of it.

    `names` are all that it may ask for: a file that is gone may have been one of them. `hidden` is
    a place, `file:line`, from which on the text does not tell what is imported; empty: none.
    """

    files: frozenset[pathlib.Path]
    packages: frozenset[pathlib.Path]
    names: frozenset[str]
    hidden: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class _Place:
    """Files of a module, each with the package that its code runs in, and its folders if it is a
    package of the project; `is_missing`: Python would find none."""

    files: Sequence[tuple[pathlib.Path, str]] = ()
    folders: Sequence[pathlib.Path] = ()
    is_missing: bool = False


class Project:
    """The code below `root`, as Python finds it: in `places`, then on `sys.path`."""

    def __init__(self, root: pathlib.Path, places: Sequence[str] = ()) -> None:
        self._root = root.resolve()
        # A text, as the other places of sys.path are, not a Path.
        self._places = [*places, *(place or os.getcwd() for place in sys.path)]  # noqa: PTH109
        self._specs: dict[str, importlib.machinery.ModuleSpec | None] = {}
        self._known: dict[str, _Place] = {}
        self._by_end: Mapping[str, Collection[pathlib.Path]] | None = None

    def reach(self, names: Iterable[str], files: Iterable[pathlib.Path] = ()) -> Reach:
        """All that these modules and files may import, with themselves."""
        found: set[pathlib.Path] = set()
        packages: set[pathlib.Path] = set()
        asked: set[str] = set()
        texts: set[str] = set()
        hidden = ""
        waiting = [(file.resolve(), "") for file in files]
        new = set(names)
        while new or waiting:
            new |= {defining_module(name) for name in new}
            around = {top for name in new for top in parents(name)}
            for name in (new | around) - asked:
                asked.add(name)
                place = self._of(name)
                packages.update(place.folders)
                waiting += place.files
            new = set()
            if not waiting:
                continue
            file, package = waiting.pop()
            if file in found:
                continue
            found.add(file)
            if file.suffix in _SUFFIXES:
                told = imports_of(file, package)
                new = {*told.names, *(name for top in told.below for name in self.below(top))}
                texts.update(told.texts)
                new.update(text for text in told.texts if self._is_there(text))
                if told.hidden and not hidden and not _is_farm(package):
                    hidden = f"{file.relative_to(self._root)}:{told.hidden}"
        return Reach(frozenset(found), frozenset(packages), frozenset(asked | texts), hidden)

    def is_own(self, file: pathlib.Path) -> bool:
        """Whether a file is part of the project, and not installed within it."""
        if not file.is_relative_to(self._root):
            return False
        parts = file.relative_to(self._root).parts
        is_hidden = any(part.startswith(".") for part in parts)
        return not (is_hidden or FOREIGN & set(parts) or self._is_of_python(file))

    def _is_of_python(self, file: pathlib.Path) -> bool:
        """Whether a file belongs to the environment, where that lies within the project."""
        prefix = pathlib.Path(sys.prefix).resolve()
        return self._root in prefix.parents and file.is_relative_to(prefix)

    def _is_there(self, text: str) -> bool:
        """Whether a text is the name of a module of the project."""
        places = (self._of(text), self._of(defining_module(text)))
        return any(not place.is_missing and (place.files or place.folders) for place in places)

    def _of(self, name: str) -> _Place:
        """Place of a module in the project; a missing one if it is not the project's."""
        if name not in self._known:
            self._known[name] = self._located(name)
        return self._known[name]

    def _located(self, name: str) -> _Place:
        top, _, _ = name.rpartition(".")
        around = self._of(top) if top else None
        if around is not None and not around.folders:
            # What belongs to a module, or to somebody else's package, is not looked for; what
            # belongs to one that is nowhere may be, once the right folder is searched.
            there = self._ending(name) if around.is_missing else []
            return _Place(there, is_missing=around.is_missing)
        spec = self._spec(name)
        if spec is None:
            return _Place(self._ending(name), is_missing=True)
        inner = spec.submodule_search_locations
        folders = [pathlib.Path(place).resolve() for place in inner or ()]
        files = [pathlib.Path(spec.origin).resolve()] if spec.has_location and spec.origin else []
        package = name if inner is not None else top
        return _Place(
            [(file, package) for file in files if file.is_file() and self.is_own(file)],
            [folder for folder in folders if self.is_own(folder)],
        )

    def _spec(self, name: str) -> importlib.machinery.ModuleSpec | None:
        """Place where Python would find a module, found without importing any."""
        if name not in self._specs:
            self._specs[name] = self._found(name)
        return self._specs[name]

    def _found(self, name: str) -> importlib.machinery.ModuleSpec | None:
        top, _, _ = name.rpartition(".")
        if top:
            around = self._spec(top)
            inner = None if around is None else around.submodule_search_locations
            return None if inner is None else _in(name, list(inner))
        spec = _in(name, self._places)
        if spec is not None:
            return spec
        try:  # built in, or found by what an editable install puts among the finders
            return importlib.util.find_spec(name)
        except (ValueError, ImportError):
            return None

    def below(self, package: str) -> list[str]:
        """Modules directly in a package, and itself."""
        spec = self._spec(package)
        inner = None if spec is None else spec.submodule_search_locations
        if not inner or not any(self.is_own(pathlib.Path(place).resolve()) for place in inner):
            return [package]
        return [package, *(f"{package}.{item.name}" for item in pkgutil.iter_modules(inner))]

    def _ending(self, name: str) -> list[tuple[pathlib.Path, str]]:
        """Files of the project that would be this module if the right folder were searched."""
        if self._by_end is None:
            self._by_end = _by_end(self._root)
        top = name.rpartition(".")[0]
        return [
            (file, name if file.name == "__init__.py" else top)
            for file in self._by_end.get(name, ())
        ]


def names_of(file: pathlib.PurePath) -> list[str]:
    """Every name that a file of Python, given from the project's root, may be imported by.

    >>> names_of(pathlib.PurePath("src/shop/__init__.py"))
    ['src.shop', 'shop']
    """
    parts = list(file.with_suffix("").parts)
    if parts[-1] == "__init__":
        parts.pop()
    return [".".join(parts[start:]) for start in range(len(parts))]


def _by_end(root: pathlib.Path) -> Mapping[str, Collection[pathlib.Path]]:
    found: dict[str, list[pathlib.Path]] = {}
    for folder, below, files in os.walk(root):
        below[:] = [name for name in below if name not in FOREIGN and not name.startswith(".")]
        for name in files:
            path = pathlib.Path(folder, name)
            if path.suffix in _SUFFIXES:
                for module in names_of(path.relative_to(root)):
                    found.setdefault(module, []).append(path.resolve())
    return found


def _in(name: str, places: Sequence[str]) -> importlib.machinery.ModuleSpec | None:
    """A module as Python's own path finder has it, which itself wants its packages imported."""
    portions: list[str] = []
    for place in places:
        finder = pkgutil.get_importer(place)
        spec = None if finder is None else finder.find_spec(name, None)
        if spec is None:
            continue
        if spec.loader is not None:
            return spec
        portions += spec.submodule_search_locations or ()
    if not portions:
        return None
    namespace = importlib.machinery.ModuleSpec(name, None, is_package=True)
    namespace.submodule_search_locations = portions
    return namespace


def _is_farm(package: str) -> bool:
    """Whether code is the farm's own, which imports by names that targets write out."""
    return package.partition(".")[0] == FARM
