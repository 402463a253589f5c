"""When an engine is told what the subject compares.

The operands become words for its mutations. To tell them takes up to half of all time, and they
change little from one input to the next: so they are told in one stretch of executions, and a pause
follows. Its length follows what they find: it shrinks while executions that tell them reach new
branches more often than the others, and grows while they do not. All is counted in executions, so
that a seed gives the same run.
"""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.instrumentation import branch_counts
from fuzzfarm.harness.instrumentation.code_versions import Versions
from fuzzfarm.harness.instrumentation.variants import Source

STRETCH: Final = 128
"""Executions between two decisions."""
EACH: Final = 8
"""Stretches of the first pause."""
LONGEST: Final = 48
"""Stretches of the longest pause."""


class Pace:
    """The decision for each stretch, from the new branches of those before it."""

    def __init__(self) -> None:
        self._pause = EACH
        self._waited = 0
        """Stretches of this pause that have begun; 0: comparisons are told."""
        self._unaided = 0
        """New branches within this pause."""
        self._usual: float | None = None
        """New branches in a stretch of the last pause; None: there was no pause yet."""

    def tells(self, found: int) -> bool:
        """Whether the next stretch tells comparisons, after one with `found` new branches."""
        if not self._waited:
            if self._usual is not None:  # what the first stretch reaches, the seeds do
                pays = found > 2 * self._usual
                self._pause = max(self._pause // 4, 1) if pays else min(2 * self._pause, LONGEST)
            self._waited, self._unaided = 1, 0
            return False
        self._unaided += found
        # Behind a new branch are comparisons that were never told: a long pause ends for them.
        if self._waited < min(self._pause, 2 * EACH if self._unaided else LONGEST):
            self._waited += 1
            return False
        self._usual, self._waited = self._unaided / self._waited, 0
        return True


class Compares:
    """Switches the functions of the modules below `prefixes`, which tell comparisons at first."""

    def __init__(self, prefixes: tuple[str, ...]) -> None:
        self._versions = Versions(prefixes, Source.quiet)
        self._tells = True
        self._pace = Pace()
        self._reached = 0

    def switch(self) -> None:
        """Begin the next stretch."""
        before, self._reached = self._reached, branch_counts.reached()
        self.tell(self._pace.tells(self._reached - before))

    def tell(self, tells: bool) -> None:
        """Have calls that begin from now on tell their comparisons, or not."""
        if tells == self._tells or not self.prepare():
            return
        self._tells = tells
        for function, full, quiet in self._versions.found:
            if function.__code__ is (quiet if tells else full):  # or the subject has replaced it
                function.__code__ = full if tells else quiet

    def prepare(self) -> bool:
        """Load the other code, which may take seconds; returns whether it is there."""
        try:
            self._versions.update()
        except MemoryError:  # the subject holds all that it may have
            return False
        return True
