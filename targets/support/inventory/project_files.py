"""Finds the packages of a project and of its workspace, and the role of any file in it."""

from __future__ import annotations

import functools
import os
import pathlib
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.foreign_folders import is_foreign, own_files
from fuzzfarm.targets.support.inventory import declarations, roles
from fuzzfarm.targets.support.inventory.file_kinds import kind_of
from fuzzfarm.targets.support.inventory.package_files import BY_FORMAT, MIGRATION, PRIVATE, Package
from fuzzfarm.targets.support.inventory.roles import Entry, Role

_USUAL_FOLDERS: Final = ("src", "lib", "python")
_DEPTH: Final = 3
"""The number of levels that are searched for the projects of a repository without a workspace."""
_FUZZERS: Final = frozenset(("atheris", "fuzzfarm"))
_LIKE_TESTS: Final = Entry(Role.TEST, "it is named like a test or example, and no package uses it")
_UNUSED: Final = Entry(Role.SCRIPT, "it is outside the packages, and none of them imports it")
_SAMPLE: Final = Entry(Role.SCRIPT, "it is an example or a sample site for another package")
_OWN: Final = Entry(Role.PUBLIC, "it is where the project keeps its code")


class Inventory:
    """The files below `root`. The answers are cached, so make a new one after the files change."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root = root

    @property
    def public_packages(self) -> list[Package]:
        """The packages and single modules that the project and its members offer."""
        return [package for package, entry in self._tops.items() if entry.role is Role.PUBLIC]

    @property
    def libraries(self) -> list[Package]:
        """The public packages, the private ones, and the other top-level code that they import."""
        return [package for package in self._tops if self._entry_of(package).is_library]

    @property
    def code(self) -> list[Package]:
        """All top-level code apart from the tests."""
        return [package for package in self._tops if self._entry_of(package).role is not Role.TEST]

    def internals_of(self, name: str) -> list[Package]:
        """Return the top-level code that a package imports, and that no user is meant to."""
        found = [package for package in self._tops if f"{name}.".startswith(f"{package.name}.")][:1]
        others = [
            it for it, entry in self._tops.items() if entry.role in (Role.INTERNAL, Role.SCRIPT)
        ]
        for importer in found:
            found += [it for it in others if it not in found and importer.depends_on(it.name)]
        return found[1:]

    def package_of(self, file: pathlib.Path) -> Package | None:
        """Return the innermost top-level package or module that a file belongs to."""
        paths = (path for path in (file, *file.parents) if path in self._by_location)
        return next((self._by_location[path] for path in paths), None)

    def entry(self, file: pathlib.Path) -> Entry:
        """Return the role of a file below the root, which may have been deleted."""
        relative = file.relative_to(self.root)
        package = self.package_of(file)
        if ".fuzzfarm" in relative.parts:
            return Entry(Role.DOCUMENT, "it is a triage decision or a kept input")
        top = self._entry_of(package) if package else _UNUSED
        if package and top.is_library:
            entry = package.entry(file)
            is_plain = entry.role is Role.PUBLIC
            return (
                top
                if is_plain and (top.role is not Role.PUBLIC or file == package.location)
                else entry
            )
        if roles.suggests_tests(relative):
            return _LIKE_TESTS
        return BY_FORMAT.get(kind_of(relative), top)

    def files(self) -> Iterator[pathlib.Path]:
        """Yield all files, without hidden folders, environments and build results."""
        return own_files(self.root)

    def _entry_of(self, package: Package) -> Entry:
        entry = self._tops[package]
        if not entry.is_library and package in self._importers:
            return Entry(Role.INTERNAL, f"{self._importers[package]} imports it")
        return entry

    @functools.cached_property
    def _by_location(self) -> dict[pathlib.Path, Package]:
        return {package.location: package for package in self._tops}

    @functools.cached_property
    def _importers(self) -> dict[Package, str]:
        """For the top-level code that only its use makes a library, one package that imports it."""
        importers: dict[Package, str] = {}
        library = [package for package, entry in self._tops.items() if entry.is_library]
        for importer in library:
            for package in self._tops:
                if package not in library and importer.depends_on(package.name):
                    importers[package] = importer.name
                    library.append(package)
        return importers

    @functools.cached_property
    def _tops(self) -> dict[Package, Entry]:
        """The top-level code of all projects, with its role if no other package imports it."""
        declared = declarations.read(self.root)
        tops = _of_project(self.root, declared)
        members = declared.members
        if not members:
            public = (package for package, entry in tops.items() if entry.role is Role.PUBLIC)
            has_package = any(package.location.is_dir() for package in public)
            nested = _nested_projects(self.root, _DEPTH)
            # Next to the project's own package, another one may be a template or a sample.
            members = [folder for folder in nested if not has_package or _is_installed(folder)]
        for member in members:
            if member != self.root and member not in declared.excluded:
                tops |= _of_project(member, declarations.read(member))
        unique = {package.location: package for package in tops}
        return {package: tops[package] for package in unique.values()}


def _of_project(root: pathlib.Path, declared: declarations.Declarations) -> dict[Package, Entry]:
    """Return the top-level code of one project, without that of its members."""
    if (root / "__init__.py").is_file() and root.name.isidentifier():
        has_inner = any((root / name / "__init__.py").is_file() for name in declared.names)
        if not has_inner:
            return {Package(root.name, root): _OWN}
    named = (root / name for name in (*declared.folders, *_USUAL_FOLDERS) if ".." not in name)
    inner = [path for path in named if path.is_dir() and not (path / "__init__.py").is_file()]
    folders = [path for path in dict.fromkeys((root, *inner)) if path.is_relative_to(root)]
    tops: dict[Package, Entry] = {}
    for folder in folders:
        for path in sorted(folder.glob("[!.]*")):
            if path not in folders and _is_code(path):
                for package in _below_namespace(path):
                    tops[package] = _top_level_entry(package, path, declared)
    # Next to a package, a loose file or a folder without `__init__.py` is usually a script.
    ranks = {
        package: _rank(package, root)
        for package, entry in tops.items()
        if entry.role is Role.PUBLIC
    }
    best = min((*ranks.values(), _NAMESPACE))
    for package, rank in ranks.items():
        if rank > best and tops[package] is _OWN:
            tops[package] = _UNUSED
    public = [package for package, entry in tops.items() if entry.role is Role.PUBLIC]
    for package in public:
        if tops[package] is _OWN and _is_sample(package, public):
            tops[package] = _SAMPLE
    return tops


def _is_sample(package: Package, public: list[Package]) -> bool:
    """Return whether a package is a site or an example that shows how to use another one."""
    others = [other for other in public if other != package and not roles.names_sample(other.name)]
    if others and (package.location / "manage.py").is_file():
        return True
    is_named = roles.names_sample(package.name)
    return is_named and any(package.depends_on(other.name) for other in others)


_PACKAGE, _MODULE, _NAMESPACE, _FOLDER = range(4)


def _rank(package: Package, root: pathlib.Path) -> int:
    """Return a number that is lower for the forms that libraries usually have."""
    if package.location.is_file():
        return _MODULE
    top = package.import_root / package.name.partition(".")[0]
    if package.import_root != root or (top / "__init__.py").is_file():
        return _PACKAGE
    return _NAMESPACE if any(top.glob("*/__init__.py")) else _FOLDER


def _top_level_entry(
    package: Package, top: pathlib.Path, declared: declarations.Declarations
) -> Entry:
    is_declared = {top.stem.lower(), package.name.lower().replace(".", "_")} & declared.names
    if top.name.startswith("_"):
        return PRIVATE if top.stem != "__main__" else _UNUSED
    if is_declared and top.name not in ("test", "tests"):
        return Entry(Role.PUBLIC, "the project's metadata names it")
    if roles.names_tests(top.name):
        # A Django project may have an app `samples`, which only its settings name.
        return (
            _LIKE_TESTS
            if "test" in top.name and Package(top.stem, top).holds_tests(top)
            else _UNUSED
        )
    if top.name in declared.targets or (top.is_file() and package.signs(top).uses(_FUZZERS)):
        return Entry(Role.SCRIPT, "it defines a fuzz target")
    if roles.names_tool(top.name):
        return _UNUSED
    if top.is_file() and package.signs(top).starts_on_import:
        return Entry(Role.SCRIPT, "importing it runs a program")
    return MIGRATION if package.has_only_migrations else _OWN


def _is_code(path: pathlib.Path) -> bool:
    if not path.name.removesuffix(".py").isidentifier() or path.name == "__init__.py":
        return False
    if not path.is_dir():
        return path.suffix == ".py"
    try:
        if (path / "__init__.py").is_file():
            return True
        if is_foreign(path) or declarations.has_metadata(path):
            return False
        patterns = ("*.py", "*/*.py", "*/*/__init__.py")
        has_code = any(any(path.glob(pattern)) for pattern in patterns)
        return has_code and not any(map(declarations.has_metadata, path.glob("*/")))
    except PermissionError:  # such as the volume of a container
        return False


def _below_namespace(path: pathlib.Path) -> list[Package]:
    """Return the packages inside a namespace, which other distributions share, or else itself."""
    whole = [Package(path.stem, path)]
    if not path.is_dir() or any(path.glob("*.py")):
        return whole
    inner = sorted(file.parent for file in path.glob("*/__init__.py"))
    return [Package(f"{path.name}.{folder.name}", folder) for folder in inner] or whole


def _nested_projects(folder: pathlib.Path, depth: int) -> Iterator[pathlib.Path]:
    for path in sorted(folder.glob("[!.]*/")):
        if (
            roles.names_tests(path.name)
            or roles.names_tool(path.name)
            or roles.names_copy(path.name)
        ):
            continue
        if path.is_symlink() or not os.access(path, os.X_OK) or is_foreign(path):
            continue
        if (path / ".git").exists():  # a submodule or a clone belongs to somebody else
            continue
        if declarations.has_metadata(path):
            yield path
        elif depth > 1 and not (path / "__init__.py").is_file():
            yield from _nested_projects(path, depth - 1)


def _is_installed(project: pathlib.Path) -> bool:
    """Return whether an editable installation puts a project's code on the search path."""
    return any(pathlib.Path(entry).is_relative_to(project) for entry in sys.path)
