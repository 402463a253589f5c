"""The part of a time budget that the jobs leave for work whose need shows only during the run."""

from __future__ import annotations

import time
from typing import Final

from fuzzfarm.harness.planning.options import ENDLESS_S, Options
from fuzzfarm.harness.runs import fix_check, fix_search
from fuzzfarm.harness.runs.confirmation import overtime
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.slots import Slots

MOST_SHARE: Final = 0.25
"""The share of the budget that each reserve may take."""
URGENT_S: Final = 3.0
"""The time for replays that decide the result of the run."""
USUAL_START_S: Final = 1.0
"""The time for a subject's import that `Options.reserved_s` already includes."""


class Reserves:
    """The time for the last replays, the checks of fixes, and the imports of slow subjects."""

    def __init__(self, slots: Slots, findings: Findings, options: Options) -> None:
        self._slots = slots
        self._findings = findings
        self._options = options
        mode = options.mode
        self._is_timed = options.budget_s < ENDLESS_S and not (mode.must_finish or mode.is_steered)

    def replays_s(self, trials: Trials) -> float:
        """Return the seconds for replays, which are reserved only while some are waiting."""
        if self._is_timed and trials.urgent:
            return max(min(URGENT_S, MOST_SHARE * self._options.budget_s), overtime.RESERVE_S)
        return overtime.RESERVE_S if trials.pending else 0.0

    def later_s(self) -> float:
        """Return the seconds for the work after those replays."""
        if not self._is_timed:
            return 0.0
        jobs = self._findings.earlier.stored.jobs_with_unshown()
        searches_s = min(len(jobs) * fix_search.LIMIT_S, MOST_SHARE * self._options.budget_s)
        return searches_s + self._imports_s()

    def fix_effort(self) -> fix_check.Effort:
        """Return the effort for the checks of fixes, which end with the budget."""
        if not self._is_timed:
            return fix_check.USUAL_EFFORT
        left_s = self._slots.budget_s - self._slots.passed_s() - self._imports_s()
        return fix_check.Effort(end_s=time.monotonic() + left_s)

    def _imports_s(self) -> float:
        if not self._options.reserved_s:
            return 0.0
        starts_s: dict[str, float] = {}
        for running in self._slots.jobs:
            if running.job.has_contract and running.start_s is not None:
                name = running.job.selected.subject_name
                starts_s[name] = min(starts_s.get(name, running.start_s), running.start_s)
        slow_s = sum(max(start_s - USUAL_START_S, 0.0) for start_s in starts_s.values())
        return min(slow_s, MOST_SHARE * self._options.budget_s)
