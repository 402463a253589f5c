"""The contents of a brief for writing properties. The names of the fields appear in JSON."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.measurement.blockers.results import Rejection, SuiteTest


@dataclasses.dataclass(frozen=True, slots=True)
class PropertyNeed:
    """A public callable that needs a property."""

    name: str
    parameters: str
    promise: str
    """The first paragraph of its docstring."""
    file: str
    line: int
    is_called: bool
    """Whether a property calls it, directly or not."""
    untested: int
    """The statements that it may reach and that no property executes."""
    unvaried: tuple[str, ...]
    """The optional parameters that always have their defaults when properties call it."""
    samples: tuple[str, ...]
    """Recorded calls, as Python code."""


@dataclasses.dataclass(frozen=True, slots=True)
class HeldLaw:
    """A law that held for the recorded calls."""

    kind: str
    subject: str
    title: str
    evidence: str


@dataclasses.dataclass(frozen=True, slots=True)
class Covered:
    """The existing properties, and what they reach of the callables and files in the brief."""

    tests: tuple[SuiteTest, ...]
    callables: tuple[str, ...]
    all_callables: int
    branches: int
    all_branches: int


@dataclasses.dataclass(frozen=True, slots=True)
class Brief:
    """The facts from which a person or an agent starts to write properties."""

    package: str
    base: str | None
    covered: Covered
    callables: tuple[PropertyNeed, ...]
    other_callables: tuple[str, ...]
    """The names of those that need a property less."""
    laws: tuple[HeldLaw, ...]
    rejections: tuple[Rejection, ...]
    notes: tuple[str, ...]
