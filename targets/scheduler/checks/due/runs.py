"""The state machine for a scheduler, which chooses the steps and their times."""

from __future__ import annotations

from typing import Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from fuzzfarm.targets.scheduler.checks.due.model import OneOffJob
from fuzzfarm.targets.scheduler.checks.due.steps import NAMES, Steps, When, among
from fuzzfarm.targets.scheduler.inputs import invalid_expressions, portable_expressions
from fuzzfarm.targets.scheduler.interface import ADDING, Behavior
from fuzzfarm.targets.toolkit import revisions

MOST_PRESENT: Final = 3
_NAME: Final = st.sampled_from(NAMES)
_WHEN: Final = st.tuples(st.sampled_from(("now", *NAMES)), portable_expressions.DELAYS)
_MOSTLY_NOW: Final = st.just(("now", 0)) | _WHEN
_DAY_S: Final = 86_400
_LENGTHS_S: Final = st.one_of(
    st.sampled_from((60, 1, 90, 300, 3600, _DAY_S, _DAY_S + 60, 7 * _DAY_S)),
    st.integers(1, 600),
    st.integers(1, 3 * _DAY_S),
)
"""The strategy for an interval, or for the time until a one-off job is due."""


class Runs(Steps, RuleBasedStateMachine):
    """A machine that changes jobs and ticks. Time may pass before each step.

    Each test case begins by choosing the abilities that it uses. It has every rule and draws every
    such choice for any subject, so that it keeps its meaning if the subject gains an ability.
    """

    def __init__(self) -> None:
        super().__init__()
        self.uses: list[str] = []

    @initialize(data=st.data())
    def start(self, data: st.DataObject) -> None:
        """Create a scheduler, and add the first jobs."""
        revisions.mark(data)
        parts = self.parts
        kinds = [operation for operation in ADDING if operation in parts.names]
        for operation in ADDING:
            is_only_kind = kinds == [operation]
            self._choose(data, operation, operation in kinds, least=1 if is_only_kind else 0)
        self.uses = self.uses or kinds[:1]
        for operation in ("pause", "restart"):
            self._choose(data, operation, operation in parts.names)
        self._choose(data, "reopen", parts.features.persistent)
        if invalid_expressions.is_used(data, parts):
            self.uses.append("invalid")
        for behavior in Behavior:  # these are rarer, because they end the verdicts on a job
            self._choose(data, behavior, behavior in parts.behaviors, most=1)
        begin = data.draw(portable_expressions.starts(parts.features))
        self.create(portable_expressions.seconds_of(begin))
        for name in NAMES[: data.draw(st.integers(0, MOST_PRESENT))]:
            self._add(name, data)

    def _choose(
        self, data: st.DataObject, ability: str, is_able: bool, least: int = 0, most: int = 3
    ) -> None:
        """Use an ability unless 0 is drawn. A subject that lacks it draws too, but only 0."""
        if data.draw(st.integers(least, most if is_able else 0)):
            self.uses.append(ability)

    @property
    def free(self) -> list[str]:
        """The names that no job has."""
        return [name for name in NAMES if name not in self.jobs]

    @property
    def behaviors(self) -> list[Behavior]:
        """The things that a callback may do in this test case."""
        return [behavior for behavior in Behavior if behavior in self.uses]

    @rule(when=_WHEN)
    def tick(self, when: When) -> None:
        """Run what is due."""
        self.wait(when)
        self.run_due()

    @rule(name=_NAME)
    def tick_on_time(self, name: str) -> None:
        """Run what is due at the next due time of a job."""
        self.wait((name, 0))
        self.run_due()

    @precondition(lambda self: self.free and len(self.present) < MOST_PRESENT)
    @rule(when=_MOSTLY_NOW, name=_NAME, data=st.data())
    def add(self, when: When, name: str, data: st.DataObject) -> None:
        """Add a job, perhaps with the name of one that was removed."""
        self.wait(when)
        reused = [free for free in self.free if free in self.judge.removed]
        self._add(among(name, reused + self.free[:1]), data)

    def _add(self, name: str, data: st.DataObject) -> None:
        features = self.parts.features
        kind = data.draw(st.sampled_from([kind for kind in ADDING if kind in self.uses]))
        if kind == "add":
            self.add_job(name, *data.draw(portable_expressions.jobs(features)))
        elif kind == "add_interval":
            self.add_interval(name, data.draw(_LENGTHS_S))
        else:
            delay_s = data.draw(_LENGTHS_S | st.sampled_from((0, -1, -3600)))
            self.add_once(name, delay_s, data.draw(portable_expressions.zones(features)))
        is_unusual = data.draw(st.booleans())
        if is_unusual and self.behaviors and name in self.present:
            self._change_callback(name, data)

    @precondition(lambda self: "invalid" in self.uses and self.free)
    @rule(expression=invalid_expressions.expressions())
    def add_with_invalid_expression(self, expression: str) -> None:
        """Add a job whose expression is invalid or impossible."""
        self.add_invalid(self.free[0], expression)

    @precondition(lambda self: self.present)
    @rule(when=_MOSTLY_NOW, name=_NAME)
    def remove(self, when: When, name: str) -> None:
        """Remove a job."""
        self.wait(when)
        if self.present:
            self.remove_job(among(name, self.present))

    @precondition(lambda self: "pause" in self.uses and self.present)
    @rule(when=_MOSTLY_NOW, name=_NAME)
    def pause_or_resume(self, when: When, name: str) -> None:
        """Pause or resume a job."""
        self.wait(when)
        if self.present:
            self.toggle_job(among(name, self.present))

    @precondition(lambda self: self.behaviors and self.present)
    @rule(name=_NAME, data=st.data())
    def change_callback(self, name: str, data: st.DataObject) -> None:
        """Let a job fail or remove itself."""
        self._change_callback(among(name, self.present), data)

    def _change_callback(self, name: str, data: st.DataObject) -> None:
        behavior = data.draw(st.sampled_from(self.behaviors))
        # A one-off job may be gone by the time that it runs.
        if behavior is Behavior.FAILS or not isinstance(self.jobs[name], OneOffJob):
            self.set_behavior(name, behavior)

    @precondition(lambda self: "restart" in self.uses)
    @rule(when=_MOSTLY_NOW)
    def restart(self, when: When) -> None:
        """Call `restart`."""
        self.wait(when)
        self.restart_now()

    @precondition(lambda self: "reopen" in self.uses)
    @rule(when=_MOSTLY_NOW, is_killed=st.booleans())
    def reopen(self, when: When, is_killed: bool) -> None:
        """Open a new scheduler on the files of the old one."""
        self.wait(when)
        self.reopen_now(not is_killed)
