"""Imports modules by their old names. Both names give the same module object.

There are two kinds of old name. Those in the table of `moved`, such as `fuzzfarm.targets.kinds`,
work in every process. Those without the `fuzzfarm.` prefix, such as `targets.kinds`, work only
after `serve`, and never hide another package: `targets.kinds` is the farm's module only if the
user's own `targets` has no `kinds`.

Every process of the farm imports this module at its start, so slow imports are deferred.
"""

from __future__ import annotations

import os
import sys

from fuzzfarm.targets.support.moved import current_name

TYPE_CHECKING = False  # importing `typing` would delay every process
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import CodeType, ModuleType
    from typing import Any

ROOMS = ("targets", "corpus", "harness", "triage", "reports")
"""The top-level packages of the farm."""
_FARM = "fuzzfarm"
_ROOT = __file__.removesuffix("/targets/support/old_names.py")


class _MovedFinder:
    """The finder of old names below `fuzzfarm`."""

    def find_spec(self, name: str, _path: object, _target: object = None) -> ModuleSpec | None:
        """Return an alias if the module has moved."""
        current = current_name(name)
        return None if current == name else _alias(self, name, current)


class _UnprefixedFinder:
    """The finder of old names without the `fuzzfarm.` prefix."""

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return an alias, unless the name belongs to another package."""
        package = name.partition(".")[0]
        if package not in ROOMS:
            return None
        others = (one for one in sys.meta_path if one is not self and hasattr(one, "find_spec"))
        found = next(filter(None, (one.find_spec(name, path, target) for one in others)), None)
        if found is not None and not _is_ours(found, package):
            return None
        if path is None:  # in a checkout, the farm's top-level folders are on `sys.path` too
            from importlib.machinery import PathFinder

            found = PathFinder.find_spec(name, [entry for entry in sys.path if not _is_farm(entry)])
            if found is not None:
                return found
        return _alias(self, name, current_name(f"{_FARM}.{name}"))


class _AliasLoader:
    """A loader that returns the module which is imported under its current name."""

    def __init__(self, finder: _MovedFinder | _UnprefixedFinder, current: ModuleSpec) -> None:
        self._finder = finder
        self.current = current

    def create_module(self, _spec: ModuleSpec) -> ModuleType:
        """Import the module under its current name."""
        import importlib

        module = importlib.import_module(self.current.name)
        self.current = module.__spec__ or self.current
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Restore the module's `__spec__`, which Python has replaced with that of the alias."""
        module.__spec__ = self.current
        if hasattr(module, "__path__"):
            # A finder ahead of ours, such as pytest's, would find the package's files under their
            # old names and run them a second time.
            _put_first(self._finder)

    def get_code(self, _name: str) -> CodeType | None:
        """Return the module's code, which `python -m OLD_NAME` runs."""
        loader: Any = self.current.loader
        code: CodeType | None = loader.get_code(self.current.name)
        return code


_MOVED = _MovedFinder()
_UNPREFIXED = _UnprefixedFinder()


def serve_moved() -> None:
    """Make old names such as `fuzzfarm.targets.kinds` importable in this process."""
    _put_first(_MOVED)


def serve() -> None:
    """Make old names such as `targets.kinds` importable in this process."""
    if _UNPREFIXED not in sys.meta_path:
        _put_first(_UNPREFIXED)


def real_name(spec: ModuleSpec) -> str:
    """Return the name of the module that importing this spec gives."""
    loader: object = spec.loader
    return loader.current.name if isinstance(loader, _AliasLoader) else spec.name


def _put_first(finder: _MovedFinder | _UnprefixedFinder) -> None:
    # One assignment, so that an import in another thread never misses the finder.
    sys.meta_path[:] = [finder, *(one for one in sys.meta_path if one is not finder)]


def _alias(finder: _MovedFinder | _UnprefixedFinder, name: str, current: str) -> ModuleSpec | None:
    """Return a spec that imports `current` as `name`, or None if there is no such module."""
    import importlib.util
    from importlib.machinery import ModuleSpec

    known = importlib.util.find_spec(current)
    if known is None:
        return None
    loader: Any = _AliasLoader(finder, known)  # no subclass: importlib.abc takes long to import
    is_package = known.submodule_search_locations is not None
    return ModuleSpec(name, loader, origin=known.origin, is_package=is_package)


def _is_ours(spec: ModuleSpec, package: str) -> bool:
    """Return whether a module is in the given top-level package of the farm, following symlinks."""
    locations = [spec.origin] if spec.has_location else [*(spec.submodule_search_locations or ())]
    own = os.path.realpath(f"{_ROOT}/{package}")
    return any(
        f"{os.path.realpath(location or '')}/".startswith(f"{own}/") for location in locations
    )


def _is_farm(entry: str) -> bool:
    """Return whether this entry of `sys.path` is a checkout of the farm."""
    return os.path.exists(f"{entry or '.'}/{_FARM}/{ROOMS[0]}")  # noqa: PTH110 - slow pathlib
