"""Gives the farm's libraries private copies of packages whose version in the project is unsuitable.

A private copy is imported below `PARENT`, so the usual name remains that of the project's package.
A finder cannot do this, because Python asks none about a module that is already imported. The
import functions are therefore replaced, but only in a project that has such a conflict.
"""

from __future__ import annotations

import builtins
import contextlib
import importlib
import sys
from importlib.machinery import ModuleSpec

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
    from types import FrameType, ModuleType
    from typing import Any

PARENT = "_fuzzfarm_libraries"
_displaced: dict[str, ModuleType | None] = {}
"""The project's modules whose names lead to a copy for the moment; None if not imported yet."""


class Redirection:
    """The replacements of `__import__` and `importlib.import_module`."""

    def __init__(
        self,
        folders: list[str],
        importers: Mapping[str, Collection[str]],
        is_shared: Callable[[str], bool],
    ) -> None:
        """Take the top-level modules in conflict, each with those that need the farm's version.

        `is_shared` returns whether the usual name of a module already leads to the farm's version.
        """
        self._folders, self._importers, self._is_shared = folders, importers, is_shared
        self._prefixes = tuple(f"{folder}/" for folder in folders)
        self._usual_import, self._usual_import_module = builtins.__import__, importlib.import_module

    def install(self) -> None:
        """Redirect the imports of this process from now on."""
        parent = sys.modules[PARENT] = type(sys)(PARENT)
        parent.__spec__ = ModuleSpec(PARENT, None, is_package=True)
        parent.__path__ = parent.__spec__.submodule_search_locations = self._folders
        vars(builtins)["__import__"] = self._import
        vars(importlib)["import_module"] = self._import_module

    def _import(
        self,
        name: str,
        globals: Mapping[str, Any] | None = None,
        locals: Mapping[str, Any] | None = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> ModuleType:
        """Import a module as `__import__` does."""
        try:
            top = name.partition(".")[0] if isinstance(name, str) and level == 0 else ""
            if _displaced and top not in sys.stdlib_module_names and not self._is_lent(globals):
                _restore()
            if top in self._importers and self._needs_copy(top, globals or {}):
                module = self._usual_import(f"{PARENT}.{name}", globals, locals, fromlist)
                if fromlist == []:  # compiled code; a statement passes None or a tuple
                    _displace(name)
                return module if fromlist else sys.modules[f"{PARENT}.{top}"]
            return self._usual_import(name, globals, locals, fromlist, level)
        except BaseException as error:
            _hide_frame(error)
            raise

    def _import_module(self, name: str, package: str | None = None) -> ModuleType:
        """Import a module as `importlib.import_module` does.

        Only a copy's own modules are redirected, because other names may come from the project.
        """
        try:
            _restore()
            if isinstance(name, str):
                top = str(package if name.startswith(".") else name).partition(".")[0]
                if top in self._importers and f"{_caller()}.".startswith(f"{PARENT}.{top}."):
                    if name.startswith("."):
                        package = f"{PARENT}.{package}"
                    else:
                        name = f"{PARENT}.{name}"
            return self._usual_import_module(name, package)
        except BaseException as error:
            _hide_frame(error)
            raise

    def _needs_copy(self, top: str, names: Mapping[str, Any]) -> bool:
        """Return whether the module with these global names gets the private copy of `top`."""
        importer = usual_module(str(names.get("__name__"))).partition(".")[0]
        if importer not in self._importers[top]:
            return False
        if importer != "fuzzfarm" and not self._is_lent(names):
            return False
        return not self._is_shared(top)

    def _is_lent(self, names: Mapping[str, Any] | None) -> bool:
        return str((names or {}).get("__file__")).startswith(self._prefixes)


def usual_module(name: str) -> str:
    """Return the name that a module has if it is no private copy, which crash IDs depend on."""
    return name.removeprefix(f"{PARENT}.")


@contextlib.contextmanager
def usual_name(name: str) -> Iterator[None]:
    """Let a compiled private copy find itself in a block that runs no code under test."""
    if f"{PARENT}.{name}" in sys.modules:
        _displace(name)
    try:
        yield
    finally:
        _restore()


def _displace(name: str) -> None:
    """Give a copy its usual name, at most until the project's next import.

    Compiled code ignores the result of `__import__`, and looks the name up in `sys.modules`.
    """
    _displaced.setdefault(name, sys.modules.get(name))
    sys.modules[name] = sys.modules[f"{PARENT}.{name}"]


def _restore() -> None:
    for name, module in _displaced.copy().items():
        _displaced.pop(name, None)
        if module is None:
            sys.modules.pop(name, None)
        else:
            sys.modules[name] = module


def _caller() -> str:
    """Return the name of the module that called importlib, perhaps to read its resources."""
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        module = str(frame.f_globals.get("__name__"))
        if module != __name__ and module.partition(".")[0] not in sys.stdlib_module_names:
            return module
        frame = frame.f_back
    return ""


def _hide_frame(error: BaseException) -> None:
    """Remove the catching frame from a traceback, where it would change a crash's location."""
    if error.__traceback__ is not None:
        BaseException.with_traceback(error, error.__traceback__.tb_next)
