"""Repeats the examples of differences on both versions, in clean processes without coverage."""

from __future__ import annotations

import contextlib
import functools
import itertools
import pathlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.programs.differences.comparisons import DifferingProgram, Side
from fuzzfarm.harness.revisions.versions import start
from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import Ended, OtherVersion
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import (
    HANG,
    SLOWER,
    Difference,
    ProgramOutcome,
)

HASH_SEEDS: Final = "001"
"""The hash seed of each round."""
MORE_SEEDS: Final = "23456"
"""Those of the further rounds for values that differ only in their order, as sets may."""
HANG_S: Final = 2.0
"""The CPU time after which a program hangs."""
ENDED: Final = "the process ends"
"""The name of the error for a program that ends its process."""


class Confirmed(NamedTuple):
    """A difference that both versions have repeated."""

    difference: Difference
    before: ProgramOutcome
    after: ProgramOutcome

    @property
    def wholes(self) -> list[Any]:
        """The result or the argument that differs, before and after."""
        slot, both = self.difference.slot, (self.before, self.after)
        if slot is None:
            return [outcome.result for outcome in both]
        return [dict(outcome.arguments)[slot] for outcome in both]

    @property
    def is_order(self) -> bool:
        """Whether the values have the same contents in another order."""
        old, new = (sorted(values.written(whole)) for whole in self.wholes)
        return self.difference.mismatch is not None and old == new


def confirmed(
    groups: Sequence[tuple[Sequence[DifferingProgram], int]],
    sides: tuple[Side, Side],
    aliases: Mapping[str, str],
    log: pathlib.Path,
) -> list[list[tuple[DifferingProgram, Confirmed]]]:
    """Return the findings that repeat, given some of each group and the number that is wanted.

    The versions take turns, so a result that depends on the time cannot repeat on both. Raise
    FarmError if a version cannot run.
    """
    kept: list[list[tuple[DifferingProgram, Confirmed]]] = [[] for _ in groups]
    if not groups:
        return kept
    for number, seed in enumerate(HASH_SEEDS + MORE_SEEDS):
        if number and not any(_is_due(found, number) for some in kept for _, found in some):
            break
        with contextlib.ExitStack() as stack:
            versions = [
                stack.enter_context(contextlib.closing(start(side, log, seed))) for side in sides
            ]
            for version in versions:
                version.answer()
            compare = functools.partial(_compared, versions=versions, aliases=aliases)
            for some, (findings, wanted) in zip(kept, groups, strict=True):
                if number:
                    some[:] = _repeating(some, number, compare)
                else:
                    tried = ((finding, compare(finding)) for finding in findings)
                    some.extend(
                        itertools.islice(((one, found) for one, found in tried if found), wanted)
                    )
    return kept


def _is_due(found: Confirmed, number: int) -> bool:
    """Return whether a difference takes part in a round."""
    if _slow_as_one(found.difference.direction) == SLOWER:
        return number < 2
    return number < len(HASH_SEEDS) or found.is_order


def _repeating(
    some: Sequence[tuple[DifferingProgram, Confirmed]],
    number: int,
    compare: Callable[[DifferingProgram], Confirmed | None],
) -> list[tuple[DifferingProgram, Confirmed]]:
    kept, has_sets = [], False
    for finding, first in some:
        again = compare(finding) if _is_due(first, number) else first
        is_same = again is not None and again.difference.mismatch == first.difference.mismatch
        # With another hash seed the values may be other ones, unless only their order differs.
        if is_same or (again and number > 1 and not first.is_order):
            kept.append((finding, first))
        else:
            has_sets |= first.is_order
    return [pair for pair in kept if not (has_sets and pair[1].is_order)]


def _slow_as_one(direction: str) -> str:
    return SLOWER if direction == HANG else direction


def _compared(
    finding: DifferingProgram, versions: Sequence[OtherVersion], aliases: Mapping[str, str]
) -> Confirmed | None:
    """Return the difference of a program, if it has the direction that the worker has seen."""
    request = [(finding.program.encode(errors="surrogatepass"), HANG_S)], dict(aliases), True
    for version in versions:
        version.ask(request, 4 * HANG_S, is_last=True)
    answers = [version.answer() for version in versions]
    if isinstance(answers[0], Ended):
        return None
    before = ProgramOutcome(*answers[0][0])
    if isinstance(answers[1], Ended):
        after = _of_end(answers[1], before)
    else:
        after = ProgramOutcome(*answers[1][0])
    difference = outcomes.compared(before, after)
    if difference is None or _slow_as_one(difference.direction) != _slow_as_one(finding.direction):
        return None
    return Confirmed(difference, before, after)


def _of_end(end: Ended, before: ProgramOutcome) -> ProgramOutcome:
    if end.is_late:
        return ProgramOutcome(outcomes.STOPPED, before.step, cpu_s=HANG_S)
    return ProgramOutcome(outcomes.FAILED, before.step, [ENDED], end.cause)
