"""Weighs the jobs of a distributed run by their histories, once before it starts.

The shares stay fixed during the run. Nodes report no states, so a state machine in a pytest suite
does not raise the evidence that saturation needs.
"""

from __future__ import annotations

from fuzzfarm.harness.corpora import priorities
from fuzzfarm.harness.corpora.corpora import Corpora
from fuzzfarm.harness.corpora.priorities import Standing
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.job_history import JobHistory


def factors_of(plan: Plan) -> list[float]:
    """Return the factor for the weight of each job, of which the greatest is 1."""
    if plan.options.executions is not None:
        return [1.0] * len(plan.jobs)
    corpora, standings = Corpora(plan.home, plan.options.run), []
    for job in plan.jobs:
        history = JobHistory(job, corpora.of(job))
        state = priorities.planned_yield(history.earlier, history.change)
        standings.append(Standing(state, history.change, job.selected.check.weight))
    factors = priorities.factors(standings)
    return [factor / max(factors) for factor in factors]
