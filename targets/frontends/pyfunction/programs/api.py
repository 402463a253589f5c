"""Imports the public modules of a package, and lists the callables that they offer."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import importlib
import inspect
import pathlib
import pkgutil
import sys
import types
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.operators import SPECIAL
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, GET, METHOD, SET
from fuzzfarm.targets.support.errors import FarmError, summary
from fuzzfarm.targets.support.inventory import package_files
from fuzzfarm.targets.support.inventory.package_files import MOST_MODULES
from fuzzfarm.targets.support.inventory.roles import Role
from fuzzfarm.targets.support.inventory.signs import is_gateway
from fuzzfarm.targets.toolkit.references import import_module

MOST_HEIRS: Final = 12
"""The number of classes for which one method is examined separately."""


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
    definer: type | None = None
    """The class whose body has the method: the owner, or one of its bases."""

    @property
    def attribute(self) -> str:
        """The last part of the name."""
        return self.name.rpartition(":")[2].rpartition(".")[2]

    @property
    def definition(self) -> Hashable:
        """A value that is equal for a method in all classes that inherit it."""
        if self.definer is None:
            return self.key
        return id(self.definer), self.kind, self.attribute

    @property
    def key(self) -> str:
        """The same as `Step.key`."""
        return f"{self.name}=" if self.kind == SET else self.name


@dataclasses.dataclass(slots=True)
class _Body:
    """The public methods and properties that one class defines itself."""

    definer: type
    attributes: list[str]
    unlisted: set[str]
    """The attributes that `Api.members` lacks so far."""
    heirs: list[type] = dataclasses.field(default_factory=list)
    """The known classes among this one and its subclasses."""


class Inspection:
    """A block that looks at foreign code, and so runs it. An error there ends only the block."""

    def __init__(self, on_error: Callable[[str], object]) -> None:
        """`on_error` receives the reason for which the callable is left out."""
        self._on_error = on_error

    def __enter__(self) -> None:
        return None

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        if isinstance(error, FarmError) or not isinstance(error, Exception | SystemExit):
            return False
        self._on_error(f"cannot be inspected ({summary(error)})")
        return True


class Api:
    """The public callables of the modules `own` at or below `root`, with their shortest names."""

    def __init__(self, root: str, own: Sequence[str], *, is_whole: bool) -> None:
        """Import the root, or raise FarmError. With `is_whole`, import its submodules, too."""
        self._prefixes = tuple(f"{name}." for name in own)
        self.unimportable: dict[str, str] = {}
        """The error of each public module that cannot be imported."""
        self.left_out: dict[str, str] = {}
        """The reason for each module with a public name that is not called."""
        self.uninspectable: dict[str, str] = {}
        """The reason for each public name that has raised an error when it was looked at."""
        self._own_modules: dict[str, bool] = {}
        self.modules = [(root, import_module(root, root))]
        """The modules with their names, which some of them overwrite in `__name__`."""
        if is_whole:
            self._import_submodules(root)
        self._root = root
        self.names: dict[int, str] = {}
        """The name of each public function and class, by its `id`."""
        self.members: dict[str, Member] = {}
        """The callables by key. A method is listed for only one of the classes that have it."""
        self._classes: dict[str, type] = {}
        self._exported: set[str] = set()
        self._bodies: dict[int, _Body] = {}
        self._add_modules()

    def inspecting(self, name: str) -> Inspection:
        """Return the context in which to look at a callable, which lists it after an error."""
        return Inspection(functools.partial(self.uninspectable.setdefault, name))

    def is_own(self, thing: object) -> bool:
        """Return whether the code under test, apart from its tests, defines a function or class."""
        try:
            module = getattr(thing, "__module__", None)
        except Exception:  # a lazy object may need a context, as Flask's `request` does
            return False
        return type(module) is str and self.is_own_module(module)

    def is_own_module(self, name: str) -> bool:
        """Return whether a module belongs to the code under test, and not to its tests."""
        if name not in self._own_modules:
            is_own = f"{name}.".startswith(self._prefixes)
            is_named = f"{self._root}.".startswith(f"{name}.") or f"{name}." in self._prefixes
            if is_own and not is_named:
                file = _attribute_of(sys.modules.get(name), "__file__") or ""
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
        with self.inspecting(name):
            if isinstance(thing, type):
                self._add_class(name, thing, is_exported=is_exported)
            else:
                self.members[name] = Member(CALL, name, thing, None, is_exported)

    def _add_class(self, name: str, thing: type, *, is_exported: bool) -> None:
        hash(thing)  # the search keeps classes in dictionaries, which a metaclass may prevent
        if not issubclass(thing, enum.Enum) and not inspect.isabstract(thing):
            self.members[name] = Member(CALL, name, thing, None, is_exported)
        self._classes[name] = thing
        if is_exported:
            self._exported.add(name)
        new: list[str] = []
        for body in self._bodies_of(thing):
            body.heirs.append(thing)
            inherited = {key for key in body.unlisted if _definer(thing, key) is body.definer}
            body.unlisted -= inherited
            new += inherited
        for attribute in sorted(new):
            self.members.update((member.key, member) for member in self._named(name, attribute))

    def member(self, key: str) -> Member | None:
        """Return a callable by its key, which may name any class that inherits a method."""
        if key in self.members:
            return self.members[key]
        class_name, _, attribute = key.removesuffix("=").rpartition(".")
        return next(
            (found for found in self._named(class_name, attribute) if found.key == key), None
        )

    def of_class(self, owner: type) -> list[Member]:
        """Return the methods and properties of a known class, including the inherited ones."""
        name = self.names.get(id(owner))
        if name is None:
            return []
        attributes = sorted({key for body in self._bodies_of(owner) for key in body.attributes})
        return [member for attribute in attributes for member in self._named(name, attribute)]

    def heirs(self, member: Member) -> Sequence[type]:
        """Return the known classes that have a method, or that override it."""
        return () if member.definer is None else self._bodies[id(member.definer)].heirs

    def inherited_by(self, heir: type, member: Member) -> Member | None:
        """Return a method as a member of a known class, or None if that does not inherit it."""
        found = self.member(f"{self.names[id(heir)]}.{member.key.rpartition('.')[2]}")
        return found if found and found.definer is member.definer else None

    def spellings(self, member: Member) -> Iterator[Member]:
        """Yield a callable, and then the same one as a member of each other class that has it."""
        yield member
        others = (heir for heir in self.heirs(member) if heir is not member.owner)
        yield from filter(None, (self.inherited_by(heir, member) for heir in others))

    def method_names(self, most_heirs: int = sys.maxsize) -> Iterator[str]:
        """Yield the names of the methods in each class. Further heirs of a class get only one."""
        for body in self._bodies.values():
            for index, heir in enumerate(body.heirs):
                attributes = body.attributes if index < most_heirs else body.attributes[:1]
                yield from (f"{self.names[id(heir)]}.{attribute}" for attribute in attributes)

    def _import_submodules(self, root: str) -> None:
        folders = _folders_of(self.modules[0][1])
        if not folders:
            return
        package = package_files.Package(root, pathlib.Path(folders[0]))
        for parent, module in self.modules:
            children = []
            with self.inspecting(parent):
                children = _children(module)
            for child in children:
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
                    except BaseException as error:  # it may need a package, exit, or skip a test
                        if _is_interruption(error):
                            raise
                        self.unimportable[name] = summary(error)

    def offered_by(self, home: str, module: types.ModuleType) -> Iterator[str]:
        """Yield the public names of a module: its own functions and classes, and its constants."""
        if listed := _listed(module):
            yield from listed
            return
        # A module that merely imports a helper from a private one does not offer it.
        offers_imports = home == self._root or bool(_folders_of(module))
        for name, thing in [*getattr(module, "__dict__", {}).items()]:
            if name.startswith("_"):
                continue
            if callable(thing):
                if not self.is_own(thing):
                    continue
                if offers_imports or _attribute_of(thing, "__module__") == home:
                    yield name
            elif offers_imports and name.isupper() and name != "TYPE_CHECKING" and len(name) > 1:
                yield name

    def _add_modules(self) -> None:
        offers: dict[int, Member] = {}
        for home, module in self.modules:
            is_exported = home == self._root or bool(_listed(module))
            for name in self.offered_by(home, module):
                with self.inspecting(f"{home}:{name}"):
                    thing = getattr(module, name, None)
                    if id(thing) not in offers and self.is_own(thing) and _is_callable(thing):
                        offers[id(thing)] = Member(CALL, f"{home}:{name}", thing, None, is_exported)
        for offer in sorted(offers.values(), key=_exported_bases_first):
            self.add(offer.name, offer.function, is_exported=offer.is_exported)
        positions = {identity: index for index, identity in enumerate(offers)}

        def position(member: Member) -> int:
            return positions[id(member.function if member.owner is None else member.owner)]

        self.members = {
            member.key: member for member in sorted(self.members.values(), key=position)
        }

    def _bodies_of(self, owner: type) -> Iterator[_Body]:
        for base in filter(self.is_own, owner.__mro__):
            if id(base) not in self._bodies:
                attributes = []
                for key in [*vars(base)]:
                    with self.inspecting(f"{base.__module__}:{base.__qualname__}.{key}"):
                        if any(_operations(base, base, key)):
                            attributes.append(key)
                self._bodies[id(base)] = _Body(base, attributes, set(attributes))
            yield self._bodies[id(base)]

    def _named(self, class_name: str, attribute: str) -> Iterator[Member]:
        """Yield the method with a name, or the getter and the setter of a property."""
        owner = self._classes.get(class_name)
        if owner is None:
            return
        definer = _definer(owner, attribute)
        is_exported = class_name in self._exported
        if id(definer) in self._bodies and attribute in self._bodies[id(definer)].attributes:
            for kind, function in _operations(owner, definer, attribute):
                yield Member(
                    kind, f"{class_name}.{attribute}", function, owner, is_exported, definer
                )


def _exported_bases_first(offer: Member) -> tuple[bool, int]:
    """Return the sort key that decides for which class an inherited method is listed."""
    is_class = issubclass(type(offer.function), type)
    depth = len(offer.function.__mro__) if is_class else 0
    return not offer.is_exported, depth


def _definer(owner: type, attribute: str) -> type:
    """Return the class from which another gets an attribute, or `object` if there is none."""
    for base in owner.__mro__:
        if attribute in base.__dict__:
            return base
    return object


def _operations(owner: type, definer: type, attribute: str) -> Iterator[tuple[str, Any]]:
    """Yield the kind of step and the function for each public use of a class's attribute."""
    if attribute[:1] == "_" and attribute not in SPECIAL:
        return
    if isinstance(owner, enum.EnumType) and attribute not in dir(owner):
        return
    found = vars(definer)[attribute]
    if isinstance(found, staticmethod | classmethod):
        with contextlib.suppress(Exception):  # a class property may work only in subclasses
            yield CALL, getattr(owner, attribute)
    elif isinstance(found, property):
        yield GET, found.fget
        if found.fset:
            yield SET, found.fset
    elif isinstance(found, functools.cached_property):
        yield GET, found.func
    elif inspect.isroutine(found) and callable(found) and not _is_application(found):
        yield METHOD, found


def _listed(module: types.ModuleType) -> list[str]:
    """Return the names in `__all__`, unless it only lists submodules or constants."""
    try:
        names = [name for name in getattr(module, "__all__", ()) if type(name) is str]
    except Exception:  # a lazy module may raise anything for a name that it lacks
        return []
    for name in names:
        try:
            if callable(getattr(module, name, None)):
                return names
        except Exception:  # such a name is listed as one that cannot be inspected
            return names
    return []


def _attribute_of(module: object, name: str) -> Any:
    """Return an attribute, or None. A lazy module may raise any error for one that it lacks."""
    try:
        return getattr(module, name, None)
    except Exception:
        return None


def _folders_of(module: types.ModuleType) -> list[str]:
    return [folder for folder in _attribute_of(module, "__path__") or () if type(folder) is str]


def _is_interruption(error: BaseException) -> bool:
    """Return whether the user or one of fuzzfarm's time limits has raised an error."""
    if isinstance(error, Exception):
        return False
    return isinstance(error, KeyboardInterrupt) or type(error).__module__.startswith("fuzzfarm.")


def _children(package: types.ModuleType) -> list[str]:
    """Return the public names of a package's modules, also in folders without `__init__.py`."""
    folders = _folders_of(package)
    names = {found.name for found in pkgutil.iter_modules(folders)}
    names.update(
        file.parent.name for folder in folders for file in pathlib.Path(folder).glob("*/*.py")
    )
    # A namespace may hold further namespaces.
    if folders and _attribute_of(package, "__file__") is None:
        inner = (path for folder in folders for path in pathlib.Path(folder).glob("*/"))
        names.update(path.name for path in inner if any(path.rglob("__init__.py")))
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
    if type(thing).__module__.startswith("_pytest."):  # a fixture fails if it is called directly
        return False
    return inspect.isroutine(thing) and not inspect.ismethod(thing) and not _is_application(thing)
