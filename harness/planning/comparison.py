"""The arguments and the result of `Options.compare_with_base`."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.witness_replays import FailedInput


class FailingCrash(NamedTuple):
    """A confirmed crash that nobody has accepted."""

    crash: str
    job: Job
    inputs: Collection[bytes]
    """The inputs that have shown the crash in this run."""
    is_known: bool
    """Whether the state directory had it as an open crash before the run."""
    is_possible: bool
    """Whether it is only a possible bug of a package."""
    uses_values: bool = False
    """Whether the base gets the values of a test case, instead of what it makes of the choices."""
    is_regression: bool = False
    """Whether the gate has already reported an input of it that passes on the base."""


class FailureRepeats(NamedTuple):
    """The inputs with which one job has shown a failure, any of which may pass on the base."""

    crash: Crash
    job: Job
    inputs: Sequence[bytes]
    is_possible: bool = False


class Comparison(NamedTuple):
    """The crashes that the base of a change has too, and those that the change has brought."""

    old: Sequence[str]
    new: Sequence[str] = ()
    notices: Sequence[tuple[Job, str]] = ()
    """The reasons why other crashes were not compared with the base."""
    widened: Mapping[str, FailedInput] = {}
    """An input that passes on the base, for each crash that would otherwise be tolerated."""
    unsettled: Mapping[str, str] = {}
    """The crashes whose comparison was cut short, each with the reason."""
