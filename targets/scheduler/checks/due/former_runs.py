"""The rules of version 0.2, which replay the test cases that it has stored. Do not change them."""

from __future__ import annotations

from typing import Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from fuzzfarm.targets.scheduler.checks.due.steps import Steps, When, among
from fuzzfarm.targets.scheduler.inputs import portable_expressions

_NAMES: Final = ("a", "b", "c")
_NAME: Final = st.sampled_from(_NAMES)
_WHEN: Final = st.tuples(st.sampled_from(("now", *_NAMES)), portable_expressions.DELAYS)
_MOSTLY_NOW: Final = st.just(("now", 0)) | _WHEN


class FormerRuns(Steps, RuleBasedStateMachine):
    """A machine that changes cron jobs and ticks."""

    has_frozen_rules = True

    @initialize(data=st.data())
    def start(self, data: st.DataObject) -> None:
        """Create a scheduler, and add the first jobs."""
        features = self.parts.features
        self.create(
            portable_expressions.seconds_of(data.draw(portable_expressions.starts(features)))
        )
        first = data.draw(st.lists(portable_expressions.jobs(features), max_size=len(_NAMES)))
        for name, job in zip(_NAMES, first, strict=False):
            self.add_job(name, *job)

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

    @precondition(lambda self: len(self.jobs) < len(_NAMES))
    @rule(when=_MOSTLY_NOW, name=_NAME, data=st.data())
    def add(self, when: When, name: str, data: st.DataObject) -> None:
        """Add a job, perhaps with the name of one that was removed."""
        self.wait(when)
        name = among(name, [free for free in _NAMES if free not in self.jobs])
        self.add_job(name, *data.draw(portable_expressions.jobs(self.parts.features)))

    @precondition(lambda self: self.jobs)
    @rule(when=_MOSTLY_NOW, name=_NAME)
    def remove(self, when: When, name: str) -> None:
        """Remove a job."""
        self.wait(when)
        self.remove_job(among(name, list(self.jobs)))


class Pauses(FormerRuns):
    """The rule for a scheduler that is `Pausing`."""

    @precondition(lambda self: self.jobs)
    @rule(when=_MOSTLY_NOW, name=_NAME)
    def pause_or_resume(self, when: When, name: str) -> None:
        """Pause or resume a job."""
        self.wait(when)
        self.toggle_job(among(name, list(self.jobs)))


class Restarts(FormerRuns):
    """The rule for a scheduler that is `Restarting`."""

    @rule(when=_MOSTLY_NOW)
    def restart(self, when: When) -> None:
        """Restart the scheduler."""
        self.wait(when)
        self.restart_now()
