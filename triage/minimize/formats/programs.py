"""Minimizes a program: its steps, its options and its values."""

from __future__ import annotations

import dataclasses
from typing import Any

from fuzzfarm.targets.frontends.pyfunction.programs.program import Path, Program, dumps, loads
from fuzzfarm.targets.frontends.pyfunction.programs.shrinking import Shrinker
from fuzzfarm.triage.minimize.problem import Pass, Problem


@dataclasses.dataclass(frozen=True, slots=True)
class Programs:
    """The passes for programs."""

    def order(self, case: bytes) -> Any:
        """Return a sort key that prefers few steps, or None for a damaged program."""
        program = loads(case)
        if program is None:
            return None
        return len(program.steps), len(case), case

    def passes(self) -> tuple[Pass[bytes], ...]:
        """Return the one pass, which repeats itself."""
        return (steps_and_values,)


def steps_and_values(problem: Problem[bytes]) -> None:
    """Remove steps, options and items, and shorten long texts."""
    if program := loads(problem.current):
        Shrinker(program, lambda smaller: problem.is_interesting(dumps(smaller)), _unchanged).run()


def _unchanged(program: Program, path: Path) -> list[Any]:
    """Keep a short number or text, which the worker has already moved towards the tests."""
    value = program.at(path)
    if type(value) is list:
        return []
    return [value]
