"""The argument and the result of `Options.compare_with_base`."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from fuzzfarm.harness.jobs.plan import Job


class Failing(NamedTuple):
    """A crash that would fail the run."""

    crash: str
    job: Job
    inputs: Collection[bytes]
    """The inputs that have shown the crash in this run."""


class Comparison(NamedTuple):
    """The crashes that the base of a change has too."""

    old: Sequence[str]
    notices: Sequence[tuple[Job, str]] = ()
    """The reasons why other crashes were not compared with the base."""
