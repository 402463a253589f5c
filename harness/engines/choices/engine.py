"""The `Engine` records of the choices engine: one for single checks, and one for pytest suites."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fuzzfarm.harness.engines.interface import Capabilities, Engine, Forking, InputFormat
from fuzzfarm.harness.engines.python_program import (
    MINIMIZE,
    REPLAY,
    project_digest,
    python_program,
    subject_digest,
)

if TYPE_CHECKING:
    from fuzzfarm.targets.discovery.selection import Selected

_PACKAGE = "fuzzfarm.harness.engines.choices"
WORKER = f"{_PACKAGE}.drive"
COST = 10
"""The number of executions of a byte check that take about as long as one Hypothesis test case."""
TEAR_DOWN_S = 2.0
"""The wall-clock seconds that a worker gets to tear down the fixtures of a suite."""


def _rejects(selected: Selected) -> str:
    has_strategy = selected.check.inputs(selected.subject).strategy
    return "" if has_strategy else "the check has no Hypothesis strategy"


def _test_name(data: bytes) -> str | None:
    from fuzzfarm.targets.pytest.stored import test_of

    return test_of(data)


ENGINE = Engine(
    name="choices",
    fuzz=python_program(WORKER),
    replay=REPLAY,
    minimize=MINIMIZE,
    digest=subject_digest,
    inputs=InputFormat("choices"),
    capabilities=Capabilities(execution_cost=COST),
    forking=Forking(WORKER, f"{_PACKAGE}.loaders:load_test"),
    rejects=_rejects,
    not_exportable="a Hypothesis test case",
)

PYTEST = Engine(
    name="pytest",
    fuzz=python_program(WORKER),
    replay=REPLAY,
    minimize=MINIMIZE,
    digest=project_digest,
    inputs=InputFormat("choices", _test_name),
    capabilities=Capabilities(tests_project=True, execution_cost=COST, stop_s=TEAR_DOWN_S),
    forking=Forking(WORKER, f"{_PACKAGE}.loaders:load_suite"),
    not_exportable="a Hypothesis test case",
)
