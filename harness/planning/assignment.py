"""The facts about a distributed run's jobs that a node's supervisor cannot find out itself."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.toolkit.contracts import Contract

VARIABLE: Final = "FUZZ_ASSIGNMENT"
"""On a node, the variable with the path of a JSON file that has the fields of `Assignment`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Assignment:
    """Facts by job name, without lane numbers. A local run has none."""

    missing: Sequence[str] = ()
    """The jobs that this node cannot run."""
    optional: Sequence[str] = ()
    """The jobs that nobody asked for; see `Options.optional`."""
    packages: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The name in each job's crash IDs."""
    learned: Mapping[str, Mapping[str, object]] = dataclasses.field(default_factory=dict)
    """The record of each job's `Job.learned`."""

    def runnable(self, selections: Sequence[str]) -> Sequence[str]:
        """Return the selections that this node can run, or all of them if it can run none."""
        return [text for text in selections if text not in self.missing] or selections

    def applied(self, jobs: list[Job]) -> list[Job]:
        """Return the jobs with the crash IDs and contracts that they have on the user's machine."""
        return [self._applied_to(job) for job in jobs]

    def _applied_to(self, job: Job) -> Job:
        name = job.selected.name
        learned = Contract.from_record(self.learned.get(name, {}))
        return dataclasses.replace(
            job, users_package=self.packages.get(name, ""), learned=learned.before(job.learned)
        )

    def optional_among(self, jobs: Sequence[Job]) -> frozenset[str]:
        """Return the names, with lane numbers, of the optional jobs."""
        return frozenset(job.name for job in jobs if job.selected.name in self.optional)


def current() -> Assignment:
    """Return the assignment of this process."""
    file = os.environ.get(VARIABLE)
    return Assignment(**json.loads(pathlib.Path(file).read_bytes())) if file else Assignment()
