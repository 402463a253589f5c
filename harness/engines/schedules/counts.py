"""Counts the trials of a worker for the summary and the health check."""

from __future__ import annotations

import collections
from collections.abc import Mapping

from fuzzfarm.harness.engines.schedules.pool import ScheduleResult


class Counts:
    """The totals of all finished trials."""

    def __init__(self) -> None:
        self.schedules = 0
        """The number of generated schedules that were tried. They are the job's executions."""
        self.untested: collections.Counter[str] = collections.Counter()
        """The number of those that gave no verdict, by reason."""
        self.repeats = 0
        """The number of further trials, which confirmed or shrank a finding."""
        self._trials = collections.Counter({"passed": 0, "failed": 0, "undecided": 0})
        self._reasons: collections.Counter[str] = collections.Counter()
        self._faults: collections.Counter[str] = collections.Counter()
        self._operations: collections.Counter[str] = collections.Counter()

    def add(self, result: ScheduleResult, *, is_repeat: bool) -> None:
        """Count a finished trial."""
        outcome = "failed" if result.failures else "undecided" if result.undecided else "passed"
        self._trials[outcome] += 1
        self._reasons.update(result.undecided)
        self._faults.update(step.action for step in result.schedule.faults)
        self._operations.update(result.operations)
        self.repeats += is_repeat
        self.schedules += not is_repeat
        if outcome == "undecided" and not is_repeat:
            self.untested[result.undecided[0]] += 1

    def note(self, faults: tuple[str, ...]) -> str:
        """Return the lines for the summary. `faults` are those that the run may inject."""
        repeats = f" ({self.repeats} of them to confirm and shrink)" if self.repeats else ""
        lines = [
            f"trials: {_listed(self._trials)}{repeats}",
            f"faults: {_listed({fault: self._faults[fault] for fault in faults})}",
        ]
        if self.schedules and (missed := [it for it in faults if not self._faults[it]]):
            lines.append(f"not tried yet: {', '.join(missed)}; give the run more time")
        if self._operations:
            lines.append(f"operations: {_listed(self._operations)}")
        lines += [f"undecided in {n} of them: {why}" for why, n in self._reasons.most_common(3)]
        return "\n".join(lines)


def _listed(counts: Mapping[str, int]) -> str:
    return ", ".join(f"{count:,} {name}" for name, count in counts.items())
