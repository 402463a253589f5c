"""Lets Hypothesis's own engine generate test cases, as a plain run of pytest does."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any, Final

from hypothesis import HealthCheck, Phase, Verbosity, settings
from hypothesis.errors import Flaky

from fuzzfarm.harness.engines.choices.provider import ChoiceRecorder
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import ConjectureData
from fuzzfarm.targets.support.libraries.hypothesis_internals.runs import PausingRunner

LATER_EXAMPLES: Final = 200
"""The number of test cases of each run after the first."""


class PlainRuns:
    """A series of runs of one test. The first has `examples` test cases, drawn with `first`."""

    def __init__(
        self,
        execute: Callable[[ConjectureData], object],
        rng: random.Random,
        examples: int,
        first: random.Random | None = None,
    ) -> None:
        self.finished = 0
        """The number of complete runs."""
        self.is_exhausted = False
        """Whether a run has tried every possible test case."""
        self._execute, self._rng = execute, rng
        self._runner = self._new_runner(examples, first or rng)

    def run(self, goes_on: Callable[[], bool]) -> None:
        """Generate test cases until the current run is complete or `goes_on` returns False."""
        try:
            if self._runner.resume(goes_on):
                return
            self.is_exhausted = self._runner.has_tried_everything()
        except Flaky:
            self.is_exhausted = False  # the test draws differently each time
        self.finished += 1
        self._runner = self._new_runner(LATER_EXAMPLES, self._rng)

    def _new_runner(self, examples: int, rng: random.Random) -> PausingRunner:
        options = settings(
            backend="hypothesis",
            database=None,
            deadline=None,
            max_examples=examples,
            phases=(Phase.generate, Phase.target),
            suppress_health_check=list(HealthCheck),
            verbosity=Verbosity.normal,
        )
        return PausingRunner(self._run_case, settings=options, random=rng)

    def _run_case(self, data: ConjectureData) -> None:
        self._execute(data)


class Tee:
    """An observer that passes choices to Hypothesis's tree of test cases, and to a recorder.

    The tree rejects a test that draws differently than before. That is no failure of the test case,
    so the error is kept in `flaky` instead of being raised.
    """

    def __init__(self, tree: Any, recorder: ChoiceRecorder | None) -> None:
        self.flaky: Flaky | None = None
        self._tree, self._recorder = tree, recorder

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._tree, name)
        if not callable(member):
            return member
        recorder = self._recorder if name.startswith("draw_") else None

        def observe(*arguments: Any, **named: Any) -> None:
            if recorder is not None:
                recorder.note(arguments[0])
            if self.flaky is None:
                try:
                    member(*arguments, **named)
                except Flaky as error:
                    self.flaky = error

        setattr(self, name, observe)
        return observe
