"""The three modes of a run, and everything in which they differ."""

from __future__ import annotations

import dataclasses
from typing import Final


@dataclasses.dataclass(frozen=True, slots=True)
class Mode:
    """The rules by which the supervisor runs its jobs. The defaults are those of `fuzz run`."""

    is_deterministic: bool = False
    """Whether results depend only on the inputs, the seed and counts, and never on a clock."""
    is_steered: bool = False
    """Whether a coordinator adds the jobs, ends the run and derives the verdict."""
    must_finish: bool = False
    """Whether the budget is a hard limit, which leaves the run without a verdict."""
    grows_corpus: bool = True
    """Whether finds join the corpus. Otherwise all stored inputs are seeds, and are not counted."""
    shares_slots: bool = True
    """Whether jobs pause for each other and for replays. Otherwise each runs to its end."""
    allows_overtime: bool = True
    """Whether the confirmation of the last crashes may go on well past the budget."""
    keeps_histories: bool = True
    """Whether earlier runs decide the shares of the jobs, and later ones learn from this one."""
    collects_group_evidence: bool = True
    """Whether the run measures which of its crashes have one cause."""
    decides_novelty: bool = True
    """Whether the stored crashes decide what is new, and not a base or a coordinator."""
    stores_witnesses_early: bool = True
    """Whether further inputs of known crashes are replayed while the jobs still run."""
    settles_fixes_early: bool = False
    """Whether fixed crashes are reported at once, and not at the end of the run."""
    trusts_store: bool = False
    """Whether a crash needs no replay if another process has confirmed it on the same code."""


FUZZING: Final = Mode()
"""The mode of `fuzz run` and `fuzz diff` on one machine."""
GATE: Final = Mode(
    is_deterministic=True,
    must_finish=True,
    grows_corpus=False,
    shares_slots=False,
    allows_overtime=False,
    keeps_histories=False,
    collects_group_evidence=False,
    decides_novelty=False,
    stores_witnesses_early=False,
)
"""The mode of `fuzz gate`, whose verdict must be the same on every machine."""
NODE: Final = Mode(
    is_steered=True,
    allows_overtime=False,
    keeps_histories=False,
    collects_group_evidence=False,
    decides_novelty=False,
    settles_fixes_early=True,
    trusts_store=True,
)
"""The mode of one machine in a distributed run, which sees only a part of the results."""
