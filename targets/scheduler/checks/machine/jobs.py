"""The check `jobs`: each match must fire exactly once under any sequence of operations."""

from __future__ import annotations

from hypothesis.stateful import RuleBasedStateMachine

from fuzzfarm.targets.scheduler.interface import Cron


def machine(subject: Cron) -> type[RuleBasedStateMachine]:
    """Return the state machine class for the subject."""
    assert subject.jobs is not None, "the check applies only to subjects with a scheduler"
    return subject.jobs()
