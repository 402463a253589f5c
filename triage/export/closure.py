"""Finds the code of fuzzfarm and of the user's target that a check and an adapter depend on.

Starting from these two functions, each name is followed through imports to the top-level statement
that binds it, so that only reachable code is kept. Statements with import-time side effects are
kept with their module.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Iterable

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import IS_LINUX
from fuzzfarm.triage.export.dependencies import DependencyCache, PieceNeeds, mentioned
from fuzzfarm.triage.export.module_cache import ModuleCache
from fuzzfarm.triage.export.statements import Import, Module

_PORTABLE = "fuzzfarm.targets.support.platform.portable"


class ClosureCache:
    """A cache of closures and parsed modules, shared by all tests of one export."""

    def __init__(self) -> None:
        self._shelf = ModuleCache()
        self._reaches: dict[tuple[str, ...], DependencyCache] = {}
        self._closures: dict[object, Closure | FarmError] = {}

    def closure(self, roots: tuple[str, ...], wanted: tuple[tuple[str, str], ...]) -> Closure:
        """Return the `Closure` of these names. Equal arguments return the same object."""
        if roots not in self._reaches:
            self._reaches[roots] = DependencyCache(roots, self._shelf)
        if (roots, wanted) not in self._closures:
            try:
                made: Closure | FarmError = Closure(wanted, self._reaches[roots], self._shelf)
            except FarmError as error:
                made = error
            self._closures[roots, wanted] = made
        found = self._closures[roots, wanted]
        if isinstance(found, FarmError):
            raise found
        return found


class Closure:
    """The top-level statements ("pieces") that must be copied into a stand-alone test.

    `wanted` holds (module, name) pairs. Everything that `from module import name` needs is kept,
    unless the module is imported instead of copied. The constructor raises FarmError if a module
    has no source, or if it reads files from its own folder.
    """

    def __init__(
        self, wanted: Iterable[tuple[str, str]], reach: DependencyCache, shelf: ModuleCache
    ) -> None:
        self._reach = reach
        self._shelf = shelf
        self._waiting: list[tuple[str, int]] = []
        self._kept: dict[str, set[int]] = {}
        """The indexes of the kept pieces by module. A module without any is still imported."""
        for module, name in wanted:
            self._keep(reach.of_name(module, name))
            while self._waiting:
                self._keep(reach.of_piece(*self._waiting.pop()))

    @functools.cached_property
    def modules(self) -> list[Module]:
        """The kept modules, sorted by name, each with only its kept pieces."""
        return [
            dataclasses.replace(
                self._shelf.module(name),
                pieces=tuple(self._shelf.module(name).pieces[at] for at in sorted(kept)),
            )
            for name, kept in sorted(self._kept.items())
        ]

    @functools.cached_property
    def foreign(self) -> set[str]:
        """The names of the modules that the kept code imports and that are not copied."""
        return {
            name
            for module in self.modules
            if not IS_LINUX or module.name != _PORTABLE  # Linux never imports it
            for piece in module.pieces
            for name in mentioned(piece)
            if not self.embeds(name)
        }

    def embeds(self, module: str) -> bool:
        """Return whether the code of `module` is copied into the test."""
        return self._reach.embeds(module)

    def is_module(self, imported: Import) -> bool:
        """Return whether an import from a copied module refers to a module."""
        return self._reach.is_module(imported)

    def _keep(self, needs: PieceNeeds) -> None:
        for module in needs.modules:
            if module not in self._kept:
                numbers = self._reach.effects(module)
                self._kept[module] = set(numbers)
                self._waiting += [(module, at) for at in numbers]
        for module, at in needs.pieces:
            if at not in self._kept[module]:
                self._kept[module].add(at)
                self._waiting.append((module, at))
