"""The facts that a violation carries, from which `explaining/` writes its calls and its test."""

from __future__ import annotations

from typing import NamedTuple

from fuzzfarm.targets.wasm.inputs.planted import Planted, Value


class Rejects(NamedTuple):
    """The flaw for which a loader must reject the input."""

    flaw: str


class Accepts(NamedTuple):
    """The proposals of a valid input that a loader must accept."""

    proposals: frozenset[str]


class Respelled(NamedTuple):
    """A rejected module, and what distinguishes it from an accepted one with the same meaning."""

    rejected: bytes
    change: str


class Agree(NamedTuple):
    """Two ways of loading that must give the same verdict."""

    first: str
    second: str


class Exposes(NamedTuple):
    """A value that the result for an example must show more often than `by_chance` times."""

    case: Planted
    value: Value
    by_chance: int


class Distinguishes(NamedTuple):
    """An example, and another module that must give a different result."""

    case: Planted
    other: bytes


class Ends(NamedTuple):
    """The number of items that a loader's iterator must not reach."""

    most: int


class Unboxed(NamedTuple):
    """A host action that must return a plain value, or None for null."""

    method: str
    is_null: bool
