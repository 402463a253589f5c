"""Finds and parses each module once for all crashes of an export."""

from __future__ import annotations

import importlib.util
import pathlib
from collections.abc import Callable, Mapping
from importlib.machinery import ModuleSpec

from fuzzfarm import _EXPORTS
from fuzzfarm.targets.discovery.registry import BUILT_IN, FARM
from fuzzfarm.targets.support import old_names
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.export.statements import Module, parse


class ModuleCache:
    """A cache of parsed modules, and of the pieces that bind each name in them."""

    def __init__(self) -> None:
        self._modules: dict[str, Module] = {}
        self._binding: dict[str, dict[str, list[int]]] = {}
        self._there: dict[str, bool] = {}

    def module(self, name: str) -> Module:
        """Return the parsed module; raise FarmError if its source is not available."""
        if name not in self._modules:
            self._modules[name] = self._stand_in(name) or _read(name)
        return self._modules[name]

    def _stand_in(self, name: str) -> Module | None:
        """Return plain imports in place of a module that relies on fuzzfarm's import machinery.

        An exported test has neither the lazy public names nor the import hook for old module names.
        """
        if name == FARM:
            return _reexporting(name, _EXPORTS, package=True)
        if name in (BUILT_IN, f"{FARM}.harness"):
            return _reexporting(name, {}, package=True)
        current = aliased_module(name)
        if current is None:
            return None
        module = self.module(current)
        names = sorted({bound for piece in module.pieces for bound in piece.binds})
        return _reexporting(name, dict.fromkeys(names, current), package=module.package)

    def binding(self, module: str, name: str) -> list[int]:
        """Return the indexes of the pieces of `module` that bind `name`."""
        if module not in self._binding:
            numbers: dict[str, list[int]] = {}
            for number, piece in enumerate(self.module(module).pieces):
                for bound in piece.binds:
                    numbers.setdefault(bound, []).append(number)
            self._binding[module] = numbers
        return self._binding[module].get(name, [])

    def has(self, module: str) -> bool:
        """Return whether a module of this name exists."""
        if module not in self._there:
            self._there[module] = _is_there(module)
        return self._there[module]


def aliased_module(name: str) -> str | None:
    """Return the farm's module that an old name stands for, or None for any other name."""
    if name.partition(".")[0] not in (FARM, *old_names.ROOMS):
        return None
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError):
        return None
    current = name if spec is None else old_names.real_name(spec)
    return current if current != name and current.startswith(f"{FARM}.") else None


def _reexporting(name: str, origins: Mapping[str, str], *, package: bool) -> Module:
    """Return a module that only imports each name from its origin."""
    source = "".join(f"from {origin} import {bound}\n" for bound, origin in origins.items())
    return parse(name, source, package)


def _is_there(module: str) -> bool:
    try:
        return importlib.util.find_spec(module) is not None
    except (ImportError, ValueError):
        return False


def _source_of(name: str, spec: ModuleSpec) -> str | None:
    """Return the module's source from its loader, or from its file, as pytest's loader has none."""
    get_source: Callable[[str], str | None] | None = getattr(spec.loader, "get_source", None)
    if get_source is not None:
        return get_source(name)
    if spec.origin is None or not spec.origin.endswith(".py"):
        return None
    return importlib.util.decode_source(pathlib.Path(spec.origin).read_bytes())


def _read(name: str) -> Module:
    """Read and parse a module's source. Only its parent packages are imported."""
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError):
        spec = None
    if spec is None:
        raise FarmError(f"module {name!r} is not installed: install the target's requirements")
    package = spec.submodule_search_locations is not None
    try:
        source = _source_of(name, spec)
        if source is None and not (package and spec.origin is None):
            raise FarmError(
                f"module {name!r} ({spec.origin}) has no Python source to copy into a test"
            )
        return parse(name, source or "", package)
    except (ImportError, SyntaxError, UnicodeDecodeError, OSError) as error:
        raise FarmError(f"the source of {name!r} cannot be read: {error}") from error
