"""The check `due`, which has one state machine for each shape of subject."""

from __future__ import annotations

from hypothesis.stateful import RuleBasedStateMachine

from fuzzfarm.targets.scheduler.checks.due.next_times import NextTimes
from fuzzfarm.targets.scheduler.checks.due.runs import Pauses, Restarts, Runs
from fuzzfarm.targets.scheduler.interface import Cron, Parts


def machine(subject: Cron | Parts) -> type[RuleBasedStateMachine]:
    """Return the state machine class for the subject."""
    parts = subject if isinstance(subject, Parts) else subject.parts
    assert parts is not None, "the check applies only to subjects with these parts"
    if parts.scheduler is None:
        return type("NextTimes", (NextTimes,), {"parts": parts})
    optional = {"pause": Pauses, "restart": Restarts}
    bases = [rules for method, rules in optional.items() if method in parts.names]
    return type("Runs", (*bases, Runs), {"parts": parts})
