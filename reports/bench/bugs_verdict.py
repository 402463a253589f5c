"""Checks whether an input shows a historic bug.

The input must fail with the bug's symptom before the fix, and pass after it. A release often fixes
several bugs, so the two versions alone cannot identify one.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Iterator

from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.bench.historic_bugs import Bug
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.errors import FarmError


def jobs_of(
    bug: Bug, version: str, pins: tuple[str, ...], registry: Registry, home: Home
) -> list[Job]:
    """Return the jobs of the bug's target for one package version, with `pins` also installed."""
    jobs, _ = make_jobs([f"{bug.target}@{bug.package}=={version}"], registry, home, pins, 1)
    return [job for job in jobs if job.lane == 1]


@dataclasses.dataclass(slots=True)
class Judge:
    """Replays inputs on the vulnerable and the fixed version, and reuses the replay processes."""

    bug: Bug
    registry: Registry
    home: Home
    stack: contextlib.ExitStack
    open: dict[str, Replayer] = dataclasses.field(default_factory=dict)

    def shows(self, selected: Selected, data: bytes) -> bool:
        """Return whether `data` has the bug's symptom before the fix, and passes after it."""
        if self.reproduction(selected, data) is None:
            return False
        after = self.run(selected, self.bug.fixed, self.bug.pins_fixed, data)
        return after is not None and after.failure is None

    def reproduction(self, selected: Selected, data: bytes) -> ReplayOutcome | None:
        """Return the outcome on the vulnerable version, or None if it lacks the bug's symptom."""
        before = self.run(selected, self.bug.vulnerable, self.bug.pins_vulnerable, data)
        if before is None or before.failure is None:
            return None
        return before if self.bug.symptom.matches(before.failure, data) else None

    def run(
        self, selected: Selected, version: str, pins: tuple[str, ...], data: bytes
    ) -> ReplayOutcome | None:
        """Replay an input on one version and return the outcome, or None if it cannot run there."""
        name = f"{selected.found.name}:{selected.check_name}@{selected.subject_name}=={version}"
        try:
            if name not in self.open:
                job = replay_cases.job_of(
                    replay_cases.ReplayCase(data, name, pins), self.registry, self.home
                )
                replaying = replay_cases.replaying(self.home, job)
                self.open[name] = self.stack.enter_context(replaying)
            return self.open[name].run(data)
        except FarmError:
            return None


@contextlib.contextmanager
def judging(bug: Bug, registry: Registry, home: Home) -> Iterator[Judge]:
    """Yield a `Judge` for one bug, and stop its processes on exit."""
    with contextlib.ExitStack() as stack:
        yield Judge(bug, registry, home, stack)
