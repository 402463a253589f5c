"""The `Engine` record of the scenarios engine."""

from __future__ import annotations

from fuzzfarm.harness.engines.interface import Capabilities, Engine, Forking
from fuzzfarm.harness.engines.python_program import (
    MINIMIZE,
    REPLAY,
    outside_python,
    python_program,
    subject_digest,
)

WORKER = "fuzzfarm.harness.engines.scenarios.worker"

ENGINE = Engine(
    name="scenarios",
    fuzz=python_program(WORKER),
    replay=REPLAY,
    minimize=MINIMIZE,
    digest=subject_digest,
    not_coverable=outside_python,
    # Scenarios measure real time, and each of them runs once.
    capabilities=Capabilities(can_pause=False, runs_in_parallel=False, is_finite=True),
    is_python=True,
    forking=Forking(WORKER),
    not_exportable="a scenario of a suite",
)
