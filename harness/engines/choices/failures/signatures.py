"""Distinguishes the causes of a failure by the jumps that passing test cases take least.

The *signature* of an example consists of the unusual jumps that it needs. A failing test case that
lacks the signature of every known example has another cause. A jump is not needed if a variant of
the example, with another value for one of its simplest choices, fails without it.

Signatures depend on the sample of passing test cases, so they are no part of a crash ID.
Violations, hangs, process crashes and built-in targets are not traced.
"""

from __future__ import annotations

import ast
import dataclasses
import functools
import itertools
import linecache
from collections.abc import Collection, Sequence
from typing import Final

from fuzzfarm.harness.failures.case_report import Cause, SuspectedLine
from fuzzfarm.harness.workers import confinement
from fuzzfarm.harness.workers.instrumentation import spectrum
from fuzzfarm.harness.workers.instrumentation.jumps import Step

MAX_LINES: Final = 8
"""The most suspected lines of an example."""
_ANYWHERE: Final = -1


@dataclasses.dataclass(frozen=True, slots=True)
class Path:
    """The jumps of a failing test case in order, and those of variants that fail just as well."""

    steps: Sequence[Step]
    variants: Sequence[Collection[Step]] = ()


def with_lines(steps: Sequence[Step]) -> list[Step]:
    """Follow each jump with its line alone, which a failure may need however it is reached."""
    both = ((step, (step[0], step[1], _ANYWHERE, step[3])) for step in steps)
    return list(dict.fromkeys(itertools.chain.from_iterable(both)))


class Passing(spectrum.Passing[Step]):
    """The jumps of the traced passing test cases of one test."""

    def signature(self, path: Path) -> frozenset[Step]:
        """Return the jumps that a test case must take to have the same cause as `path`."""
        rarest = self._rarest(path)
        if self._has_exclusive(rarest):
            # After the first jump that only failing test cases take, the others are consequences.
            return frozenset(rarest[:1])
        # Two bugs may need the same rare input, and differ only in a more common operation.
        unusual = (step for step in self._needed(path) if 2 * self.counts[step] <= self.total)
        return frozenset((*rarest, *unusual))

    def cause(self, path: Path) -> Cause:
        """Return the suspected lines of a failing test case."""
        rarest = self._rarest(path)
        if not self._has_exclusive(rarest):
            rarest.reverse()  # the last lines compute the result
        counts = {(step[1], _statement_of(step[1], step[3])): self.counts[step] for step in rarest}
        if len(counts) > MAX_LINES and self.total in counts.values():
            return Cause((), self.total)  # nothing sets these lines apart
        lines = [
            SuspectedLine(
                confinement.original(file), line, linecache.getline(file, line).strip(), passing
            )
            for (file, line), passing in counts.items()
        ]
        return Cause(tuple(lines[:MAX_LINES]), self.total)

    def _needed(self, path: Path) -> list[Step]:
        needed = list(path.steps)
        for variant in path.variants:
            shared = spectrum.shared(needed, variant)
            # A variant without any of the jumps that always fail may have run into another bug.
            if self._has_exclusive(shared) or not self._has_exclusive(needed):
                needed = shared
        return needed

    def _rarest(self, path: Path) -> list[Step]:
        needed = self._needed(path)
        least = min((self.counts[step] for step in needed), default=0)
        return [step for step in needed if self.counts[step] == least]

    def _has_exclusive(self, steps: Sequence[Step]) -> bool:
        """Return whether one of the jumps is in no passing test case."""
        return any(step not in self.counts for step in steps)


def _statement_of(file: str, line: int) -> int:
    """Return the first line of the statement that contains a line."""
    return max((start for start in _statements(file) if start <= line), default=line)


@functools.lru_cache(64)
def _statements(file: str) -> list[int]:
    try:
        tree = ast.parse("".join(linecache.getlines(file)))
    except (SyntaxError, ValueError):  # a template has been compiled to Python
        return []
    return [
        node.lineno for node in ast.walk(tree) if isinstance(node, ast.stmt | ast.ExceptHandler)
    ]
