"""Moves the time of a run to the checks that still yield, by the rules in `corpora.priorities`."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.corpora import priorities
from fuzzfarm.harness.corpora.code_changes import ChangeNearness
from fuzzfarm.harness.corpora.priorities import Standing, Yield
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.searches import Searches
from fuzzfarm.harness.runs.slots import Slots

REVIEW_S: Final = 0.2
LEAST_QUIET_S: Final = 1.5
TRIAL_SHARE: Final = 0.2
"""The part of an equal share for which a check must have been quiet, and on changed code, run."""
START_FACTOR: Final = 5
LEAST_LANE_S: Final = 2.0
"""A further lane must have this time to fuzz, and `START_FACTOR` times that of its start."""
LANES_PER_SLOT: Final = 3
"""The limit on further lanes, each of which takes memory until the run ends."""


class TimeSharing:
    """The shares of a run's checks. They change only if the budget is a time."""

    def __init__(self, slots: Slots, searches: Searches, options: Options) -> None:
        self._slots = slots
        self._searches = searches
        self._options = options
        self._is_used = options.mode.keeps_histories and not (
            options.executions or options.plateau_s
        )
        self._spare_lanes = LANES_PER_SLOT * options.parallel
        self._reviewed_s = 0.0

    def review(self) -> None:
        """Update the weights of the lanes, and add lanes."""
        if not self._is_used or time.monotonic() - self._reviewed_s < REVIEW_S:
            return
        self._reviewed_s = time.monotonic()
        slots = self._slots
        alive = set(slots.alive())
        checks = {name: lanes for name, lanes in slots.lanes().items() if lanes[0] in alive}
        standings = {name: self._standing(slots.jobs[lanes[0]]) for name, lanes in checks.items()}
        factors = priorities.factors([*standings.values()])
        weights = {
            name: standing.weight * factor
            for (name, standing), factor in zip(standings.items(), factors, strict=True)
        }
        rest_s = slots.left_s() * self._options.parallel
        for name, weight in weights.items():
            expected_s = rest_s * weight / sum(weights.values())
            self._add_lane(name, standings, expected_s)
        slots.turns.reweigh(
            {index: weights[name] / len(lanes) for name, lanes in checks.items() for index in lanes}
        )

    def _standing(self, first: RunningJob) -> Standing:
        assert first.history is not None, "only a run with histories shares its time"
        change = first.history.change
        weight = first.job.selected.check.weight
        search = self._searches.current(first.job.selected.name)
        trial_s = TRIAL_SHARE * self._slots.equal_share_s
        whole = search.after(first.history.earlier)
        state = priorities.yield_of(whole, change, max(LEAST_QUIET_S, trial_s))
        is_on_trial = change is not ChangeNearness.NONE and search.active_s < trial_s
        if state is Yield.SATURATED and (is_on_trial or not first.totals.has_caught_up):
            state = Yield.UNKNOWN
        elif state is Yield.QUIET and search.last_find is not None:
            state = Yield.FINDING
        return Standing(state, change, weight)

    def _add_lane(self, name: str, standings: Mapping[str, Standing], expected_s: float) -> None:
        """Give a check a further lane, if it can use one in the time that it can expect."""
        slots = self._slots
        lanes = [slots.jobs[index] for index in slots.lanes()[name]]
        first = lanes[0]
        least_s = max(LEAST_LANE_S, START_FACTOR * (first.start_s or 0.0))
        if not (self._spare_lanes and first.job.runs_in_parallel and slots.left_s() > least_s):
            return
        if first.totals.has_caught_up and standings[name].state in (Yield.FINDING, Yield.QUIET):
            # One lane can use only one core, so saturated checks would get all the other cores.
            others = (other for other in standings if standings[other].state is not Yield.SATURATED)
            has_core = sum(len(slots.lanes()[other]) for other in others) < self._options.parallel
            is_needed = any(other.state is Yield.SATURATED for other in standings.values())
            if has_core and is_needed and expected_s > len(lanes) * slots.left_s() + least_s:
                self._spare_lanes -= 1
                slots.add_lane(name)
