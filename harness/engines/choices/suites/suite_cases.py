"""Replays single test cases of a pytest suite from their choices."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from fuzzfarm.harness.engines.choices import guidance, printing
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.meaning.recording import MeaningRecorder
from fuzzfarm.harness.engines.choices.suites.suite_replay import Replays
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import protect_unicode_tables
from fuzzfarm.targets.support.stored_choices import choices_from_bytes

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.watch import Detectors


class GuidedSuiteCases(Replays):
    """A runner of a suite's test cases that supplies the choices to Hypothesis directly."""

    def __init__(self, suite: TestSuite, detectors: Detectors | None) -> None:
        super().__init__(suite, detectors)
        protect_unicode_tables()  # or a replay on a fake disk would spend seconds building them

    def require(self, choices: bytes) -> None:
        """Raise MissingError if the test case is not a sequence of choices."""
        guidance.require_choices(choices)

    def replay(self, call: Call, choices: bytes, emit: Callable[[object], None] | None) -> None:
        """Run a test case of this call, and pass `emit` its decorators and its arguments."""
        values = choices_from_bytes(choices) or ()
        with self.suite.patches.applied():
            if emit is None:
                Case(call.state, self.detectors).replay(values)
                return
            emit(printing.reproduce_failure(values))
            with printing.examples(call.state, emit):
                Case(call.state, self.detectors).narrate(values, emit)

    def rebuild(
        self, call: Call, choices: bytes, emit: Callable[[object], None], recorder: MeaningRecorder
    ) -> None:
        """Run this call on the stored values that the recorder has."""
        values = choices_from_bytes(choices) or ()
        with self.suite.patches.applied():
            Case(call.state, self.detectors).rebuild(values, emit, recorder)
