"""The settings of a subject that is an atheris harness."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence

from fuzzfarm.targets.toolkit.front_ends import Settings


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class HarnessSettings(Settings):
    """The facts that were read from a harness's source and its options."""

    path: str
    module: str = ""
    """The name that the harness's module gets in place of `__main__`."""
    tested: Sequence[str] = ()
    """The modules under test, without those of the standard library."""
    scaffolding: Sequence[str] = ()
    """The modules whose execution does not show that the code under test was reached."""
    arguments: Sequence[str] = ()
    """The harness's own command-line arguments."""
    flags: Mapping[str, int] = dataclasses.field(default_factory=dict)
    given: Sequence[str] = ()
    """The names of the `flags` that the command line sets."""
    seeds: Sequence[str] = ()
    format: str = ""
    has_mutator: bool = False
    entry: str = ""
    """The name of the function under test, by which example inputs are found."""
