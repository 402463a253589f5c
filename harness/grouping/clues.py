"""The common form of all evidence: a clue is one fact that several crashes share."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence

from fuzzfarm.harness.crashes.crash import Crash


@dataclasses.dataclass(frozen=True, slots=True)
class SuspiciousLine:
    """A line of the subject that is probably involved in a bug. `code` may be empty."""

    file: str
    line: int
    code: str


@dataclasses.dataclass(frozen=True, slots=True)
class Clue:
    """A fact that holds for each of the crashes with these IDs, and suggests one cause.

    `fact` completes a sentence whose subject is the crashes, such as "fail in one line of f".
    """

    crashes: frozenset[str]
    fact: str


Source = Callable[[Sequence[Crash]], list[Clue]]
"""A function that finds one kind of clue among crashes of one target and package."""
