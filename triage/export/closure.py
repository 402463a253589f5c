"""What a check and an adapter need of the farm's and the user's code, and nothing else of it.

From the two functions on, every name is followed to the top-level statement that binds it, also
through imports, so that only what can be reached is kept. What a module does when it is imported
is kept with it.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Iterable

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.export.dependencies import Needs, Reach, mentioned
from fuzzfarm.triage.export.module_cache import Shelf
from fuzzfarm.triage.export.statements import Import, Module


class Library:
    """Closures that were made, and what they have in common."""

    def __init__(self) -> None:
        self._shelf = Shelf()
        self._reaches: dict[tuple[str, ...], Reach] = {}
        self._closures: dict[object, Closure | FarmError] = {}

    def closure(self, roots: tuple[str, ...], wanted: tuple[tuple[str, str], ...]) -> Closure:
        """The closure of these names, see `Closure`; the same object for the same ones."""
        if roots not in self._reaches:
            self._reaches[roots] = Reach(roots, self._shelf)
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
    """The kept pieces of the modules that are copied; all others are only imported.

    `wanted` are pairs of a module and a name in it: what `from module import name` needs is kept,
    nothing when the module is not to be copied. FarmError when the source of a module cannot be
    had, or when it reads files that lie beside it.
    """

    def __init__(self, wanted: Iterable[tuple[str, str]], reach: Reach, shelf: Shelf) -> None:
        self._reach = reach
        self._shelf = shelf
        self._waiting: list[tuple[str, int]] = []
        self._kept: dict[str, set[int]] = {}
        """Module → numbers of its pieces; a module without any is imported all the same."""
        for module, name in wanted:
            self._keep(reach.of_name(module, name))
            while self._waiting:
                self._keep(reach.of_piece(*self._waiting.pop()))

    @functools.cached_property
    def modules(self) -> list[Module]:
        """The kept modules, by name, with only the kept pieces."""
        return [
            dataclasses.replace(
                self._shelf.module(name),
                pieces=tuple(self._shelf.module(name).pieces[at] for at in sorted(kept)),
            )
            for name, kept in sorted(self._kept.items())
        ]

    @functools.cached_property
    def foreign(self) -> set[str]:
        """Modules that are imported from elsewhere, wherever a kept piece does."""
        return {
            name
            for module in self.modules
            for piece in module.pieces
            for name in mentioned(piece)
            if not self.embeds(name)
        }

    def embeds(self, module: str) -> bool:
        """Whether the code of `module` is taken over."""
        return self._reach.embeds(module)

    def is_module(self, imported: Import) -> bool:
        """Whether a thing imported from an embedded module is itself an embedded module."""
        return self._reach.is_module(imported)

    def _keep(self, needs: Needs) -> None:
        for module in needs.modules:
            if module not in self._kept:
                numbers = self._reach.effects(module)
                self._kept[module] = set(numbers)
                self._waiting += [(module, at) for at in numbers]
        for module, at in needs.pieces:
            if at not in self._kept[module]:
                self._kept[module].add(at)
                self._waiting.append((module, at))
