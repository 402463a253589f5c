"""The owed outcomes of violations, from which `explaining/` writes its calls and its test."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.toolkit.owed import Owed
from fuzzfarm.targets.wasm.inputs.planted import Planted, Value


@dataclasses.dataclass(frozen=True)
class RejectsFlaw(Owed):
    """The flaw for which a loader must reject the input."""

    flaw: str


@dataclasses.dataclass(frozen=True)
class Accepts(Owed):
    """The proposals of a valid input that a loader must accept."""

    proposals: frozenset[str]


@dataclasses.dataclass(frozen=True)
class Respelled(Owed):
    """A rejected module, and what distinguishes it from an accepted one with the same meaning."""

    rejected: bytes
    change: str


@dataclasses.dataclass(frozen=True)
class Exposes(Owed):
    """A value that the result for an example must show more often than `by_chance` times."""

    case: Planted
    value: Value
    by_chance: int


@dataclasses.dataclass(frozen=True)
class Distinguishes(Owed):
    """An example, and another module that must give a different result."""

    case: Planted
    other: bytes


@dataclasses.dataclass(frozen=True)
class Ends(Owed):
    """The number of items that a loader's iterator must not reach."""

    most: int
