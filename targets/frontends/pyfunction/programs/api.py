"""Imports the public modules of a package, and lists the callables that they offer."""

from __future__ import annotations

import dataclasses
import enum
import functools
import importlib
import inspect
import pathlib
import pkgutil
import sys
import types
from collections.abc import Iterator, Sequence
from typing import Any

from fuzzfarm.targets.frontends.pyfunction.programs.operators import SPECIAL
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, GET, METHOD, SET
from fuzzfarm.targets.support.errors import one_line
from fuzzfarm.targets.support.inventory import package_files
from fuzzfarm.targets.support.inventory.package_files import MOST_MODULES
from fuzzfarm.targets.support.inventory.roles import Role
from fuzzfarm.targets.support.inventory.signs import is_gateway
from fuzzfarm.targets.toolkit.references import import_module


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class Member:
    """A function, constructor, method or property."""

    kind: str
    """The kind of step that calls it."""
    name: str
    function: Any
    owner: type | None = None
    is_exported: bool = False
    """Whether the package's top level or an `__all__` offers the function or its class."""

    @property
    def key(self) -> str:
        """The same as `Step.key`."""
        return f"{self.name}=" if self.kind == SET else self.name


class Api:
    """The public callables of the modules `own` at or below `root`, with their shortest names."""

    def __init__(self, root: str, own: Sequence[str], *, is_whole: bool) -> None:
        """Import the root, or raise FarmError. With `is_whole`, import its submodules, too."""
        self._prefixes = tuple(f"{name}." for name in own)
        self.unimportable: dict[str, str] = {}
        """The error of each public module that cannot be imported."""
        self.left_out: dict[str, str] = {}
        """The reason for each module with a public name that is not called."""
        self._own_modules: dict[str, bool] = {}
        self.modules = [(root, import_module(root, root))]
        """The modules with their names, which some of them overwrite in `__name__`."""
        if is_whole:
            self._import_submodules(root)
        self._root = root
        self.names: dict[int, str] = {}
        """The name of each public function and class, by its `id`."""
        self.members: dict[str, Member] = {}
        for name, module in self.modules:
            self._add_module(name, module)

    def is_own(self, thing: object) -> bool:
        """Return whether the code under test, apart from its tests, defines a function or class."""
        module = getattr(thing, "__module__", None)
        return isinstance(module, str) and self.is_own_module(module)

    def is_own_module(self, name: str) -> bool:
        """Return whether a module belongs to the code under test, and not to its tests."""
        if name not in self._own_modules:
            is_own = f"{name}.".startswith(self._prefixes)
            is_named = f"{self._root}.".startswith(f"{name}.") or f"{name}." in self._prefixes
            if is_own and not is_named:
                file = getattr(sys.modules.get(name), "__file__", None) or ""
                is_own = not package_files.is_test(name, file)
            self._own_modules[name] = is_own
        return self._own_modules[name]

    def name_of(self, thing: Any) -> str | None:
        """Return a name by which a function or class can be imported, or None."""
        if id(thing) in self.names:
            return self.names[id(thing)]
        qualname = getattr(thing, "__qualname__", None)
        if not (self.is_own(thing) and isinstance(qualname, str)):
            return None
        found: Any = sys.modules.get(thing.__module__)
        for part in qualname.split("."):
            found = getattr(found, part, None)
        return f"{thing.__module__}:{qualname}" if found is thing else None

    def add(self, name: str, thing: Any, *, is_exported: bool = False) -> None:
        """Add a function, or a class with its methods and properties, unless it is known."""
        if id(thing) in self.names:
            return
        self.names[id(thing)] = name
        if not isinstance(thing, type):
            self.members[name] = Member(CALL, name, thing, None, is_exported)
            return
        if not issubclass(thing, enum.Enum) and not inspect.isabstract(thing):
            self.members[name] = Member(CALL, name, thing, None, is_exported)
        for kind, attribute, function in self._of_class(thing):
            member = Member(kind, f"{name}.{attribute}", function, thing, is_exported)
            self.members[member.key] = member

    def _import_submodules(self, root: str) -> None:
        folders = [*getattr(self.modules[0][1], "__path__", ())]
        if not folders:
            return
        package = package_files.Package(root, pathlib.Path(folders[0]))
        for parent, module in self.modules:
            for child in _children(module):
                name = f"{parent}.{child}"
                entry = package.entry_of_module(name)
                if entry.role is not Role.PUBLIC:
                    if entry != package_files.AMONG_TESTS:
                        self.left_out[name] = entry.reason
                elif len(self.modules) >= MOST_MODULES:
                    self.left_out[name] = f"a run takes {MOST_MODULES} modules; name a subpackage"
                else:
                    try:
                        self.modules.append((name, importlib.import_module(name)))
                    except (Exception, SystemExit) as error:  # it may need an optional package
                        self.unimportable[name] = f"{type(error).__name__}: {one_line(error)}"

    def offered_by(self, home: str, module: types.ModuleType) -> Iterator[str]:
        """Yield the public names of a module: its own functions and classes, and its constants."""
        if listed := _listed(module):
            yield from listed
            return
        # A module that merely imports a helper from a private one does not offer it.
        offers_imports = home == self._root or hasattr(module, "__path__")
        for name, thing in [*vars(module).items()]:
            if name.startswith("_"):
                continue
            if callable(thing):
                if self.is_own(thing) and (offers_imports or thing.__module__ == home):
                    yield name
            elif offers_imports and name.isupper() and name != "TYPE_CHECKING" and len(name) > 1:
                yield name

    def _add_module(self, home: str, module: types.ModuleType) -> None:
        is_exported = home == self._root or bool(_listed(module))
        for name in self.offered_by(home, module):
            thing = getattr(module, name, None)
            if self.is_own(thing) and _is_callable(thing):
                self.add(f"{home}:{name}", thing, is_exported=is_exported)

    def _of_class(self, owner: type) -> Iterator[tuple[str, str, Any]]:
        for attribute in dir(owner):
            definer = next((base for base in owner.__mro__ if attribute in vars(base)), None)
            if not self.is_own(definer) or (attribute[:1] == "_" and attribute not in SPECIAL):
                continue
            found = vars(definer)[attribute]
            if isinstance(found, staticmethod | classmethod):
                yield CALL, attribute, getattr(owner, attribute)
            elif isinstance(found, property):
                yield GET, attribute, found.fget
                if found.fset:
                    yield SET, attribute, found.fset
            elif isinstance(found, functools.cached_property):
                yield GET, attribute, found.func
            elif inspect.isroutine(found) and callable(found) and not _is_application(found):
                yield METHOD, attribute, found


def _listed(module: types.ModuleType) -> list[str]:
    """Return the names in `__all__`, unless it only lists submodules or constants."""
    listed = getattr(module, "__all__", None)
    if not isinstance(listed, list | tuple):
        return []
    names = [name for name in listed if type(name) is str]
    if any(callable(getattr(module, name, None)) for name in names):
        return names
    return []


def _children(package: types.ModuleType) -> list[str]:
    """Return the public names of a package's modules, also in folders without `__init__.py`."""
    folders = [*getattr(package, "__path__", ())]
    names = {found.name for found in pkgutil.iter_modules(folders)}
    names.update(
        file.parent.name for folder in folders for file in pathlib.Path(folder).glob("*/*.py")
    )
    return sorted(name for name in names if name.isidentifier() and not name.startswith("_"))


def _is_application(function: object) -> bool:
    """Return whether a function takes HTTP requests, which only the target `api` can make."""
    if not isinstance(function, types.FunctionType):
        return False
    names = function.__code__.co_varnames[: function.__code__.co_argcount]
    if names[:1] == ("self",):
        names = names[1:]
    return is_gateway(names)


def _is_callable(thing: object) -> bool:
    if isinstance(thing, type):
        is_protocol = getattr(thing, "_is_protocol", False) or hasattr(thing, "__required_keys__")
        return not (is_protocol or issubclass(thing, BaseException | type))
    return inspect.isroutine(thing) and not inspect.ismethod(thing) and not _is_application(thing)
