"""Runs the inputs of a check that has a `Planner`, and passes the outcomes back to it."""

from __future__ import annotations

import random
from typing import Any

from fuzzfarm.harness.engines.choices.bytes_case import BytesCase
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.search import Surroundings
from fuzzfarm.harness.workers.injection.hints import SinkHints
from fuzzfarm.harness.workers.lifecycle import refuse
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import ConjectureData
from fuzzfarm.targets.support.secrets import subject_files
from fuzzfarm.targets.toolkit.planners import Planner, PlanOutcome
from fuzzfarm.targets.toolkit.references import load


class Planned:
    """The search of such a check. `reference` names a function of the subject and a generator."""

    def __init__(
        self,
        reference: str,
        drawn: BytesCase,
        explorer: Explorer,
        around: Surroundings,
        rng: random.Random,
    ) -> None:
        loaded = around.context.loaded
        self._planner: Planner = load(reference)(loaded.adapter, rng)
        self._drawn = drawn
        self._explorer = explorer
        self._around = around
        self._canaries: list[tuple[Any, Any]] = []
        if loaded.detectors is not None:
            loaded.detectors.steering = SinkHints(lambda *pair: self._canaries.append(pair))

    def step(self) -> bytes | None:
        """Run the planner's next input, and return it if it has reached new coverage."""
        data, is_trial, is_shrunk = self._planner.propose()
        if is_trial:
            self._observe(PlanOutcome(data, False, self._try(data)))
            return None
        return data if self.run(data, may_replace=is_shrunk) else None

    def run(self, data: bytes, *, may_replace: bool = False) -> bool | None:
        """Run an input, and return whether it has new coverage, or None if it is too long."""
        around = self._around
        choices = self._drawn.choices(data)
        if choices is None:
            return None
        self._canaries.clear()
        around.recorder.takes_smaller = may_replace
        is_new = self._explorer.replay(choices) is not None
        failure = around.recorder.latest if self._explorer.failed else None
        is_established = failure in around.context.spec.established
        self._observe(PlanOutcome(data, is_new, failure, self._operands, is_established))
        return is_new

    def _observe(self, outcome: PlanOutcome) -> None:
        if self._planner.has_written():
            self._around.recorder.keep_write(outcome.data)
        self._planner.observe(outcome)

    def _operands(self) -> list[tuple[Any, Any]]:
        guide = self._around.context.server
        of_server = guide.comparisons() if guide else ()
        return [*self._canaries, *subject_files.usable(self._around.feedback.operands), *of_server]

    def _try(self, data: bytes) -> str | None:
        """Run an input, and return the fingerprint of its failure. Record only a new failure."""
        choices = self._drawn.choices(data)
        recorder = self._around.recorder
        try:
            if choices is not None:
                self._explorer.execute(ConjectureData.for_choices(choices))
        except BaseException as error:  # every exception from the check is an outcome
            refuse(error, self._around.context.channel)
            if recorder.is_blocked(error):
                return None
            fingerprint = recorder.fingerprint_of(error)
            if not recorder.has_reported(fingerprint):  # the budget may end before it recurs
                recorder.keep(error, data)
            return fingerprint
        return None
