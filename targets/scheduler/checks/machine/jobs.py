"""The check `jobs`: each match must fire exactly once under any sequence of operations."""

from __future__ import annotations

from hypothesis.stateful import RuleBasedStateMachine

from fuzzfarm.targets.scheduler.checks.machine.durable import DurableJobs
from fuzzfarm.targets.scheduler.checks.machine.steps import Jobs
from fuzzfarm.targets.scheduler.checks.machine.subjects import Named, make_for


def machine(subject: Named) -> type[RuleBasedStateMachine]:
    """Return the state machine class for the subject."""
    made = make_for(subject)
    base = DurableJobs if made.durable else Jobs
    return type("JobsOf" + made.name.title(), (base,), {"model": made.model, "make": made.make})
