"""Finds all project files that given code may import, directly or indirectly."""

from __future__ import annotations

import collections
import dataclasses
import importlib.machinery
import importlib.util
import itertools
import os
import pathlib
import pkgutil
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.revisions.imports import defining_module, imports_of
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.checkouts import local_projects
from fuzzfarm.targets.support.foreign_folders import NO_CODE, is_foreign, own_files
from fuzzfarm.targets.support.inventory.package_files import Package, with_parents

_SUFFIXES: Final = tuple(importlib.machinery.SOURCE_SUFFIXES)
_ROOT: Final = "<project>"
"""The name of the project's folder as a package. A plain `test` or `tests` may be another one."""


@dataclasses.dataclass(frozen=True, slots=True)
class ImportReach:
    """The project's `files` and `packages` (folders) that some code may import.

    `names` are all module names that the code may request; a deleted file may have been one of
    them. `hidden` is the `file:line` of a dynamic import that cannot be analyzed, or empty.
    """

    files: frozenset[pathlib.Path]
    packages: frozenset[pathlib.Path]
    names: frozenset[str]
    hidden: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class _Location:
    """The location of a module in the project.

    `files` pairs each file with the package in which its code runs. `folders` is set if the module
    is a package. `is_missing` means that Python would not find the module.
    """

    files: Sequence[tuple[pathlib.Path, str]] = ()
    folders: Sequence[pathlib.Path] = ()
    is_missing: bool = False


class ImportGraph:
    """The code under `root`. Modules are looked up in `places` first, and then on `sys.path`."""

    def __init__(self, root: pathlib.Path, places: Sequence[str] = ()) -> None:
        self._root = root.resolve()
        # The entries of sys.path are strings, so the working directory must be one too.
        self._search_path = [*places, *(place or os.getcwd() for place in sys.path)]  # noqa: PTH109
        # A workspace package may be installed as a copy, which stands for its source.
        sources = [str(each) for each in local_projects() if each.is_relative_to(self._root)]
        earlier = itertools.takewhile(
            lambda place: not place.endswith("-packages"), self._search_path
        )
        first = len([*earlier])
        self._search_path[first:first] = sources
        self._specs: dict[str, importlib.machinery.ModuleSpec | None] = {}
        self._known: dict[str, _Location] = {}
        self._by_end: Mapping[str, Collection[pathlib.Path]] | None = None

    def reach(
        self,
        names: Iterable[str],
        files: Iterable[pathlib.Path] = (),
        *,
        until: Collection[pathlib.Path] = (),
    ) -> ImportReach:
        """Return these modules and files, together with everything that they may import.

        The search stops early, with a partial result, once it has found all files of `until`.
        """
        found: set[pathlib.Path] = set()
        packages: set[pathlib.Path] = set()
        asked: set[str] = set()
        texts: set[str] = set()
        hidden = ""
        missing = set(until)
        resolved = map(pathlib.Path.resolve, files)
        waiting = collections.deque((file, self._package_by_path(file)) for file in resolved)
        new = set(names)
        while new or waiting:
            new |= {defining_module(name) for name in new}
            around = {top for name in new for top in with_parents(name)}
            for name in (new | around) - asked:
                asked.add(name)
                location = self._of(name)
                packages.update(location.folders)
                waiting += location.files
                missing.difference_update(file for file, _ in location.files)
            if until and not missing:
                found.update(until)
                break
            new = set()
            if not waiting:
                continue
            file, package = waiting.popleft()
            if file in found:
                continue
            found.add(file)
            if file.suffix in _SUFFIXES:
                imports = imports_of(file, package)
                new = {*imports.names, *(name for top in imports.below for name in self.below(top))}
                texts.update(imports.texts)
                new.update(text for text in imports.texts if self._is_project_module(text))
                if imports.hidden and not hidden and not _is_farm(package):
                    hidden = f"{file.relative_to(self._root)}:{imports.hidden}"
        asked = {name.removeprefix(f"{_ROOT}.") for name in asked}
        return ImportReach(frozenset(found), frozenset(packages), frozenset(asked | texts), hidden)

    def _package_by_path(self, file: pathlib.Path) -> str:
        """Return the package for the relative imports of a file whose module name is unknown."""
        if not file.is_relative_to(self._root):
            return ""
        return ".".join((_ROOT, *file.parent.relative_to(self._root).parts))

    def is_own(self, file: pathlib.Path) -> bool:
        """Return whether a file is the project's own, and not installed in one of its folders."""
        if not file.is_relative_to(self._root):
            return False
        folders = file.relative_to(self._root).parents[:-1]
        if any(is_foreign(self._root / folder, NO_CODE) for folder in folders):
            return False
        return not (file.name.startswith(".") or self._is_of_python(file))

    def _is_of_python(self, file: pathlib.Path) -> bool:
        """Return whether a file belongs to a virtual environment that is inside the project."""
        prefix = pathlib.Path(sys.prefix).resolve()
        return self._root in prefix.parents and file.is_relative_to(prefix)

    def _is_project_module(self, text: str) -> bool:
        """Return whether a string is the name of a module of the project."""
        locations = (self._of(text), self._of(defining_module(text)))
        return any(
            not location.is_missing and (location.files or location.folders)
            for location in locations
        )

    def _of(self, name: str) -> _Location:
        """Return the location of a module. It is empty if the module is not the project's own."""
        if name not in self._known:
            self._known[name] = self._located(name)
        return self._known[name]

    def _located(self, name: str) -> _Location:
        top, _, _ = name.rpartition(".")
        around = self._of(top) if top else None
        if around is not None and not around.folders:
            # Names inside a plain module or a third-party package are not looked up. If the parent
            # is missing, the module may still be importable after a change to sys.path.
            candidates = self._ending(name) if around.is_missing else []
            return _Location(candidates, is_missing=around.is_missing)
        spec = self._spec(name)
        if spec is None:
            return _Location(self._ending(name), is_missing=True)
        inner = spec.submodule_search_locations
        folders = [pathlib.Path(place).resolve() for place in inner or ()]
        files = [pathlib.Path(spec.origin).resolve()] if spec.has_location and spec.origin else []
        package = name if inner is not None else top
        return _Location(
            [(file, package) for file in files if file.is_file() and self.is_own(file)],
            [folder for folder in folders if self.is_own(folder)],
        )

    def _spec(self, name: str) -> importlib.machinery.ModuleSpec | None:
        """Return the spec that Python would find for a module, without importing anything."""
        if name not in self._specs:
            self._specs[name] = self._found(name)
        return self._specs[name]

    def _found(self, name: str) -> importlib.machinery.ModuleSpec | None:
        top, _, _ = name.rpartition(".")
        if top:
            around = self._spec(top)
            inner = None if around is None else around.submodule_search_locations
            return None if inner is None else _in(name, list(inner))
        spec = _in(name, self._search_path)
        if spec is not None:
            return spec
        try:  # the module may be built in, or be provided by the finder of an editable install
            return importlib.util.find_spec(name)
        except (ValueError, ImportError):
            return None

    def below(self, package: str) -> list[str]:
        """Return the package's name, and its direct submodules if it belongs to the project."""
        spec = self._spec(package)
        inner = None if spec is None else spec.submodule_search_locations
        if not inner or not any(self.is_own(pathlib.Path(place).resolve()) for place in inner):
            return [package]
        return [package, *(f"{package}.{item.name}" for item in pkgutil.iter_modules(inner))]

    def within(self, package: str) -> list[str]:
        """Return the package's name, and its library modules if it belongs to the project."""
        names = [package]
        for folder in self._of(package).folders:
            own = Package(package, folder)
            names += (name for name, file in own.modules.items() if own.entry(file).is_library)
        return names

    def _ending(self, name: str) -> list[tuple[pathlib.Path, str]]:
        """Return the project files that could be this module with a different `sys.path`."""
        if self._by_end is None:
            self._by_end = _by_end(self._root)
        top = name.rpartition(".")[0]
        return [
            (file, name if file.name == "__init__.py" else top)
            for file in self._by_end.get(name, ())
        ]


def names_of(file: pathlib.PurePath) -> list[str]:
    """Return every module name that a Python file may have, given its path in the project.

    >>> names_of(pathlib.PurePath("src/shop/__init__.py"))
    ['src.shop', 'shop']
    """
    parts = list(file.with_suffix("").parts)
    if parts[-1] == "__init__":
        parts.pop()
    return [".".join(parts[start:]) for start in range(len(parts))]


def _by_end(root: pathlib.Path) -> Mapping[str, Collection[pathlib.Path]]:
    found: dict[str, list[pathlib.Path]] = {}
    for path in own_files(root, _SUFFIXES, NO_CODE):
        for module in names_of(_ROOT / path.relative_to(root)):
            found.setdefault(module, []).append(path.resolve())
    return found


def _in(name: str, places: Sequence[str]) -> importlib.machinery.ModuleSpec | None:
    """Find a module as Python's path finder does, but without importing its parent packages."""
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
    """Return whether a package is part of fuzzfarm.

    Its dynamic imports only load names that appear as strings in targets.
    """
    return package.partition(".")[0] == FARM
