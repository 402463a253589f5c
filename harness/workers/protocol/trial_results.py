"""The result of trying a suggestion, which `suggestion_batch` sends to the supervisor."""

from __future__ import annotations

import enum
from typing import Final, NamedTuple

from fuzzfarm.targets.support import deadlines

IMPORT_S: Final = deadlines.scaled(10.0)
"""The time that the imports of one trial may take."""
SAMPLES_S: Final = deadlines.scaled(3.0)
"""The time that the rest of a trial may take."""
LIMIT_S: Final = IMPORT_S + 2 * SAMPLES_S
"""The wall-clock time of a trial whose own timer does not fire, as in compiled code."""


class Ending(enum.StrEnum):
    """The way in which a trial has ended."""

    RUNS = "runs"
    BUG = "bug"
    """The code has raised an exception by accident, which a run would report as a crash."""
    MISFIT = "misfit"
    """The code cannot be called in any of the target's ways, but an adapter might call it."""
    UNRELATED = "unrelated"
    """The code fits, but does other work than the target checks."""
    UNIMPORTABLE = "unimportable"
    FAILS = "fails"
    """A run would reject the code, or the code hangs, exits or needs what the sandbox blocks."""
    UNTRIED = "untried"
    """No time was left."""
    COMPILED = "compiled"
    """The code is in another language, and is not tried because it would have to be built."""


class TrialResult(NamedTuple):
    """The result of one trial."""

    ending: Ending
    reason: str = ""
    shape: str = ""
    module: str = ""
    """The outermost module that cannot be imported."""

    @property
    def is_failure(self) -> bool:
        """Whether the code cannot run, for a reason that no adapter removes."""
        return self.ending in (Ending.UNIMPORTABLE, Ending.FAILS)

    @property
    def is_rejected(self) -> bool:
        """Whether a run would not test the code, even if the user vouches for its purpose."""
        return self.is_failure or self.ending is Ending.MISFIT


ENDED: Final = TrialResult(Ending.FAILS, "it ends its process, or hangs in compiled code")
