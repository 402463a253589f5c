"""Rows of inputs that one process runs: fewer inputs first, then each of them smaller."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any

from fuzzfarm.targets.toolkit import input_sequences
from fuzzfarm.triage.minimize.passes.sequences import blocks, windows
from fuzzfarm.triage.minimize.problem import Pass, Problem, compose
from fuzzfarm.triage.minimize.search import shortlex

Inputs = tuple[bytes, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Rows:
    """The format of a row; `passes_of_one` make a single input smaller, in the order of `key`."""

    passes_of_one: tuple[Pass[bytes], ...]
    key: Callable[[bytes], Any] = shortlex
    """Sort key of one input, less for a smaller one; None for bytes that are no input."""
    name: str = "inputs"

    def parse(self, case: bytes) -> Inputs:
        """The inputs; a single one stands for itself."""
        return input_sequences.split(case)

    def dumps(self, shape: Inputs) -> bytes:
        """The row as text; ValueError for none at all."""
        if not shape:
            raise ValueError("a row has inputs")
        return input_sequences.joined(shape)

    def order(self, case: bytes) -> Any:
        """A key that is less for fewer inputs, and then for smaller ones; None for no row."""
        keys = tuple(map(self.key, self.parse(case)))
        return None if None in keys else (len(keys), keys)

    def passes(self) -> tuple[Pass[bytes], ...]:
        """All passes, coarse to fine."""
        return (compose(self, blocks), compose(self, windows), compose(self, self._each))

    def _each(self, problem: Problem[Inputs]) -> None:
        for at in reversed(range(len(problem.current))):
            for pass_ in self.passes_of_one:
                compose(_One(problem.current, at), pass_)(problem)


@dataclasses.dataclass(frozen=True, slots=True)
class _One:
    """One input of a row; all others stay."""

    row: Inputs
    at: int
    name: str = "one input"

    def parse(self, case: Inputs) -> bytes:
        if len(case) != len(self.row):
            raise ValueError("another row")
        return case[self.at]

    def dumps(self, shape: bytes) -> Inputs:
        return (*self.row[: self.at], shape, *self.row[self.at + 1 :])
