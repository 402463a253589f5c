"""Undoes a test's patches of the standard library for as long as the farm's own code runs.

Tests replace `open`, `os`, `pathlib` and the clocks, with pyfakefs, freezegun or `mock.patch`. The
farm works in the same process, and has to write real files and read real clocks. It must not call
a mock either, because the test may count the calls.

Nothing is undone before the first call of `remember`.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import operator
import pathlib
import sys
import types
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final, ParamSpec, TypeVar

_STANDARD: Final = (
    "os", "posixpath", "genericpath", "io", "pathlib", "pathlib._local", "tempfile", "fcntl",
    "time", "json", "hashlib", "gzip", "linecache", "tokenize", "traceback",
)  # fmt: skip
"""The modules that the farm calls while a test's fixtures are active."""
_BUILT_IN: Final = ("open", "print")
_IMPORTERS: Final = (
    "fuzzfarm.",
    "hypothesis.database",
    "hypothesis.configuration",
    "hypothesis.internal.charmap",
)
"""The modules whose imported names pyfakefs and freezegun replace as well."""
_IMPORTED: Final = (types.ModuleType, types.FunctionType, types.BuiltinFunctionType, type)
_DELETED: Final = object()

_P = ParamSpec("_P")
_R = TypeVar("_R")
_Patch = tuple[Callable[[str, Any], None], str, Any]
"""A function that sets or deletes a name, the name, and the value that the test gave it."""


class _Namespace:
    """The original values of some names in a module, a class or a dictionary."""

    def __init__(self, owner: Any, names: Iterable[str]) -> None:
        self._owner = owner
        self._now: Mapping[str, Any] = owner if isinstance(owner, dict) else vars(owner)
        self._originals = {name: self._now.get(name, _DELETED) for name in names}
        # A patch of an inherited method adds a name to the class.
        self._absent = self._originals.keys() - self._now.keys()
        self._read = operator.itemgetter(*self._originals.keys() - self._absent)
        self._values = self._read(self._now)

    def restore(self, patches: list[_Patch]) -> None:
        """Give each name its original value, and add the replaced values to `patches`."""
        try:
            if self._read(self._now) == self._values and self._now.keys().isdisjoint(self._absent):
                return  # the usual case, at the speed of C
        except KeyError:
            pass
        for name, original in self._originals.items():
            value = self._now.get(name, _DELETED)
            if value is not original:
                patches.append((self._set, name, value))
                self._set(name, original)

    def _set(self, name: str, value: Any) -> None:
        owner = self._owner
        if value is _DELETED:
            (operator.delitem if isinstance(owner, dict) else delattr)(owner, name)
        else:
            (operator.setitem if isinstance(owner, dict) else setattr)(owner, name, value)


class _Importers:
    """The names that hundreds of modules have imported, which are compared all at once."""

    def __init__(self) -> None:
        self._namespaces: list[dict[str, Any]] = []
        self._names: list[str] = []
        self._originals: list[Any] = []

    def add(self, namespace: dict[str, Any], name: str) -> None:
        """Record the original value of a name."""
        self._namespaces.append(namespace)
        self._names.append(name)
        self._originals.append(namespace[name])

    def restore(self, patches: list[_Patch]) -> None:
        """Give each name its original value, and add the replaced values to `patches`."""
        values = list(map(dict.get, self._namespaces, self._names, itertools.repeat(_DELETED)))
        if all(map(operator.is_, values, self._originals)):
            return  # the usual case, at the speed of C
        for namespace, name, original, value in zip(
            self._namespaces, self._names, self._originals, values, strict=False
        ):
            if value is not original:
                patches.append((functools.partial(_set_item, namespace), name, value))
                namespace[name] = original


def _set_item(namespace: dict[str, Any], name: str, value: Any) -> None:
    if value is _DELETED:
        del namespace[name]
    else:
        namespace[name] = value


_standard: Final[list[_Namespace]] = []
_importers: Final = _Importers()
_known: Final[set[str]] = set()


def remember() -> None:
    """Record the originals in newly imported modules. Call this only while no patch is active."""
    if not _standard:
        modules = [name for name in _STANDARD if name in sys.modules]
        _standard.append(_Namespace(vars(sys.modules["builtins"]), _BUILT_IN))
        _standard.append(_Namespace(sys.modules, modules))
        methods = [name for name in dir(pathlib.Path) if not name.startswith("_")]
        _standard.append(_Namespace(pathlib.Path, methods))
        for name in modules:
            now = vars(sys.modules[name])
            _standard.append(_Namespace(now, _imported_names(now)))
    for new in sys.modules.keys() - _known:
        _known.add(new)
        if new.startswith(_IMPORTERS) and ".tests." not in new:
            now = getattr(sys.modules.get(new), "__dict__", {})
            for imported in _imported_names(now):
                if _is_from_standard(now[imported]):
                    _importers.add(now, imported)


def _imported_names(namespace: Mapping[str, Any]) -> list[str]:
    return [name for name, value in namespace.items() if issubclass(type(value), _IMPORTED)]


def _is_from_standard(value: Any) -> bool:
    module_name = value.__name__ if isinstance(value, types.ModuleType) else value.__module__
    return module_name in _STANDARD or module_name == "posix"


class Patches:
    """A context manager that undoes the test's patches. `applied` restores them inside it."""

    def __init__(self) -> None:
        self._undone: list[_Patch] = []

    @property
    def has_undone(self) -> bool:
        """Whether any patch is waiting for `apply`."""
        return bool(self._undone)

    def undo(self) -> None:
        """Restore the originals, and keep what replaced them. This runs after every test case."""
        before = len(self._undone)
        for namespace in _standard:
            namespace.restore(self._undone)
        if len(self._undone) > before:
            _importers.restore(self._undone)

    def apply(self) -> None:
        """Reapply the patches that `undo` removed."""
        undone, self._undone = self._undone, []
        for assign, name, value in undone:
            assign(name, value)

    def __enter__(self) -> None:
        # There is no shortcut here: a signal may arrive when patches are half applied or undone.
        for namespace in _standard:
            namespace.restore(self._undone)
        _importers.restore(self._undone)

    def __exit__(self, *_error: object) -> None:
        self.apply()

    @contextlib.contextmanager
    def applied(self) -> Iterator[None]:
        """Run the test's code with its patches, including those that it adds or removes."""
        self.apply()
        try:
            yield
        finally:
            self.undo()


def unpatched(function: Callable[_P, _R]) -> Callable[_P, _R]:
    """Decorate a function of the farm that may be called from inside a test case."""

    @functools.wraps(function)
    def call(*arguments: _P.args, **named: _P.kwargs) -> _R:
        with Patches():
            return function(*arguments, **named)

    return call
