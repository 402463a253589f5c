"""The options of a run, and the flag that stops a run early."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import time
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.planning.modes import FUZZING, Mode
from fuzzfarm.harness.planning.request import USUAL_KINDS

if TYPE_CHECKING:
    from fuzzfarm.harness.events.records import Item
    from fuzzfarm.harness.jobs.plan import Job
    from fuzzfarm.harness.planning.comparison import Comparison, FailingCrash, FailureRepeats

ENDLESS_S: Final = 86400.0
"""The time budget in seconds for a run that ends by itself, after N executions or a suite."""


def new_name() -> str:
    """Return a unique name for a run that starts now."""
    return f"{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}-{os.urandom(3).hex()}"


@dataclasses.dataclass(slots=True)
class Stop:
    """A flag that ends a run early. Once `requested` is set, the run shuts down gracefully."""

    requested: bool = False
    error: OSError | None = None
    """An error that prevents a sink from continuing, which also ends the run."""

    def request(self) -> None:
        """Ask the run to shut down gracefully."""
        self.requested = True


@dataclasses.dataclass(frozen=True, slots=True)
class Sharing:
    """The facts about a change by which its jobs share one budget."""

    statements: int
    """The number of changed statements that workers can report."""
    untraced: frozenset[str]
    """The jobs that use a changed file whose effect no such statement shows."""
    work: Mapping[str, int] = dataclasses.field(default_factory=dict)
    """For each job of the user's subjects, the function calls in a usual execution, or else 0."""
    limits_s: Mapping[str, float] = dataclasses.field(default_factory=dict)
    """The CPU seconds after which some jobs end, whatever their number of executions is."""


@dataclasses.dataclass(frozen=True, slots=True)
class Options:
    """The settings of a run, other than its jobs."""

    run: str
    selections: tuple[str, ...]
    budget_s: float
    seed: int
    parallel: int
    command: str
    seeds: tuple[pathlib.Path, ...] = ()
    """Folders of seeds in addition to the targets' own seeds."""
    elsewhere: bool = False
    """Whether `--home` was given, so that printed replay commands must include it too."""
    scale: float = 1.0
    """The size of suite scenarios, relative to their default size."""
    executions: int | None = None
    """The number of executions after which each job stops, or None if only time limits it.

    With 0, the run only replays the existing inputs.
    """
    sharing: Sharing | None = None
    """The basis on which all jobs share `executions`, or None if each job gets that many."""
    prepared_s: float | None = None
    """The time from the start of the command to that of the budget, if it is known."""
    plateau_s: float | None = None
    """The fuzzing time without a new branch or crash after which a job stops, or None."""
    reserved_s: float = 0.0
    """The part of `budget_s` that the jobs leave for the work after them."""
    saves: bool = False
    """Whether the contracts of the user's subjects are written to the project's settings."""
    saving_s: float = 0.0
    """The most time that this takes in addition to a budget in seconds."""
    mode: Mode = FUZZING
    checks_fix: bool = False
    """Whether `seeds` are the witnesses of crashes, and replace the seeds of the jobs."""
    resting: frozenset[str] = frozenset()
    """The names of jobs that only replay their regression inputs."""
    optional: frozenset[str] = frozenset()
    """The names of jobs that nobody asked for, which are left out if they cannot be loaded."""
    supplementary: frozenset[str] = frozenset()
    """The names of jobs whose crashes count, but which the run does not need for a verdict."""
    is_required: Callable[[Job, str], bool] | None = None
    """A function that returns whether an optional job with this error counts nevertheless."""
    is_old_gap: Callable[[Item], bool] | None = None
    """A function that returns whether a job's item was untested on the base of a change, too."""
    compare_with_base: (
        Callable[[Sequence[FailingCrash], Sequence[FailureRepeats]], Comparison] | None
    ) = None
    """A function that asks the base of a change which crashes count."""
    regressions: Sequence[tuple[Job, bytes]] = ()
    """The inputs that a comparison has seen to pass on that base, and to fail now."""
    inherited: Mapping[str, Mapping[str, bytes]] = dataclasses.field(default_factory=dict)
    """The regression inputs that each job has from its earlier names."""
    fail_on: tuple[str, ...] = USUAL_KINDS
    """The kinds of crashes that result in exit code 1."""
    records_returns: bool = True
    """Whether later runs count the regressed crashes that this one reports as known."""
