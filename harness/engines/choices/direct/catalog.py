"""Compiles each strategy once. The tests of a worker share the drawers, and so their finds."""

from __future__ import annotations

import random
from collections.abc import Hashable, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.choices.direct import compounds, primitives
from fuzzfarm.harness.engines.choices.direct.drawers import Drawer
from fuzzfarm.harness.engines.choices.trees import Value
from fuzzfarm.harness.engines.choices.values import Values
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls, strategies

GENERATION: Final = 1000
"""The number of new drawers after which unused ones are forgotten.

A composite may create a strategy for each draw.
"""


class _Entry(NamedTuple):
    drawer: Drawer
    strategy: object = None
    """The strategy, which is kept alive so that no other object reuses its `id`, the key."""


class Catalog:
    """The drawers of recently used strategies.

    Without `keeps_values`, every function of a strategy runs again for each test case.
    """

    def __init__(
        self, rng: random.Random, words: Sequence[Value] = (), *, keeps_values: bool = True
    ) -> None:
        self.rng = rng
        self.words = words
        self.keeps_values = keeps_values
        self._values = Values(rng, words)
        self._known_words = len(words)
        self._recent: dict[Hashable, _Entry] = {}
        self._older: dict[Hashable, _Entry] = {}

    @property
    def values(self) -> Values:
        """The mutator of single values, which knows the words of all imported modules."""
        if len(self.words) != self._known_words:
            self._values = Values(self.rng, self.words)
            self._known_words = len(self.words)
        return self._values

    def drawer(self, strategy: Any) -> Drawer:
        """Return the drawer of a strategy."""
        key = id(strategy)
        if entry := self._recent.get(key):
            return entry.drawer
        return self._add(key, self._older.get(key) or _Entry(self._compile(strategy), strategy))

    def primitive(self, kind: str, constraints: calls.Constraints) -> Drawer:
        """Return the drawer of a choice."""
        key = calls.key_of(kind, constraints)
        if entry := self._recent.get(key):
            return entry.drawer
        return self._add(key, self._older.get(key) or _Entry(primitives.BY_KIND[kind](constraints)))

    def _add(self, key: Hashable, entry: _Entry) -> Drawer:
        if len(self._recent) >= GENERATION:
            self._older = self._recent
            self._recent = {}
        self._recent[key] = entry
        return entry.drawer

    def _compile(self, strategy: Any) -> Drawer:
        shape = strategies.shape_of(strategies.unwrapped(strategy))
        if isinstance(shape, strategies.Primitive):
            return self.primitive(*calls.constraints_of(shape.draw))
        return compounds.BY_SHAPE[type(shape)](shape, self)
