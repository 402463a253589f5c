"""What a run was asked for, and how it is asked to end."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import time
from typing import Final

ENDLESS_S: Final = 86400.0
"""Budget, in seconds, of a run that ends by itself: behind a number of executions, or a suite."""


def new_name() -> str:
    """Return a unique name for a run that starts now."""
    return f"{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}-{os.urandom(3).hex()}"


@dataclasses.dataclass(slots=True)
class Stop:
    """How a listener ends a run early: set `requested`; the run still ends in order."""

    requested: bool = False
    error: OSError | None = None
    """What keeps a listener from going on; it ends the run, too."""

    def request(self) -> None:
        """Ask the run to end in order."""
        self.requested = True


@dataclasses.dataclass(frozen=True, slots=True)
class Options:
    """What `fuzz run` was asked for, beyond the jobs."""

    run: str
    selections: tuple[str, ...]
    budget_s: float
    seed: int
    parallel: int
    command: str
    seeds: tuple[pathlib.Path, ...] = ()
    """Folders of seeds beside those of the targets."""
    elsewhere: bool = False
    """The home was named on the command line, so replay commands have to name it too."""
    scale: float = 1.0
    """Size of the scenarios of suites, relative to their usual one."""
    executions: int | None = None
    """Number of executions after which each job is over; None: the budget ends it."""
    steady: bool = False
    """The run depends on inputs, seed and counts alone, never on a clock: it reads the whole corpus
    and adds nothing to it, and `executions` are those beyond the stored inputs."""
    resting: frozenset[str] = frozenset()
    """Names of jobs that only have the inputs tried that were kept of them."""
    fail_on: tuple[str, ...] = ("new", "regressed")
    """Kinds of crashes that the run ends with 1 for: `new`, `regressed`, `known`."""
