"""The check `due`, which has one state machine for each shape of subject."""

from __future__ import annotations

from hypothesis.stateful import RuleBasedStateMachine

from fuzzfarm.targets.scheduler.checks.due.former_runs import FormerRuns, Pauses, Restarts
from fuzzfarm.targets.scheduler.checks.due.matches import Matches
from fuzzfarm.targets.scheduler.checks.due.next_times import NextTimes, ValidNextTimes
from fuzzfarm.targets.scheduler.checks.due.runs import Runs
from fuzzfarm.targets.scheduler.interface import Parts


def machine(parts: Parts) -> type[RuleBasedStateMachine]:
    """Return the state machine class for the subject."""
    if parts.matches is not None:
        return type("Matches", (Matches,), {"parts": parts})
    if parts.scheduler is None:
        former = type("NextTimes", (ValidNextTimes,), {"parts": parts, "has_frozen_rules": True})
        return type("NextTimes", (NextTimes,), {"parts": parts, "former": former})
    if "add" not in parts.names:  # the former machine had only cron jobs
        return type("Runs", (Runs,), {"parts": parts})
    optional = {"pause": Pauses, "restart": Restarts}
    bases = [rules for method, rules in optional.items() if method in parts.names]
    former = type("Runs", (*bases, FormerRuns), {"parts": parts})
    return type("Runs", (Runs,), {"parts": parts, "former": former})
