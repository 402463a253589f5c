"""Replays single test cases of a pytest suite without guidance."""

from __future__ import annotations

from collections.abc import Callable

from fuzzfarm.harness.engines.choices.meaning.recording import MeaningRecorder
from fuzzfarm.harness.engines.choices.suites.suite_replay import Replays
from fuzzfarm.harness.engines.choices.unguided import cases
from fuzzfarm.harness.engines.choices.unguided.calls import given_call
from fuzzfarm.targets.frontends.pytest.calls import Call


class UnguidedSuiteCases(Replays):
    """A runner of a suite's test cases that uses only the public API of Hypothesis."""

    def require(self, choices: bytes) -> None:
        """Raise MissingError if the installed Hypothesis cannot replay the test case."""
        cases.value_of(choices)

    def replay(self, call: Call, choices: bytes, emit: Callable[[object], None] | None) -> None:
        """Run a test case of this call, and pass `emit` its decorator and its arguments."""
        if emit is not None and choices and (line := cases.reproduce_failure(choices)):
            emit(line)
        body = cases.Body(self.detectors, self.suite.patches)
        if choices:
            cases.replay_stored(given_call(call), body, choices, emit)
        elif cases.has_usual_format():  # an explicit example, or a test case of `just` or `none`
            cases.replay(given_call(call), body, choices, emit)

    def rebuild(
        self, call: Call, choices: bytes, emit: Callable[[object], None], recorder: MeaningRecorder
    ) -> None:
        """Run this call on the stored values that the recorder has."""
        del choices, recorder
        cases.rebuild(given_call(call), cases.Body(self.detectors, self.suite.patches), emit)
