"""The arguments of the kept programs, as material for the calls of functions that have none."""

from __future__ import annotations

import collections
import random
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, KnownProgram
from fuzzfarm.harness.engines.programs.model.sites import ValueSite
from fuzzfarm.targets.frontends.pyfunction.programs.program import REF, Value, tag_of, within

MOST_VALUES: Final = 200
"""The number of values that are kept for each name and type."""


class RelatedValues:
    """The values with which calls have returned, by the names of their parameters and callables."""

    def __init__(self, knowledge: Knowledge, rng: random.Random) -> None:
        self._knowledge, self._rng = knowledge, rng
        self._values: dict[str, dict[type, list[Value]]] = collections.defaultdict(dict)
        """The values by name and type. The empty name has those of all parameters."""

    def add(self, sample: KnownProgram) -> None:
        """Keep the arguments of a program's last call that need no earlier step."""
        steps = sample.program.steps
        callee = steps[-1].name.replace(":", ".").rpartition(".")[2]
        for path, value, kind, site in self._knowledge.places(sample, len(steps) - 1):
            if len(path) > 2 or any(tag_of(part) == REF for _, part in within(value)):
                continue
            for name in (site.name, f"{callee}()", ""):
                kept = self._values[name].setdefault(kind, [])
                if value not in kept:
                    kept.append(value)
                if len(kept) > MOST_VALUES:
                    del kept[self._rng.randrange(MOST_VALUES)]

    def arguments(self, known: KnownCallable, used: tuple[str, ...]) -> dict[int | str, Value]:
        """Return values for some required parameters. `used` has the names in the callable's code.

        They come from a parameter of the same name, from a function that it calls, or from any.
        """
        rng, signature, given = self._rng, known.signature, {}
        for site in signature.required:
            names = [site.name, *(f"{name}()" for name in used)]
            fitting = []
            if rng.random() < 0.8:
                fitting = self._fitting(site, names)
            if not fitting:
                fitting = self._fitting(site, [""])
            if fitting and rng.random() < 0.8:
                slot: int | str = site.name
                if site in signature.positional:
                    slot = signature.positional.index(site) + known.offset
                given[slot] = site.limited(rng.choice(rng.choice(fitting)))
        return given

    def _fitting(self, site: ValueSite, names: list[str]) -> list[list[Value]]:
        groups = (pair for name in names for pair in self._values.get(name, {}).items())
        return [kept for kind, kept in groups if site.is_unknown or site.takes(kind, kept[0])]
