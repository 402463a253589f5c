"""Estimates the chance that more fuzzing reaches a new branch.

A search that found branches in its latest doublings of effort tends to find more in the next ones.
Each discovery is therefore weighted by how late it came, and the sum gives the rate of a Poisson
process. The constants were fitted to recorded runs.

A discovery is an input of the search that raises the number of branches. Go reports coverage in
intervals, so its close discoveries count as one.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from fuzzfarm.harness.corpora.history import History
from fuzzfarm.harness.events.events import JobFinished

HORIZON: Final = 3
"""The further effort that the estimate is about, as a multiple of the effort so far."""
LEAST_EXECUTIONS: Final = 200
"""The shortest search on which the estimate has been checked."""
HIGHEST: Final = 0.95
"""The limit of the estimate, because a benchmark of a hundred pairs cannot support more."""
NO_COVERAGE: Final = "the job has no branch coverage"
TOO_FEW: Final = f"the job ran fewer than {LEAST_EXECUTIONS} executions"
LOADING: Final = "most executions only loaded seeds and the corpus"
EXHAUSTED: Final = "the job has nothing left to run"


class Model(NamedTuple):
    """The constants of the estimate."""

    decay: float
    """A discovery at the share `x` of the effort so far has the weight `x ** decay`."""
    prior: float
    """The weight that is added to that of the discoveries, because a search can always be lucky."""
    rate: float
    """The expected number of independent discoveries within the horizon, per unit of weight."""


MODEL: Final = Model(decay=1.0, prior=0.3, rate=0.5)


def weight_of(history: History, decay: float) -> float:
    """Return the number of discoveries, of which the early ones count for less."""
    total = max(history.executions, 1)
    return math.fsum(min(it.executions / total, 1.0) ** decay for it in history.discoveries)


def chance_of(weight: float, model: Model) -> float:
    """Return the probability of a new branch after discoveries with this weight."""
    expected = model.rate * (model.prior + weight)
    return min(1.0 - math.exp(-expected), HIGHEST)


def predict(history: History) -> float:
    """Return the probability that `HORIZON` times the executions so far reach a new branch.

    It comes in steps of 5 %, because more digits would mean nothing.
    """
    return round(chance_of(weight_of(history, MODEL.decay), MODEL) * 20) / 20


def obstacle(history: History) -> str:
    """Return the reason why the history allows no estimate, or "" if it allows one."""
    if not history.edges:
        return NO_COVERAGE
    if history.executions < LEAST_EXECUTIONS:
        return TOO_FEW
    return LOADING if 2 * history.loaded > history.executions else ""


def estimated(end: JobFinished, history: History, doubt: str = "") -> JobFinished:
    """Return a job's last event with the estimate for this history.

    `doubt` is a reason against any estimate that the history does not show.
    """
    reason = obstacle(history) or doubt
    last_s = max((it.active_s for it in history.discoveries), default=None)
    return end._replace(
        chance_new_branch=None if reason else predict(history),
        horizon_s=0.0 if reason else round(HORIZON * history.active_s, 3),
        no_estimate=reason,
        fuzzed_s=round(history.active_s, 3),
        since_branch_s=None if last_s is None else round(max(history.active_s - last_s, 0.0), 3),
    )
