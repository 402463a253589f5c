"""Gives each file of one package its role, whether the package is checked out or installed."""

from __future__ import annotations

import functools
import pathlib
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.foreign_folders import own_files
from fuzzfarm.targets.support.inventory import roles
from fuzzfarm.targets.support.inventory.declarations import has_metadata
from fuzzfarm.targets.support.inventory.file_kinds import Kind, is_compiled, kind_of
from fuzzfarm.targets.support.inventory.roles import Entry, Role
from fuzzfarm.targets.support.inventory.signs import Signs

MOST_MODULES: Final = 400
"""The number of a package's public modules that one job imports."""
AMONG_TESTS: Final = Entry(Role.TEST, "it is in a folder of tests")
PRIVATE: Final = Entry(Role.INTERNAL, "its name is private")
MIGRATION: Final = Entry(Role.SCRIPT, "it migrates a database")
BY_FORMAT: Final = {
    Kind.ALL: Entry(Role.BUILD, "it holds settings or compiled code"),
    Kind.NOTHING: Entry(Role.DOCUMENT, "only people and tools read it"),
    Kind.TEXT: Entry(Role.DOCUMENT, "it is a document outside the packages"),
    Kind.DATA: Entry(Role.DATA, "code may read it"),
}


class Package:
    """The package or single module `name`, whose folder or file is `location`."""

    def __init__(self, name: str, location: pathlib.Path) -> None:
        self.name, self.location = name, location
        self._signs: dict[pathlib.Path, Signs] = {}
        self._test_folders: dict[pathlib.Path, bool] = {}

    @property
    def import_root(self) -> pathlib.Path:
        """The folder from which it is imported."""
        return self.location.parents[self.name.count(".")]

    @functools.cached_property
    def modules(self) -> dict[str, pathlib.Path]:
        """The source file of each module, by its name."""
        return {self.module_of(file): file for file in _sources(self.location)}

    def module_of(self, file: pathlib.Path) -> str:
        """Return the name of the module in one of its files or folders."""
        parts = [part.removesuffix(".py") for part in file.relative_to(self.location).parts]
        return ".".join((self.name, *parts)).removesuffix(".__init__")

    def signs(self, file: pathlib.Path) -> Signs:
        """Return the source of one of its modules."""
        if file not in self._signs:
            self._signs[file] = Signs(file, self.module_of(file))
        return self._signs[file]

    def entry_of_module(self, name: str) -> Entry:
        """Return the role of a submodule. One without source is judged by its position."""
        path = self.location.joinpath(*name.removeprefix(self.name).split("."))
        if name != self.name and not (path / "__init__.py").is_file():
            file = path.with_name(f"{path.name}.py")
            if file.is_file() or not path.is_dir():
                return self.entry(file)
        return self.entry(path / "__init__.py")

    def entry(self, file: pathlib.Path) -> Entry:
        """Return the role of one of its files."""
        if file.suffix != ".py":
            kind = kind_of(file.relative_to(self.location.parent))
            if self._is_among_tests(file) and file.with_name("__init__.py") not in self._importers:
                return AMONG_TESTS
            if kind is Kind.ALL and not (is_compiled(file) or has_metadata(file.parent)):
                kind = Kind.DATA  # no installer reads a package's own `constraints.txt`
            return BY_FORMAT[Kind.DATA if kind is Kind.TEXT else kind]
        entry = self._by_content(file)
        if not entry.is_library and file in self._importers:
            return Entry(Role.INTERNAL, f"{self._importers[file]} imports it")
        return entry

    @functools.cached_property
    def imports(self) -> frozenset[str]:
        """The names that its public and internal modules import."""
        files = (file for file in self.modules.values() if self.entry(file).is_library)
        return frozenset(name for file in files for name in self.signs(file).imports)

    def depends_on(self, package: str) -> bool:
        """Return whether it imports from a package, other than one of the standard library."""
        if package in sys.stdlib_module_names:
            return False
        return any(f"{name}.".startswith(f"{package}.") for name in self.imports)

    def _by_content(self, file: pathlib.Path) -> Entry:
        """Return the role of a module that no other one imports."""
        relative, signs = file.relative_to(self.location), self.signs(file)
        names = self.module_of(file).removeprefix(self.name).split(".")[1:]
        if self._is_among_tests(file):
            return AMONG_TESTS
        if names and roles.names_tests(file.name) and signs.has_tests:
            return Entry(Role.TEST, "it defines tests")
        if signs.is_migration:
            return MIGRATION
        if "__main__" in names or not all(name.isidentifier() for name in names):
            return Entry(Role.SCRIPT, "it is not meant to be imported")
        if any(name.startswith("_") for name in names):
            return PRIVATE
        if any(map(roles.names_copy, relative.parts[:-1])):
            return Entry(Role.INTERNAL, "it is in a folder for the code of other projects")
        is_loose = len(names) > 1 and not file.with_name("__init__.py").is_file()
        if is_loose or roles.suggests_tests(relative) or any(map(roles.names_program, names)):
            if signs.has_exports and not signs.starts_on_import:
                return Entry(Role.PUBLIC, "it has __all__")
            if signs.acts_on_import:
                return Entry(Role.SCRIPT, "importing it runs a program")
            if signs.is_entry_point:
                return Entry(Role.SCRIPT, "it is the entry point of a program")
        return Entry(Role.PUBLIC, f"users of {self.name} can import it")

    def _is_among_tests(self, file: pathlib.Path) -> bool:
        folders = file.relative_to(self.location).parents[:-1]
        named = (self.location / folder for folder in folders if roles.names_tests(folder.name))
        return any(map(self.holds_tests, named))

    @property
    def has_only_migrations(self) -> bool:
        """Whether it is a folder of migrations, without any other code."""
        signs = (self.signs(file) for file in _sources(self.location))
        answers = (module.is_migration for module in signs if module.text.strip())
        return next(answers, False) and all(answers)

    def holds_tests(self, folder: pathlib.Path) -> bool:
        """Return whether a folder that is named like tests, or a single file, has any."""
        if folder not in self._test_folders:
            # A subpackage `samples` may have tests of its own, which does not make it one.
            is_plain = folder.name in ("test", "tests") or folder.is_file()
            files = _sources(folder) if is_plain else sorted(folder.glob("*.py"))
            self._test_folders[folder] = any(
                (is_plain and roles.is_collected(file)) or self.signs(file).has_tests
                for file in files
            )
        return self._test_folders[folder]

    @functools.cached_property
    def _importers(self) -> dict[pathlib.Path, str]:
        """For each seeming test or program that the library imports, one module that does."""
        others = {
            name: file
            for name, file in self.modules.items()
            if not self._by_content(file).is_library
        }
        importers: dict[pathlib.Path, str] = {}
        library = [name for name in self.modules if name not in others]
        # Importing a module also imports its packages, so the outermost names are enough.
        outermost = (name for name in others if name.rpartition(".")[0] not in others)
        last_names = {name.rpartition(".")[2] for name in outermost}
        for importer in library:
            signs = self.signs(self.modules[importer])
            if not signs.may_import(last_names):
                continue
            for imported in sorted({*signs.imports, *signs.lazy_imports}):
                for name in with_parents(imported):
                    if name in others:
                        importers[others.pop(name)] = importer
                        library.append(name)
        return importers


def with_parents(name: str) -> Iterator[str]:
    """Yield the modules that importing one runs: its packages, outermost first, and itself."""
    parts = name.split(".")
    return (".".join(parts[: count + 1]) for count in range(len(parts)))


def is_test(module: str, file: str) -> bool:
    """Return whether an imported module is a test. Outside a package, its name has to decide."""
    path = pathlib.Path(file)
    depth = module.count(".") + (path.stem == "__init__")
    if not roles.suggests_tests(pathlib.PurePath(*path.parts[-max(depth + 1, 2) :])):
        return False
    if not 0 < depth <= len(path.parents):
        return path.parent.name in ("test", "tests") or Signs(path, module).has_tests
    top = path.parents[depth - 1]
    return top.name in ("test", "tests") or _imported_package(top).entry(path).role is Role.TEST


@functools.cache
def _imported_package(folder: pathlib.Path) -> Package:
    return Package(folder.name, folder)


def _sources(location: pathlib.Path) -> Iterator[pathlib.Path]:
    if location.is_file():
        yield location
    yield from own_files(location, ".py")
