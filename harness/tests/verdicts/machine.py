"""The Hypothesis state machine that chooses the steps of a session."""

from __future__ import annotations

import pathlib
from collections.abc import Iterable

import hypothesis
from hypothesis import stateful
from hypothesis import strategies as st

from fuzzfarm.harness.tests.verdicts.failures.session import FAILURES, FailureSession
from fuzzfarm.harness.tests.verdicts.inputs.project import Kind
from fuzzfarm.harness.tests.verdicts.inputs.session import InputSession
from fuzzfarm.harness.tests.verdicts.layouts.session import LAYOUTS, LayoutSession
from fuzzfarm.harness.tests.verdicts.session import Session, Step
from fuzzfarm.harness.tests.verdicts.subjects.session import SUBJECTS, SubjectSession

KINDS = (LAYOUTS, *(kind.value for kind in Kind), SUBJECTS, FAILURES)
COMMANDS_IN_A_SESSION = 12


class Maintainer(stateful.RuleBasedStateMachine):
    """A maintainer who edits the project and runs commands in any order.

    There is one rule with weighted choices. Hypothesis cannot weight rules, and disables a random
    subset of them in each example, which wastes commands that take seconds each.
    """

    def __init__(self, session: Session) -> None:
        super().__init__()
        self.session = session

    @stateful.initialize(data=st.data(), edits=st.sampled_from(range(10)))
    def shape_the_base(self, data: st.DataObject, edits: int) -> None:
        # Hypothesis begins with the example of all first choices, whatever the seed.
        hypothesis.assume(edits)
        for _ in range(edits):
            self._take_one(data, self.session.edits())
        if any(step.text == "commit" for step in self.session.edits()):
            self.session.take("commit")

    @stateful.rule(data=st.data(), edits=st.sampled_from([0, 1, 1, 1, 2, 3]))
    def edit_and_run_a_command(self, data: st.DataObject, edits: int) -> None:
        for _ in range(edits):
            self._take_one(data, self.session.edits())
        self._take_one(data, self.session.commands())

    def _take_one(self, data: st.DataObject, steps: Iterable[Step]) -> None:
        choices = [step for step in steps if [step.text] != self.session.history[-1:]]
        # Hypothesis mixes constants of imported modules into large ranges, so that the steps of a
        # seed would depend on the other tests in the process. Two small draws avoid that.
        percent = st.sampled_from(range(100))
        fraction = (data.draw(percent) + data.draw(percent) / 100) / 100
        texts = [step.text for step in choices for _ in range(step.weight)]
        self.session.take(texts[int(fraction * len(texts))])


def start(kind: str, folder: pathlib.Path) -> Session:
    """Return a new session of one of `KINDS`."""
    if kind == FAILURES:
        return FailureSession(folder)
    if kind == SUBJECTS:
        return SubjectSession(folder)
    return LayoutSession(folder) if kind == LAYOUTS else InputSession(folder, Kind(kind))


def explore(session: Session, seed: int) -> None:
    """Run one example of the state machine, and leave its mismatches in the session."""
    settings = hypothesis.settings(
        max_examples=1,
        stateful_step_count=COMMANDS_IN_A_SESSION + 1,
        phases=[hypothesis.Phase.generate],
        database=None,
        deadline=None,
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    factory = hypothesis.seed(seed)(lambda: Maintainer(session))
    stateful.run_state_machine_as_test(factory, settings=settings)
