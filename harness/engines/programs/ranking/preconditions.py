"""Recognizes callables that leave it to their callers to pass valid arguments."""

from __future__ import annotations

import collections
import itertools
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, Sample
from fuzzfarm.harness.engines.programs.ranking.doubts import WELL_TESTED
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program
from fuzzfarm.targets.support.effort import clock

ALIKE: Final = 3
"""The number of callables whose equal errors for an empty text are likely bugs."""
FRAGILE: Final = 0.25
"""The share of failing mutants from which on a callable seems to have a precondition."""
FEWEST_PROBES, MOST_PROBES, PROBES_S = 20, 80, 0.3
"""The numbers of mutants from which that share is estimated, and the effort for them."""


class Preconditions:
    """The evidence of one worker.

    `mutate` changes a program's arguments. `fails` runs a program, and returns whether its last
    call fails, or None if that call is not reached or has unusual arguments.
    """

    def __init__(
        self,
        knowledge: Knowledge,
        mutate: Callable[[Sample], Program],
        fails: Callable[[Program], bool | None],
    ) -> None:
        self._knowledge, self._mutate, self._fails = knowledge, mutate, fails
        self._of_callable: dict[KnownCallable, str] = {}
        self._failing_on_empty: dict[type, list[KnownCallable]] = collections.defaultdict(list)

    def doubt(self, program: Program, error: BaseException) -> str:
        """Return the reason for which a failure may only show a precondition, or ""."""
        step = program.steps[-1]
        known = self._knowledge.of(step)
        if known not in self._of_callable:
            self._of_callable[known] = self._of_mutants(known)
        is_empty = "" in step.arguments
        return self._of_callable[known] or (self._of_empty_text(known, error) if is_empty else "")

    def _of_mutants(self, known: KnownCallable) -> str:
        """Return a doubt if many small changes to the recorded calls make them fail.

        The authors of a well-tested package would have noticed a bug that is so easy to reach.
        """
        if self._knowledge.recorded < WELL_TESTED:
            return ""
        outcomes, until_s = list[bool](), clock.now_s() + PROBES_S
        for sample in itertools.islice(itertools.cycle(known.recorded), 3 * MOST_PROBES):
            if len(outcomes) == MOST_PROBES or clock.now_s() > until_s:
                break
            mutant = self._mutate(sample)
            if mutant != sample.program and (has_failed := self._fails(mutant)) is not None:
                outcomes.append(has_failed)
        if len(outcomes) < FEWEST_PROBES or sum(outcomes) < FRAGILE * len(outcomes):
            return ""
        return (
            f"{sum(outcomes)} of {len(outcomes)} variants of the tested calls fail too, so the "
            "call seems to need valid arguments"
        )

    def _of_empty_text(self, known: KnownCallable, error: BaseException) -> str:
        """Return a doubt if several other callables have failed alike on an empty text."""
        failing = self._failing_on_empty[type(error)]
        failing += [] if known in failing else [known]
        is_repeated = known not in failing[:ALIKE]
        return f"{ALIKE} or more other calls fail alike on an empty text" if is_repeated else ""
