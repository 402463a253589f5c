"""Decides in which executions the subject reports its comparisons to the engine.

The engine uses the operands in its mutations. Reporting them takes up to half of all time, and they
change little from one input to the next. They are therefore reported for one stretch of executions,
followed by a pause. The pause shrinks while stretches with reporting reach new branches more often
than the others, and grows otherwise. All intervals are counted in executions, so the same seed
gives the same run.
"""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.instrumentation import branch_counts
from fuzzfarm.harness.instrumentation.code_versions import Versions
from fuzzfarm.harness.instrumentation.variants import Source

STRETCH: Final = 128
"""The number of executions between two decisions."""
EACH: Final = 8
"""The length of the first pause, in stretches."""
LONGEST: Final = 48
"""The length of the longest pause, in stretches."""


class Pace:
    """The schedule of comparison reporting, which adapts to the new branches found in earlier
    stretches.
    """

    def __init__(self) -> None:
        self._pause = EACH
        self._waited = 0
        """The number of stretches of this pause that have started, or 0 while comparisons are
        reported.
        """
        self._unaided = 0
        """The number of new branches found during this pause."""
        self._usual: float | None = None
        """The average number of new branches per stretch in the last pause, or None before the
        first pause.
        """

    def reports(self, found: int) -> bool:
        """Return whether the next stretch reports comparisons, given that the last one found
        `found` new branches.
        """
        if not self._waited:
            if self._usual is not None:  # the first stretch finds only what the seeds reach
                pays = found > 2 * self._usual
                self._pause = max(self._pause // 4, 1) if pays else min(2 * self._pause, LONGEST)
            self._waited, self._unaided = 1, 0
            return False
        self._unaided += found
        # A new branch leads to comparisons that were never reported, so it ends a long pause early.
        if self._waited < min(self._pause, 2 * EACH if self._unaided else LONGEST):
            self._waited += 1
            return False
        self._usual, self._waited = self._unaided / self._waited, 0
        return True


class Compares:
    """A switch for comparison reporting in the modules below `prefixes`.

    Reporting is initially on.
    """

    def __init__(self, prefixes: tuple[str, ...]) -> None:
        self._versions = Versions(prefixes, Source.quiet)
        self._is_enabled = True
        self._pace = Pace()
        self._reached = 0

    def switch(self) -> None:
        """Start the next stretch, and switch reporting on or off as the schedule decides."""
        before, self._reached = self._reached, branch_counts.reached()
        self.enable(self._pace.reports(self._reached - before))

    def enable(self, enabled: bool) -> None:
        """Switch comparison reporting on or off for function calls that start from now on."""
        if enabled == self._is_enabled or not self.prepare():
            return
        self._is_enabled = enabled
        for function, full, quiet in self._versions.found:
            # Unless the subject has replaced it.
            if function.__code__ is (quiet if enabled else full):
                function.__code__ = full if enabled else quiet

    def prepare(self) -> bool:
        """Load the code without comparison hooks, which may take seconds.

        Return whether that succeeded.
        """
        try:
            self._versions.update()
        except MemoryError:  # the subject has used up the memory limit
            return False
        return True
