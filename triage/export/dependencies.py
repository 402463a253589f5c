"""Finds the direct dependencies of a top-level statement within the code that is copied."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator

from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.export.module_cache import ModuleCache, aliased_module
from fuzzfarm.triage.export.statements import Import, Piece

_PATH_NAMES = ("__file__", "__path__")
_FILES = ("importlib.resources", "importlib_resources", "pkg_resources")


@dataclasses.dataclass(slots=True)
class PieceNeeds:
    """The modules and pieces that a statement depends on, in the order of discovery."""

    modules: dict[str, None] = dataclasses.field(default_factory=dict)
    """The modules that must be imported, even if only for their side effects."""
    pieces: dict[tuple[str, int], None] = dataclasses.field(default_factory=dict)
    """Pairs of a module's name and the index of a piece in it."""


class DependencyCache:
    """A cache of each piece's dependencies.

    Modules at or below `roots` are copied, and all other modules are imported.
    """

    def __init__(self, roots: tuple[str, ...], shelf: ModuleCache) -> None:
        self._roots = roots
        self._shelf = shelf
        self._embedded: dict[str, bool] = {}
        self._effects: dict[str, list[int]] = {}
        self._needs: dict[tuple[str, int], PieceNeeds] = {}

    def embeds(self, module: str) -> bool:
        """Return whether the code of `module` is copied into the test."""
        if module not in self._embedded:
            is_below = any(below(module, root) for root in self._roots)
            self._embedded[module] = is_below or aliased_module(module) is not None
        return self._embedded[module]

    def effects(self, module: str) -> list[int]:
        """Return the indexes of the module's pieces that have import-time side effects."""
        if module not in self._effects:
            pieces = self._shelf.module(module).pieces
            self._effects[module] = [at for at, piece in enumerate(pieces) if piece.effect]
        return self._effects[module]

    def of_name(self, module: str, name: str) -> PieceNeeds:
        """Return the dependencies of `from module import name`; none if the module is not
        copied."""
        needs = PieceNeeds()
        if self.embeds(module):
            self._need(needs, module, name, f"{module}:{name}")
        return needs

    def of_piece(self, module: str, at: int) -> PieceNeeds:
        """Return the dependencies of piece `at`; raise FarmError if it reads its package's
        files."""
        needs = self._needs.get((module, at))
        if needs is None:
            needs = PieceNeeds()
            self._follow(needs, module, self._shelf.module(module).pieces[at])
            self._needs[module, at] = needs
        return needs

    def is_module(self, imported: Import) -> bool:
        """Return whether an import from a copied module refers to a module."""
        return imported.attribute is None or (
            self.embeds(imported.module)
            and not self._shelf.binding(imported.module, imported.attribute)
        )

    def _enter(self, needs: PieceNeeds, name: str) -> None:
        """Add the module and its parent packages to `needs`."""
        parts = name.split(".")
        packages = (".".join(parts[:count]) for count in range(1, len(parts) + 1))
        needs.modules.update((module, None) for module in packages if self.embeds(module))

    def _need(self, needs: PieceNeeds, module: str, name: str, by: str) -> None:
        """Add the definition of `name` in `module`: its pieces, a submodule, or the whole
        module."""
        self._enter(needs, module)
        numbers = self._shelf.binding(module, name)
        needs.pieces.update(((module, at), None) for at in numbers)
        if numbers or name.startswith("__"):
            return
        if self._shelf.module(module).package and self._shelf.has(f"{module}.{name}"):
            self._whole(needs, f"{module}.{name}")
        elif self._shelf.binding(module, "*") or self._shelf.binding(module, "__getattr__"):
            self._whole(needs, module)
        else:
            raise FarmError(f"{by} needs {name!r}, which the source of {module} does not define")

    def _whole(self, needs: PieceNeeds, module: str) -> None:
        self._enter(needs, module)
        count = len(self._shelf.module(module).pieces)
        needs.pieces.update(((module, at), None) for at in range(count))

    def _follow(self, needs: PieceNeeds, module: str, piece: Piece) -> None:
        _require_alone(module, piece)
        if piece.imported is not None:
            self._import(needs, module, piece.imported)
        for inner in piece.inner:
            for imported in inner.imports:
                self._import(needs, module, imported, inside=True)
        for name in piece.named:
            if self.embeds(name):
                self._whole(needs, name)
        for name, attribute in sorted(piece.reads, key=str):
            for number in self._shelf.binding(module, name):
                needs.pieces[module, number] = None
                aliased = self._alias(self._shelf.module(module).pieces[number].imported)
                if aliased is not None and attribute is not None:
                    self._need(needs, aliased, attribute, module)
                elif aliased is not None:
                    self._whole(needs, aliased)
        if self._shelf.binding(module, "*"):
            self._whole(needs, module)

    def _import(
        self, needs: PieceNeeds, module: str, imported: Import, inside: bool = False
    ) -> None:
        if not self.embeds(imported.module):
            return
        self._enter(needs, imported.module)
        for name in self._public_names(module, imported):
            self._need(needs, FARM, name, module)
        if imported.module == FARM and imported.attribute in (None, "*"):
            return  # the whole public API would pull in most of fuzzfarm
        if imported.attribute == "*" or (imported.attribute is None and not imported.renamed):
            self._whole(needs, imported.module)
        elif (aliased := self._alias(imported)) is None and imported.attribute is not None:
            self._need(needs, imported.module, imported.attribute, module)
        elif inside and aliased is not None:
            self._whole(needs, aliased)

    def _public_names(self, module: str, imported: Import) -> list[str]:
        """Return the public names that `module` uses through `import fuzzfarm` or a star import."""
        pieces = self._shelf.module(module).pieces
        binds_farm = imported.module == FARM if imported.renamed else imported.name == FARM
        if imported.module == FARM and imported.attribute == "*":
            used = {name for piece in pieces for name, _ in piece.reads}
        elif imported.attribute is None and binds_farm:
            attribute = re.compile(rf"\b{imported.name}\.(\w+)")
            used = {name for piece in pieces for name in attribute.findall(piece.text)}
        else:
            return []
        return sorted(name for name in used if self._shelf.binding(FARM, name))

    def _alias(self, imported: Import | None) -> str | None:
        """Return the copied module that an import binds, or None.

        Only the attributes that the code reads from that module need to be kept.
        """
        if imported is None or not self.embeds(imported.module) or imported.attribute == "*":
            return None
        if imported.attribute is None:
            return imported.module if imported.renamed else None
        name = f"{imported.module}.{imported.attribute}"
        return name if self.is_module(imported) and self._shelf.has(name) else None


def below(name: str, root: str) -> bool:
    """Return whether the module `name` is `root` or one of its submodules."""
    return name == root or name.startswith(f"{root}.")


def mentioned(piece: Piece) -> Iterator[str]:
    """Yield the names of the modules that the piece imports, including by `import_module`."""
    if piece.imported is not None:
        yield piece.imported.module
    for inner in piece.inner:
        yield from (imported.module for imported in inner.imports)
    yield from piece.named


def _require_alone(module: str, piece: Piece) -> None:
    reads = [name for name, _ in piece.reads if name in _PATH_NAMES]
    reads += [name for name in mentioned(piece) if name.startswith(_FILES)]
    if reads:
        raise FarmError(
            f"{module} reads files from its own folder ({reads[0]}), which a single test file "
            "cannot include: put that data into the code of the check or the adapter"
        )
